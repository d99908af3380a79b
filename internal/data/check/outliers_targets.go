package check

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// OutliersCaution names the caution about outliers, and the finding of `data check`.
const OutliersCaution = "outlying_values"

// OutliersRemedy is the advice that holds for every format.
const OutliersRemedy = "look for typing errors and other units, and leave out the examples whose number stands for a missing value"

// An OutlyingTarget is a numeric target that has outliers.
type OutlyingTarget struct {
	Name     string
	Ordinary Range
	Examples []int     // that have an outlier, numbered as for dataset.Counts.Locate
	Values   []float64 // of these examples
}

// OutliersIn returns the targets of a set that have outliers. It judges all splits together.
func OutliersIn(set dataset.Set) (found []OutlyingTarget) {
	labels := slices.Concat(set.Train.Labels, set.Val.Labels, set.Test.Labels)
	if len(labels) == 0 {
		return nil
	}
	for k, name := range set.Targets.Names {
		values := lists.Map(labels, func(label int32) float64 { return set.Targets.Value(int(label)).Numbers[k] })
		t := OutlyingTarget{Name: name, Ordinary: OrdinaryRange(values)}
		for at, v := range values {
			if t.Ordinary.Excludes(v) {
				t.Examples, t.Values = append(t.Examples, at), append(t.Values, v)
			}
		}
		if len(t.Examples) > 0 {
			found = append(found, t)
		}
	}
	return found
}

// maxListed is the number of targets, and of values for each, that a caution names.
const maxListed = 3

// commonestFirst returns the distinct values.
func commonestFirst(values []float64) levels {
	all := tabulate(values)
	slices.SortStableFunc(all, func(a, b level) int { return b.count - a.count })
	return all
}

// describe returns a clause such as "the target age is -999 in 4 examples, far from its other values (15 to 72)".
func (t OutlyingTarget) describe() string {
	values := lists.Map(commonestFirst(t.Values), func(one level) string {
		return fmt.Sprintf("%.7g in %s", one.value, text.NumberOf(one.count, "example"))
	})
	listed := strings.Join(values[:min(len(values), maxListed)], ", ")
	if more := len(values) - maxListed; more > 0 {
		listed += " and has " + text.NumberOf(more, "more outlier")
	}
	how := "far from its other values"
	if t.Ordinary.Low == 0 && slices.Contains(t.Values, -1) {
		how = "outside the range of its other values"
	}
	return fmt.Sprintf("the target %.60s is %s, %s (%.7g to %.7g)", t.Name, listed, how, t.Ordinary.Low, t.Ordinary.High)
}

// JudgeOutliers returns the caution about a set's outliers, if it has any. If some of them are probably codes for a
// missing value, and o asks questions, it returns that question instead. removable says that --unlabelled can leave
// out examples of the set.
func JudgeOutliers(set dataset.Set, o dataset.Options, removable bool) ([]reading.Warning, error) {
	found, declared := OutliersIn(set), o.Table.Unlabelled
	if len(found) == 0 || slices.Contains(strings.Split(declared, ","), job.TableNone) {
		return nil, nil
	}
	finding := strings.Join(lists.Map(found[:min(len(found), maxListed)], OutlyingTarget.describe), "; ")
	if more := len(found) - maxListed; more > 0 {
		finding += "; data check lists outliers in " + text.NumberOf(more, "more target")
	}
	codes := likelyCodes(found)
	if len(codes) == 0 {
		return []reading.Warning{reading.WarningOf(notice.Cautionf(OutliersCaution, "%s", finding).
			Advise("look for typing errors and other units%s", text.If(removable, "; `--unlabelled NUMBER` leaves out the examples whose NUMBER stands for a missing value")))}, nil
	}
	adding := func(values ...string) reading.Reading {
		return reading.Reading{Table: job.Table{Unlabelled: strings.TrimPrefix(declared+","+strings.Join(values, ","), ",")}}
	}
	choices := []reading.Choice{{Meaning: "the values are right", Add: adding(job.TableNone), Assumed: true}}
	if removable {
		choices = slices.Insert(choices, 0, reading.Choice{Meaning: strings.Join(codes, " or ") + " stands for a missing value", Add: adding(codes...)})
	} else {
		finding += "; leave such examples out of the list if the value stands for a missing one"
	}
	if o.Asks() {
		return nil, &reading.Ambiguity{Question: finding, Choices: choices}
	}
	w := reading.WarningOf(notice.Cautionf(OutliersCaution, "%s; such values distort the training and the metrics, so correct any typing errors and other units", finding), choices...)
	w.Unanswered = o.Doubts()
	return []reading.Warning{w}, nil
}

// nines matches the numbers with which people traditionally code a missing value, such as -999 and 99.9.
var nines = regexp.MustCompile(`^-?9[9.]*9$`)

// likelyCodes returns the commonest outliers that probably stand for a missing value: those that repeat, consist of
// nines, or are negative in a column that has no other negative values. Any other single value may be right.
func likelyCodes(found []OutlyingTarget) (codes []string) {
	const maxCodes = 4
	var negative []float64
	for _, t := range lists.Where(found, func(t OutlyingTarget) bool { return t.Ordinary.Low >= 0 }) {
		negative = append(negative, lists.Where(t.Values, func(v float64) bool { return v < 0 && v == math.Trunc(v) })...)
	}
	for _, one := range commonestFirst(slices.Concat(lists.Map(found, func(t OutlyingTarget) []float64 { return t.Values })...)) {
		code := strconv.FormatFloat(one.value, 'f', -1, 64)
		if len(codes) < maxCodes && (one.count > 1 || nines.MatchString(code) || slices.Contains(negative, one.value)) {
			codes = append(codes, code)
		}
	}
	return codes
}
