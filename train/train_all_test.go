package train_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/test/datafiles"
	"convoy/train"
)

func TestTrainingOnAllExamples(t *testing.T) {
	t.Chdir(t.TempDir())
	path := datafiles.Script{Trained: 20, Draws: 2, Side: 8, TrainAll: true}.Write(t)
	res := runIn(t, "all", scriptJob(t, path, "data.validation=none", "early_stop.patience=1", "optimizer.lr=1e-9"))
	if res.TrainExamples != 20 || !res.TrainAll || res.Best != nil || res.Images.String() != "20 found: 20 trained, 0 held out, 0 left out" {
		t.Errorf("result %+v, with the images %v", res.Summary, res.Images)
	}
	aboutLearning := []string{cautions.NoBetterThanCommonest, cautions.NeverPredicted}
	kinds := lists.Where(lists.Map(res.Cautions, func(c cautions.Caution) string { return c.Kind }), func(kind string) bool { return !slices.Contains(aboutLearning, kind) })
	if !res.StoppedEarly || !slices.Equal(kinds, []string{cautions.TestedOnTraining}) {
		t.Errorf("stopped early: %t, with the cautions %+v", res.StoppedEarly, res.Cautions)
	}
	list, err := os.ReadFile(filepath.Join(res.Dir, "images.csv"))
	if err != nil || strings.Count(string(list), ",train,") != 20 || strings.Contains(string(list), ",test,") {
		t.Errorf("images.csv (%v):\n%s", err, list)
	}
	_, err = train.Run(t.Context(), scriptJob(t, path, "data.validation=0.2"), train.Options{Dir: "refused"})
	datafiles.CheckError(t, err, []string{"trains on all examples", "--validation"})
}
