package evaluate

import (
	"math"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/runs"
)

// ModelComparisonJSON is what `model compare -o json` prints.
type ModelComparisonJSON struct {
	Old      contenderJSON `json:"old"`
	New      contenderJSON `json:"new"`
	Data     string        `json:"data"`
	Examples int           `json:"examples"`
	Trained  int           `json:"trained_examples"`
	Related  int           `json:"related_examples"`
	runs.CorrectionsJSON

	Groups    int    `json:"group_count"`
	GroupedBy string `json:"grouped_by,omitempty"`
	Suspected bool   `json:"groups_suspected,omitempty"`

	Gained          int       `json:"gained"`
	Lost            int       `json:"lost"`
	Difference      float64   `json:"accuracy_difference"`
	ErrorDifference *float64  `json:"mae_difference,omitempty"`
	Interval        []float64 `json:"difference_interval"`
	P               float64   `json:"p_value"`
	Verdict         string    `json:"verdict"`
	TradeOff        bool      `json:"trade_off"`
	Conclusion      string    `json:"conclusion"`

	Positive    string          `json:"positive_class,omitempty"`
	Sensitivity *rateChangeJSON `json:"sensitivity_change,omitempty"`
	Specificity *rateChangeJSON `json:"specificity_change,omitempty"`

	Classes      []classChangeJSON  `json:"class_scores"`
	Targets      []targetChangeJSON `json:"target_changes,omitempty"`
	GainedImages []ChangedImageJSON `json:"gained_images"`
	LostImages   []ChangedImageJSON `json:"lost_images"`
	Cautions     []cautions.Caution `json:"cautions,omitempty"`
}

type contenderJSON struct {
	Model    string   `json:"model"`
	File     string   `json:"model_file"`
	Step     int      `json:"step"`
	Digest   string   `json:"digest"`
	Correct  int      `json:"correct"`
	Accuracy float64  `json:"test_accuracy"`
	Unknown  []string `json:"unknown_classes,omitempty"`
	// These are for a comparison by held-out answers.
	Folds   int `json:"folds,omitempty"`
	ByFolds int `json:"fold_answers,omitempty"`
	// These are for regression.
	Metrics scoring.Metrics `json:"test_metrics,omitempty"`
	runs.TestErrorsJSON
}

type rateChangeJSON struct {
	Examples   int       `json:"examples"`
	Old        float64   `json:"old_rate"`
	New        float64   `json:"new_rate"`
	Gained     int       `json:"gained"`
	Lost       int       `json:"lost"`
	Difference float64   `json:"rate_difference"`
	Interval   []float64 `json:"difference_interval"`
	P          float64   `json:"p_value"`
}

// rateJSON returns nil without examples.
func (c Change) rateJSON() *rateChangeJSON {
	if c.Examples == 0 {
		return nil
	}
	return &rateChangeJSON{c.Examples, c.share(c.Old), c.share(c.New), c.Gained, c.Lost, c.Test.Difference, endsOf(c.Test), c.Test.P}
}

type classChangeJSON struct {
	Name       string `json:"name"`
	Examples   int    `json:"examples"`
	OldCorrect int    `json:"old_correct"`
	NewCorrect int    `json:"new_correct"`
	Gained     int    `json:"gained"`
	Lost       int    `json:"lost"`
	OldFalse   int    `json:"old_false_positives"`
	NewFalse   int    `json:"new_false_positives"`
}

// ChangedImageJSON describes an image that the new model has gained or lost.
type ChangedImageJSON struct {
	File   string             `json:"example_file,omitempty"`
	Split  string             `json:"split"`
	Index  int                `json:"example_index"`
	Labels []string           `json:"given_labels"`
	Old    []string           `json:"old_labels"`
	New    []string           `json:"new_labels"`
	Values []changedValueJSON `json:"values,omitempty"`
}

// commonJSON has what all kinds of targets share. Its accuracies are null.
func (r *Comparison) commonJSON() ModelComparisonJSON {
	return ModelComparisonJSON{
		Old: r.contenderJSON(r.Older, r.Old), New: r.contenderJSON(r.Newer, r.New),
		Data: r.Data().Name, Examples: r.Examples, Trained: r.images.Seen, Related: r.images.Related, CorrectionsJSON: runs.CorrectionsIn(r.Newer.Images.Corrected),
		Groups: r.Groups, GroupedBy: r.images.groups.Flags, Suspected: r.images.groups.Suspected,
		Gained: r.Gained, Lost: r.Lost, Difference: math.NaN(), Interval: endsOf(r.Test), P: r.Test.P, Verdict: r.Verdict(),
		TradeOff: r.IsTradeOff(), Conclusion: r.Conclusion(), Cautions: r.Cautions,
	}
}

// endsOf returns the interval of a test, or nil if it has none.
func endsOf(r measure.PairedResult) []float64 {
	if math.IsNaN(r.Low) {
		return nil
	}
	return []float64{r.Low, r.High}
}

// JSON returns the result for programs.
func (r *Comparison) JSON() ModelComparisonJSON {
	j := r.commonJSON()
	if r.Errors != nil {
		r.addErrors(&j)
		return j
	}
	j.Old.Accuracy, j.New.Accuracy, j.Difference = r.share(r.Old), r.share(r.New), r.Test.Difference
	if r.Rates != nil {
		j.Positive, j.Sensitivity, j.Specificity = r.Rates.Class, r.Rates.Sensitivity.rateJSON(), r.Rates.Specificity.rateJSON()
	}
	j.GainedImages, j.LostImages = r.ChangedImages(r.Changed(true)), r.ChangedImages(r.Changed(false))
	for _, s := range r.Classes() {
		j.Classes = append(j.Classes, classChangeJSON{r.ClassName(s), s.Examples, s.Old, s.New, s.Gained, s.Lost, s.OldFalse, s.NewFalse})
	}
	return j
}

func (r *Comparison) contenderJSON(m *Contender, correct int) contenderJSON {
	t := m.Network
	j := contenderJSON{Model: t.Recipe.Model, File: t.File, Step: t.Step, Digest: t.Digest.String(), Correct: correct, Accuracy: math.NaN(), Unknown: r.unknownTo(m)}
	if m.folds != nil {
		j.Folds, j.ByFolds = m.folds.Folds, r.answeredByFolds(m)
	}
	return j
}

// unknownTo returns the classes of the compared images that a network lacks.
func (r *Comparison) unknownTo(m *Contender) (names []string) {
	for _, s := range r.ByClass {
		if s.Examples > 0 && !m.answers.Knows(s.Class) {
			names = append(names, r.ClassName(s))
		}
	}
	return names
}

// ChangedImages describes the compared images that have these indices.
func (r *Comparison) ChangedImages(indices []int) []ChangedImageJSON {
	oldNames, newNames := r.Older.Network.ClassNames(), r.Newer.Network.ClassNames()
	named := func(classes []int32, names []string) []string {
		return lists.Map(classes, func(class int32) string { return names[class] })
	}
	return lists.Map(indices, func(i int) ChangedImageJSON {
		at := r.Example(i)
		return ChangedImageJSON{
			File: at.File, Split: at.Split, Index: at.Index, Labels: named(r.Data().ClassesOf(int(r.Newer.answers.List[i].Label)), r.images.classNames),
			Old: named(r.Older.answers.List[i].Classes, oldNames), New: named(r.Newer.answers.List[i].Classes, newNames),
		}
	})
}
