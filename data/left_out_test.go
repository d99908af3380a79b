package data

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// numbered returns different images with the numbers from to to-1, in paths of a format.
func numbered(t *testing.T, format string, from, to int) map[string][]byte {
	files := map[string][]byte{}
	for i := from; i < to; i++ {
		files[fmt.Sprintf(format, i)] = datafiles.PNG(t, scene(uint64(i), 8, 8))
	}
	return files
}

// tableOf returns a file with a heading, and a row of each format for the numbers from to to-1.
func tableOf(name, heading string, from, to int, formats ...string) map[string][]byte {
	lines := []string{heading}
	for i := from; i < to; i++ {
		lines = append(lines, fmt.Sprintf(formats[i%len(formats)], i))
	}
	return map[string][]byte{name: []byte(strings.Join(lines, "\n") + "\n")}
}

func joined(parts ...map[string][]byte) map[string][]byte {
	all := map[string][]byte{}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	return all
}

func leftOutOf(set *Set) string {
	return strings.Join(lists.Map(set.LeftOut, func(l core.LeftOut) string {
		return strings.TrimSpace(fmt.Sprint(l.Reason, " ", l.Images, " ", l.Where, " ", strings.TrimPrefix(filepath.Base(l.Amendment), ".")))
	}), "; ")
}

func TestLeftOutImagesAreCounted(t *testing.T) {
	folders := joined(numbered(t, "cat/%d.png", 0, 10), numbered(t, "dog/%d.png", 10, 20))
	repeating := map[string][]byte{"fixed.csv": slices.Concat(tableOf("", "file,label", 0, 10, "cat/%d.png,cat")[""], tableOf("", "dog/10.png,cat", 11, 20, "dog/%d.png,dog")[""])}
	flat := joined(numbered(t, "images/%d.png", 0, 20), tableOf("labels.csv", "file,label", 0, 20, "%d.png,cat", "%d.png,dog"))
	fixed := Options{Table: job.Table{Path: "fixed.csv"}}
	for name, c := range map[string]struct {
		files map[string][]byte
		o     Options
		want  string
	}{
		"a new class behind a corrected table": {joined(folders, repeating, numbered(t, "fox/%d.png", 0, 4), numbered(t, "cat/%d.png", 30, 32)), fixed, "no_row 6 4 in fox, 2 in cat fixed.csv"},
		"new photos without rows":              {joined(flat, numbered(t, "images/%d.png", 30, 33)), Options{}, "no_row 3 3 in images"},
		"a new batch without rows":             {joined(flat, numbered(t, "may/%d.png", 30, 39)), Options{}, "no_row 9 9 in may"},
		"blank labels":                         {joined(flat, tableOf("labels.csv", "file,label", 0, 20, "%d.png,cat", "%d.png,dog", "%d.png,cat", "%d.png,dog", "%d.png,")), Options{}, "no_label 4 4 in images"},
		"uncertain marks": {
			joined(flat, tableOf("labels.csv", "file,cat,dog", 0, 20, "%d.png,1,0", "%d.png,0,1", "%d.png,1,1", "%d.png,-1,1")),
			Options{Table: job.Table{LabelColumn: "cat,dog", Uncertain: job.MarkSkip}},
			"no_label 5 5 in images",
		},
		"a pattern misses some": {
			joined(numbered(t, "cat_%d.png", 0, 5), numbered(t, "dog_%d.png", 5, 10), numbered(t, "Fox%d.png", 10, 12)),
			Options{Layout: job.Layout{LabelPattern: "([a-z]+)_"}},
			"no_match 2 such as Fox10.png",
		},
		"photos beside the classes": {joined(folders, numbered(t, "%d.png", 30, 39)), Options{Table: job.Table{Path: job.TableNone}}, "no_class 9 such as 30.png"},
		"another format":            {joined(folders, map[string][]byte{"cat/x.dng": datafiles.Noise(99)}), Options{}, "unread_format 1 such as cat/x.dng"},
		"corrections":               {joined(folders, map[string][]byte{"convoy-corrections.csv": []byte("file,label,exclude\ncat/1.png,,yes\ncat/2.png,dog,\n")}), Options{}, "excluded 1 such as cat/1.png"},

		"class folders":            {files: folders},
		"previews and figures":     {files: joined(flat, numbered(t, "%d.png", 30, 32), numbered(t, "docs/figure%d.png", 0, 3))},
		"--exclude":                {files: joined(flat, numbered(t, "may/%d.png", 30, 39)), o: Options{Layout: job.Layout{Exclude: "may"}}},
		"a competition's folder":   {files: joined(flat, numbered(t, "test_images/%d.png", 30, 40))},
		"a competition's list":     {files: joined(flat, numbered(t, "images/%d.png", 30, 40), tableOf("test.csv", "file", 30, 40, "%d.png"))},
		"a list beside --labels":   {files: joined(flat, numbered(t, "images/%d.png", 30, 40), tableOf("test.csv", "file", 30, 40, "%d.png")), o: Options{Table: job.Table{Path: "labels.csv"}}},
		"a submission":             {files: joined(flat, numbered(t, "images/%d.png", 30, 40), tableOf("sample_submission.csv", "file,label", 30, 40, "%d.png,cat"))},
		"withheld labels":          {files: joined(flat, tableOf("labels.csv", "file,label,split", 0, 20, "%d.png,cat,train", "%d.png,dog,train", "%d.png,,test"))},
		"masks":                    {files: joined(flat, numbered(t, "masks/%d.png", 0, 20), numbered(t, "images/%d_maske.png", 0, 20))},
		"smaller copies":           {files: joined(flat, numbered(t, "small/%d.png", 0, 20), tableOf("labels.csv", "file,label", 0, 20, "images/%d.png,cat", "images/%d.png,dog"))},
		"the originals of exports": {files: joined(folders, map[string][]byte{"cat/1.dng": datafiles.Noise(99)})},
	} {
		t.Run(name, func(t *testing.T) {
			set := mustStream(t, datafiles.Write(t, c.files), c.o)
			if got := leftOutOf(set); got != c.want {
				t.Errorf("left out %q, want %q; notes %q", got, c.want, set.Notes)
			}
			for _, l := range set.LeftOut {
				if l.Reason != "excluded" && len(core.NotesOf(set).Named(l.Reason).OfWeight(notice.Detail)) != 1 {
					t.Errorf("%s is not the name of one detail among %q", l.Reason, set.Notes)
				}
			}
		})
	}
}

func TestAnImportKeepsItsLeftOutImages(t *testing.T) {
	files := joined(numbered(t, "%d.png", 2, 23), tableOf("labels.csv", "file,label", 0, 20, "%d.png,cat", "%d.png,dog"))
	files["5.png"] = files["5.png"][:60]
	dir := mustImport(t, datafiles.Write(t, files), Options{SkipBroken: true})
	const want = "no_row 3 such as 20.png; missing_file 2 0.png, 1.png; unreadable 1 5.png"
	set, err := mustStream(t, dir, Options{}).WithValidation(t.Context(), job.ValidationUnit/5, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := leftOutOf(set); got != want || !strings.Contains(set.LeftOut[0].String(), "new import") {
		t.Errorf("left out %q, want %q and an import as the remedy: %s", got, want, set.LeftOut)
	}
	if err := os.WriteFile(filepath.Join(dir, "left-out.json"), []byte(`[{"images":-1}]`), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err = Stream(t.Context(), "album", dir, Options{})
	datafiles.CheckError(t, err, []string{"left-out.json is damaged"})
}
