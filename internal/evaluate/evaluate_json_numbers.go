package evaluate

import (
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
)

// RegressionJSON has the part of an evaluation that only a regression model has.
type RegressionJSON struct {
	Targets []targetScoreJSON `json:"target_scores,omitempty"`
	Worst   []worstJSON       `json:"largest_errors,omitempty"`
	Groups  *groupMeansJSON   `json:"group_means,omitempty"`
}

type targetScoreJSON struct {
	scoring.TargetJSON
	MAEInterval  []float64 `json:"mae_interval,omitempty"`
	RMSEInterval []float64 `json:"rmse_interval,omitempty"`
	R2Interval   []float64 `json:"r2_interval,omitempty"`
	Shift        *float64  `json:"largest_change,omitempty"`
}

func targetScoreOf(t scoring.TargetScore) targetScoreJSON {
	return targetScoreJSON{
		TargetJSON:  scoring.TargetOf(t.Name, t.Errors),
		MAEInterval: t.Intervals[measure.MAE], RMSEInterval: t.Intervals[measure.RMSE], R2Interval: t.Intervals[measure.R2],
	}
}

type groupMeansJSON struct {
	GroupedBy string            `json:"grouped_by"`
	Groups    int               `json:"group_count"`
	Targets   []targetScoreJSON `json:"target_scores"`
}

type worstJSON struct {
	File   string              `json:"example_file,omitempty"`
	Split  string              `json:"split"`
	Index  int                 `json:"example_index"`
	Target string              `json:"worst_target"`
	Values []answeredValueJSON `json:"values"`
}

type answeredValueJSON struct {
	Name      string  `json:"name"`
	Predicted float64 `json:"predicted_value"`
	Truth     float64 `json:"true_value"`
}

func (r *Evaluation) regressionJSON() (j RegressionJSON) {
	j.Targets = lists.Map(r.ByTarget, targetScoreOf)
	if r.Changed != nil {
		for i, shift := range r.Shifts {
			j.Targets[i].Shift = &shift
		}
	}
	if r.TargetsByGroup != nil {
		j.Groups = &groupMeansJSON{r.GroupedBy, len(r.TargetsByGroup[0].Truth), lists.Map(r.TargetsByGroup, targetScoreOf)}
	}
	for _, m := range r.Mistakes {
		worst := worstJSON{File: m.File, Split: m.Split, Index: m.Index, Target: r.Names[m.Class]}
		for i, name := range r.Names {
			worst.Values = append(worst.Values, answeredValueJSON{name, m.Predicted[i], m.Truth[i]})
		}
		j.Worst = append(j.Worst, worst)
	}
	return j
}
