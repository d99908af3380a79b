package evaluate

import (
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
)

type targetChangeJSON struct {
	Name       string    `json:"name"`
	Difference float64   `json:"mae_difference"`
	Interval   []float64 `json:"difference_interval"`
	P          float64   `json:"p_value"`
}

type changedValueJSON struct {
	Name  string  `json:"name"`
	Truth float64 `json:"true_value"`
	Old   float64 `json:"old_value"`
	New   float64 `json:"new_value"`
}

// MostChanges is the number of lost images that a picture or the JSON of regression models has, and of gained ones.
const MostChanges = 30

func (r *Comparison) addErrors(j *ModelComparisonJSON) {
	j.ErrorDifference = &r.Test.Difference
	for m, own := range map[*Contender]*contenderJSON{r.Older: &j.Old, r.Newer: &j.New} {
		own.Metrics, own.TestBaselines = scoring.MetricsOf(m.Scores), scoring.BaselinesOf(m.Scores)
	}
	for _, t := range r.Errors.Targets {
		j.Old.TestTargets = append(j.Old.TestTargets, scoring.TargetOf(t.Old.Name, t.Old.Errors))
		j.New.TestTargets = append(j.New.TestTargets, scoring.TargetOf(t.New.Name, t.New.Errors))
		j.Targets = append(j.Targets, targetChangeJSON{t.New.Name, t.Test.Difference, endsOf(t.Test), t.Test.P})
	}
	image := func(i int) ChangedImageJSON {
		at := r.Example(i)
		return ChangedImageJSON{File: at.File, Split: at.Split, Index: at.Index, Values: lists.Map(r.Errors.Targets, func(t TargetChange) changedValueJSON {
			return changedValueJSON{t.New.Name, t.New.Truth[i], t.Old.Predicted[i], t.New.Predicted[i]}
		})}
	}
	j.GainedImages, j.LostImages = lists.Map(r.Errors.Largest(true, MostChanges), image), lists.Map(r.Errors.Largest(false, MostChanges), image)
}
