package check

import (
	"fmt"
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
	return fmt.Sprintf("the target %.60s is %s, far from its other values (%.7g to %.7g)", t.Name, listed, t.Ordinary.Low, t.Ordinary.High)
}

// OutlierWarnings returns the caution about a set's outliers, if it has any. declared is the value of --unlabelled, and
// declarable says whether the set's format takes that flag.
func OutlierWarnings(set dataset.Set, declared string, declarable bool) []reading.Warning {
	found := OutliersIn(set)
	if len(found) == 0 || declared == job.TableNone {
		return nil
	}
	finding := strings.Join(lists.Map(found[:min(len(found), maxListed)], OutlyingTarget.describe), "; ")
	if more := len(found) - maxListed; more > 0 {
		finding += "; data check lists outliers in " + text.NumberOf(more, "more target")
	}
	caution := notice.Cautionf(OutliersCaution, "%s", finding)
	switch codes := likelyCodes(found); {
	case !declarable:
		return []reading.Warning{reading.WarningOf(caution.Advise(OutliersRemedy))}
	case len(codes) == 0:
		return []reading.Warning{reading.WarningOf(caution.Advise("look for typing errors and other units; `--unlabelled NUMBER` leaves out the examples whose NUMBER stands for a missing value"))}
	default:
		caution.Text += "; such values distort the training and the metrics, so correct any typing errors and other units"
		flag := func(value string) reading.Reading { return reading.Reading{Table: job.Table{Unlabelled: value}} }
		list := strings.Join(codes, ",")
		choices := []reading.Choice{{Meaning: strings.Join(codes, " or ") + " stands for a missing value", Add: flag(strings.TrimPrefix(declared+","+list, ","))}}
		if declared == "" {
			choices = append(choices, reading.Choice{Meaning: "the values are right", Add: flag(job.TableNone), Assumed: true})
		}
		return []reading.Warning{reading.WarningOf(caution, choices...)}
	}
}

// likelyCodes returns the outliers to offer for --unlabelled: all if there are few, and otherwise the commonest of
// those that repeat.
func likelyCodes(found []OutlyingTarget) (codes []string) {
	const maxCodes = 4
	all := commonestFirst(slices.Concat(lists.Map(found, func(t OutlyingTarget) []float64 { return t.Values })...))
	for _, one := range all[:min(len(all), maxCodes)] {
		if one.count > 1 || len(all) <= maxCodes {
			codes = append(codes, strconv.FormatFloat(one.value, 'f', -1, 64))
		}
	}
	return codes
}
