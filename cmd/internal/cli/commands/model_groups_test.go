package commands

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/skip"
)

func TestEvalOfWholeGroups(t *testing.T) {
	t.Chdir(t.TempDir())
	table := "file,label,patient\n"
	for i := range 80 {
		class := []string{"red", "green"}[i/4%2]
		glowing(t, fmt.Sprintf("set/%d.png", i), colourBits[class], 16, uint64(i))
		table += fmt.Sprintf("%d.png,%s,p%d\n", i, class, i/4)
	}
	must(t, os.WriteFile("set/labels.csv", []byte(table), 0o644))
	trainQuickly(t, "--data set --label-column label --group-column patient --out run")
	for _, flags := range []string{"", "--data set"} {
		e := evaluationOf(t, "run", strings.Fields(flags)...)
		if g := e.WholeGroups; g == nil || g.Groups != 2 || g.Correct != 2 || *g.AUC != 1 || g.Interval == nil || !slices.Equal(e.SensitivityInterval, g.SensitivityInterval) || e.Positive != "red" {
			t.Errorf("with %q: %+v, groups %+v", flags, e, g)
		}
	}
	if e := evaluationOf(t, "run", "--data", "set", "--group-column", "none"); e.WholeGroups != nil || e.SensitivityInterval == nil || e.Classes[0].Curve != nil {
		t.Errorf("without groups: %+v", e)
	}
	if e := evaluationOf(t, "run", "--roc", "roc.png"); len(e.Classes[1].Curve) != 3 || !strings.HasPrefix(string(contentOf(t, "roc.png")), "\x89PNG") {
		t.Errorf("with --roc: %+v", e)
	}
	must(t, os.RemoveAll("set"))
	says(t, 0, "model eval run --split all", "the intervals allow for their 20 groups", "groups 20", "group accuracy 100.00 % (83.9–100.0), 20 right")
	must(t, os.RemoveAll("run/data/groups"))
	says(t, 0, "model eval run", "name the folder of set with --data", "no intervals", "With only 2 groups, such as patients, among the 8 test examples")

	addPhotos(t, "fresh", 100, 108, 4, "red", "green")
	glowing(t, "fresh/green/red25_9.png", 2, 16, 999)
	says(t, 0, `model eval run --data fresh --group-pattern /([a-z]+\d+)_`, "groups 3, without 1 whose images have different labels")
	says(t, 0, `model eval run --data fresh --group-pattern (nothing)`, "finds no group for any image", "accuracy 100.00 %")
	must(t, os.RemoveAll("fresh/green"))
	says(t, 2, "model eval run --data fresh --roc one.png", "no class has both positive and negative examples")
	says(t, 2, "model eval run --roc a.png --confusion a.png", "name a file for each")
}

func TestEvalOfGroupsInFolds(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "set", 0, 24, 4, "red", "green", "blue")
	trainQuickly(t, `--data set --folds 2 --out run --group-pattern /([a-z]+\d+)_`)
	for _, stored := range []bool{true, false} { // a cluster has only the file names
		e := evaluationOf(t, "run", "--roc", "roc.svg")
		if g := e.WholeGroups; e.PooledAccuracy == nil || e.AUC == nil || e.Classes[0].AUCInterval != nil || g == nil || g.Groups != 18 || g.Interval == nil || e.Classes[0].SensitivityInterval == nil {
			t.Errorf("stored %v: %+v, groups %+v", stored, e, g)
		}
		must(t, os.RemoveAll("run/data/groups"))
	}
}
