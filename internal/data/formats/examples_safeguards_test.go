package formats_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/formats"
	"convoy/internal/formats/corrections"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func TestListedPatientsStayTogether(t *testing.T) {
	files := scans("%s/%02d.dcm", nil)
	dir, index := datafiles.Write(t, files), fmt.Sprintf(`{"count": %d, "classes": 2}`, len(files))
	for i, name := range slices.Sorted(maps.Keys(files)) {
		index += fmt.Sprintf(`{"name": %q, "split": "train", "labels": [%d], "path": %q}`, name, 2*i/len(files), filepath.Join(dir, name))
	}
	for want, o := range map[string]data.Options{
		"20 groups, and none is divided": {},
		"share their patients":           {Rules: job.FirstDataRules},
	} {
		if set := mustOpen(t, writeExamples(t, index), o); !strings.Contains(fmt.Sprint(set.Notes), want) || (set.Leaks.Grouped.Test > 0) != o.Rules.First() {
			t.Errorf("notes %q, want %q", set.Notes, want)
		}
	}
}

func TestEmbeddedPixelsAreCorrectedAsTheirFile(t *testing.T) {
	dir := datafiles.Write(t, oneFile(corrections.FileName, "file,label\na.png,2\nb.png,zebra\n"))
	path := writeExamples(t, fmt.Sprintf(`{"count": 3, "classes": 3}
		{"name": "train[0]", "split": "train", "labels": [0], "offset": 1, "size": 12}
		{"name": "train[1]", "split": "train", "labels": [1], "offset": 1, "size": 12}
		{"name": "test[0]", "split": "test", "labels": [0], "offset": 1, "size": 12}
		{} {"file": "a", "source": %[1]q} {"file": "b", "source": %[2]q} {"file": "./a", "source": %[1]q}`,
		filepath.Join(dir, "a.png"), filepath.Join(dir, "b.png")))
	set := mustOpen(t, path, data.Options{})
	for split, want := range map[string]string{data.Train: "[b a] [1 2]", data.Test: "[a] [2]"} {
		files, _ := set.Files(split)
		if labels, err := set.Labels(t.Context(), split); fmt.Sprint(files, labels) != want {
			t.Errorf("%s has %v %v, %v, want %s", split, files, labels, err, want)
		}
	}
	if says := fmt.Sprint(set.Notes, set.Warnings); !strings.Contains(says, "1 held-out image") || !strings.Contains(says, "zebra") {
		t.Errorf("the user is told %s", says)
	}
	if place, err := formats.CorrectionsPath(path, ""); place.Path != filepath.Join(dir, corrections.FileName) {
		t.Errorf("corrections go to %q, %v", place.Path, err)
	}
	if _, err := formats.CorrectionsPath(filepath.Join(dir, "deleted.convoy-examples"), ""); err == nil {
		t.Error("a deleted list has a table")
	}
}
