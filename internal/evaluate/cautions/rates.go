package cautions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/internal/text"
	"convoy/job"
)

// BinaryRates are the sensitivity and the specificity of one evaluation of a job with a positive class. They are
// those of the more probable class, without a decision threshold.
type BinaryRates struct {
	Split         string `json:"split"` // TestSplit, ValidationSplit or PooledSplit
	PositiveClass string `json:"positive_class"`
	NegativeClass string `json:"negative_class,omitempty"` // "" if the job has not stored its name
	Positives     int    `json:"positive_examples"`
	Negatives     int    `json:"negative_examples"`
	TruePositives int    `json:"true_positives"`
	TrueNegatives int    `json:"true_negatives"`
	// A rate is nil if its class has no examples. Its 95 % confidence interval is also nil if the job has not
	// stored how the examples depend on each other.
	Sensitivity         *float64  `json:"sensitivity,omitempty"`
	SensitivityInterval []float64 `json:"sensitivity_interval,omitempty"`
	Specificity         *float64  `json:"specificity,omitempty"`
	SpecificityInterval []float64 `json:"specificity_interval,omitempty"`
}

// A Rate is the sensitivity or the specificity of some BinaryRates, for display.
type Rate struct {
	Name     string // "sensitivity" or "specificity"
	Class    string // of the examples that it counts; it may be ""
	Examples int
	Value    float64
	Interval []float64 // may be nil
}

// RateNames are the names of the rates, in the order in which they are shown.
var RateNames = []string{"sensitivity", "specificity"}

// Each returns the sensitivity and the specificity, but not that of a class without examples. r may be nil.
func (r *BinaryRates) Each() (all []Rate) {
	if r != nil && r.Sensitivity != nil {
		all = append(all, Rate{RateNames[0], r.PositiveClass, r.Positives, *r.Sensitivity, r.SensitivityInterval})
	}
	if r != nil && r.Specificity != nil {
		all = append(all, Rate{RateNames[1], r.NegativeClass, r.Negatives, *r.Specificity, r.SpecificityInterval})
	}
	return all
}

// Estimate returns the value with its interval, such as "69.3 % (61.5–76.2)".
func (r Rate) Estimate() string {
	value := fmt.Sprintf("%.1f %%", 100*r.Value)
	if len(r.Interval) != 2 {
		return value
	}
	return fmt.Sprintf("%s (%.1f–%.1f)", value, 100*r.Interval[0], 100*r.Interval[1])
}

// Sample says what the rate is measured on, such as "150 tumour images". The class's name is not escaped.
func (r Rate) Sample() string {
	if strings.Trim(r.Class, "0123456789") == "" && r.Class != "" { // two numbers in a row would read as one
		return text.NumberOf(r.Examples, "image") + " of class " + r.Class
	}
	return text.NumberOf(r.Examples, cmp.Or(r.Class, "other")+" image")
}

func (r Rate) String() string { return r.Estimate() + " of " + r.Sample() }

// SplitRates has the BinaryRates of each split of a job. Those of a split are nil if the job has no positive class, if
// it has not evaluated the split, or if an earlier release has not stored enough to compute them.
type SplitRates struct {
	PooledRates     *BinaryRates `json:"pooled_rates,omitempty"`
	ValidationRates *BinaryRates `json:"validation_rates,omitempty"`
	TestRates       *BinaryRates `json:"test_rates,omitempty"`
}

// LeadingRates returns the rates that stand for the job where only one split is shown: those of the folds, or
// else of the test split, or else of the validation split. They may be nil.
func (r SplitRates) LeadingRates() *BinaryRates {
	return cmp.Or(r.PooledRates, r.TestRates, r.ValidationRates)
}

// RatesOf returns the rates of a job's folds and of its last evaluations. s may be nil.
func RatesOf(s *api.JobStatus) SplitRates {
	return SplitRates{ratesIn(s, PooledSplit, s.Pooled()), ratesIn(s, ValidationSplit, s.GetValidation()), ratesIn(s, TestSplit, s.Test())}
}

// BestRatesOf is RatesOf for the job's best epoch.
func BestRatesOf(s *api.JobStatus) SplitRates {
	return SplitRates{ValidationRates: ratesIn(s, ValidationSplit, s.GetBest().GetValidation()), TestRates: ratesIn(s, TestSplit, s.BestTest())}
}

// ratesIn returns the rates of any evaluation of a job's split, or nil. scores may be nil.
func ratesIn(s *api.JobStatus, split string, scores *api.Scores) *BinaryRates {
	positive, names := positiveOf(s)
	if positive == nil {
		return nil
	}
	// Every evaluation of a split has the same examples, and a folder may have counted only those of the last.
	last := map[string]*api.Scores{PooledSplit: s.Pooled(), ValidationSplit: s.Validation, TestSplit: s.Test()}[split]
	e := inJob(s, split)
	e.Scores, e.Positive, e.Name = scores, positive, func(class int) string { return names[class] }
	// A job that has not counted its groups, as in the folder of an unfinished run, may still name them.
	if split != PooledSplit && e.holdout() == nil {
		source := e.Set.Source()
		e.LostGroups = source.Table.GroupColumn != "" || source.Layout.GroupPattern != ""
	}
	return e.rates(last.GetMeasured())
}

// PositiveName returns the name of a job's positive class, or "". s may be nil.
func PositiveName(s *api.JobStatus) string {
	var r job.Recipe
	// Lists of many jobs should not parse every recipe.
	if !strings.Contains(s.GetRecipe(), `"positive"`) || json.Unmarshal([]byte(s.Recipe), &r) != nil || r.Data.Classes != 2 {
		return ""
	}
	return r.Positive
}

// positiveOf returns the index of a job's positive class, and the names of both classes. The other class's name
// may be "". The index is nil if the job has no positive class, or if its status names neither class.
func positiveOf(s *api.JobStatus) (positive *int, names [2]string) {
	name := PositiveName(s)
	if name == "" {
		return nil, names
	}
	names = [2]string{s.ClassNames[0], s.ClassNames[1]}
	copy(names[:], s.GetCopies().GetTwoClasses())
	class := slices.Index(names[:], name)
	if class < 0 && names != [2]string{} {
		class = slices.Index(names[:], "")
	}
	if class < 0 {
		return nil, names
	}
	names[class] = name
	return &class, names
}

// rates returns nil without a positive class, and if the answers of each class are not known. counted has the
// sizes of the classes.
func (e Evaluated) rates(counted *api.Measured) *BinaryRates {
	sizes, known := counted.TwoClassSizes()
	if e.Positive == nil || !known {
		return nil
	}
	correct, known := e.Scores.TwoClassCorrect(sizes)
	if !known {
		return nil
	}
	recall := func(class int) (*float64, []float64) {
		if sizes[class] == 0 {
			return nil, nil
		}
		share := float64(correct[class]) / float64(sizes[class])
		return &share, e.recallInterval(class, share, sizes)
	}
	positive, negative := *e.Positive, 1-*e.Positive
	r := &BinaryRates{
		Split: e.Split, PositiveClass: e.Name(positive), NegativeClass: e.Name(negative),
		Positives: sizes[positive], Negatives: sizes[negative], TruePositives: correct[positive], TrueNegatives: correct[negative],
	}
	r.Sensitivity, r.SensitivityInterval = recall(positive)
	r.Specificity, r.SpecificityInterval = recall(negative)
	return r
}

// recallInterval returns the 95 % confidence interval of a class's recall, or nil if it is not known.
func (e Evaluated) recallInterval(class int, recall float64, sizes [2]int) []float64 {
	if e.Split == PooledSplit { // the mistakes of folds are correlated
		if intervals := e.Pooled.GetRecallIntervals(); len(intervals) == 2 {
			return []float64{intervals[class].GetLow(), intervals[class].GetHigh()}
		}
		return nil
	}
	if e.LostGroups {
		return nil
	}
	low, high := measure.Wilson(recall, e.independentIn(class, sizes))
	return []float64{low, high}
}

// independentIn is independent for the examples of one of two classes.
func (e Evaluated) independentIn(class int, sizes [2]int) float64 {
	own, others := float64(sizes[class]), float64(sizes[1-class])
	if e.Groups == nil {
		return own
	}
	counted := e.Groups.EffectiveByClass
	// A command that has found the job's groups again has not counted them by class.
	if ofJob := e.holdout().GetGroups(); counted == nil && ofJob.GetCount() == e.Groups.Count && ofJob.GetEffective() == e.Groups.Effective {
		counted = ofJob.GetEffectiveByClass()
	}
	if len(counted) == 2 && counted[class] >= 1 { // a client has sent it, so it may be NaN
		return min(own, counted[class])
	}
	// Only the sum of the squared sizes of all groups is known. Each example of the other class adds at least 1
	// to that sum, which gives a lower bound.
	if all := e.Groups.Effective; all >= 1 {
		squares := (own+others)*(own+others)/all - others
		return max(1, own*own/max(own, squares))
	}
	return 1
}

// AccuracyInterval returns the 95 % confidence interval of a single-label accuracy, which the cautions give too. For
// PooledSplit it is the interval of the metric that apitext.Bounded names, whatever the kind of target.
func (e Evaluated) AccuracyInterval() (low, high float64) {
	if e.Split == PooledSplit { // the mistakes of folds are correlated
		return e.Pooled.GetLow(), e.Pooled.GetHigh()
	}
	return measure.Wilson(e.Scores.Accuracy, e.independent())
}
