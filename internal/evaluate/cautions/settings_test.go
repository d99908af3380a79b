package cautions

import (
	"strings"
	"testing"

	"convoy/api"
	"convoy/job"
)

func TestHarmfulSettings(t *testing.T) {
	const stopMirroring = "If left and right matter, as for arrows or letters, train with `--set augment.flip=false`."
	for name, c := range map[string]struct {
		flip, long, unstaged, short bool
		before, after, train        float64 // the first stage ends with all training examples right
		lowest                      float64 // of epoch 4; 0 if the job does not record it
		kind, advice                string
	}{
		"better":                {flip: true, before: 0.72, after: 0.74, train: 0.8},
		"chance":                {flip: true, before: 0.9, after: 0.88, train: 0.9},
		"arrows":                {flip: true, before: 1, after: 0.81, train: 0.67, kind: WorseStage, advice: "100.00 % after epoch 3 to 81.00 %. " + stopMirroring},
		"arrows, with luck":     {flip: true, before: 1, after: 1, train: 0.67, kind: WorseStage, advice: stopMirroring},
		"arrows, one stage":     {flip: true, unstaged: true, after: 0.5, train: 0.5, kind: Mirrored, advice: stopMirroring},
		"arrows, one epoch":     {flip: true, short: true, after: 0.67, kind: Mirrored, advice: stopMirroring},
		"flowers, one epoch":    {flip: true, short: true, after: 0.88},
		"forgetting":            {before: 0.9, after: 0.7, train: 1, kind: WorseStage, advice: "%. Try a lower --lr, or `--freeze backbone`."},
		"collapse":              {before: 0.876, lowest: 0.612, after: 0.85, train: 1, kind: WorseStage, advice: "to 61.20 %. It recovered only to 85.00 %. Try a lower --lr"},
		"collapse, then a gain": {before: 0.876, lowest: 0.612, after: 0.9, train: 1},
		"dip":                   {before: 0.876, lowest: 0.82, after: 0.87, train: 1},
		"dip by chance":         {before: 0.55, lowest: 0.485, after: 0.54, train: 1},
		"long photos":           {long: true, before: 0.6, after: 0.6, train: 1, kind: Cropped, advice: "--fit squash"},
		"long, but unharmed":    {long: true, before: 0.99, after: 0.99, train: 1},
	} {
		r := job.Recipe{
			Data:  job.Data{Train: 300, Test: 300, Height: 32, Width: 32, Photos: job.Reduction{Side: 37}},
			Input: job.Input{Fit: job.FitCrop}, Augment: job.Augment{Flip: c.flip},
			Stages: []job.Stage{{Epochs: 3, Freeze: []string{"backbone"}, Augment: job.AugmentNone}, {}},
		}
		s := &api.JobStatus{Phase: api.Phase_PHASE_FINISHED, AspectRatios: []float32{1.5}, Course: &api.Course{
			Staged: &api.EpochSummary{Epoch: 3, TrainAccuracy: 1, Score: c.before},
			Last:   &api.EpochSummary{Epoch: 5, Stage: 1, TrainAccuracy: c.train, Score: c.after},
		}}
		if c.lowest > 0 {
			s.Course.Lowest = &api.EpochSummary{Epoch: 4, Stage: 1, Score: c.lowest}
		}
		if c.long {
			s.AspectRatios[0] = 4
		}
		if c.unstaged {
			r.Stages = nil
		}
		if c.unstaged || c.short {
			s.Course.Staged = nil
		}
		measured := &api.Measured{Labels: 300, Occurring: 2, CommonestExamples: 150, RarestExamples: 150}
		got := Evaluated{Scores: &api.Scores{Accuracy: c.after, Measured: measured}, Examples: 300, Recipe: r, Name: func(int) string { return "" }, Job: s, Split: TestSplit}.harms()
		if len(got) != min(1, len(c.kind)) || len(got) > 0 && (got[0].Kind != c.kind || !strings.Contains(got[0].Text, c.advice)) {
			t.Errorf("%s: %+v, want %s with %q", name, got, c.kind, c.advice)
		}
	}
}
