package data

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/check"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func TestImportedNumbers(t *testing.T) {
	files, rows := datafiles.NoisyPhotos(24), "file,size\n"
	for i, name := range slices.Sorted(maps.Keys(files)) {
		rows += fmt.Sprintf("%s,%d\n", name, cmp.Or(i, -999))
	}
	files["sizes.csv"] = []byte(rows)
	from, to := datafiles.Write(t, files), filepath.Join(t.TempDir(), "set")
	if _, err := ImportFiles(t.Context(), "x", from, to, Options{Table: job.Table{TargetColumn: "size", Unlabelled: job.TableNone}, Height: 96, Width: 96}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(to, "packs")); err != nil {
		t.Fatal(err)
	}
	set, err := Open("x", to)
	if err != nil {
		t.Fatal(err)
	}
	table, err := core.TargetsOf(t.Context(), set)
	if numbers := table.Numbers; err != nil || len(numbers) != len(files)-1 || numbers[0] != -999 || numbers[7] != 7 {
		t.Errorf("%v, %v", numbers, err)
	}
	e, err := Examine(t.Context(), "x", to, Options{})
	outliers := lists.Find(e.Findings, func(f core.Finding) bool { return f.Kind == check.Outlier }).Cases
	if err != nil || len(outliers) != 1 || outliers[0].Images[0].Values[0].Value != -999 {
		t.Errorf("%+v, %v", e.Findings, err)
	}
	if said := fmt.Sprint(e.Overview.Lines(), e.Findings, e.Notes, set.TestFrom()); strings.Contains(said, "class") || !strings.Contains(said, "numbers to predict: size (") {
		t.Error(said)
	}
}
