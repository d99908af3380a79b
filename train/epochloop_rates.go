package train

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"convoy/internal/lists"
	"convoy/job"
)

// GroupRates has learning rates by the names that the job's parameter groups list as their tensors.
// The name Ungrouped stands for the tensors that no group has.
type GroupRates map[string]float64

// Ungrouped is the name of the job's own rate.
const Ungrouped = ""

// sameFactor is the relative difference up to which two factors count as equal. It covers their rounding to
// float32, so that rates which change in proportion need no list of lr_factors.
const sameFactor = 1e-6

// groupRatesAt returns the learning rates of training step t, under all names of the parameter groups.
func groupRatesAt(r job.Recipe, t int) GroupRates {
	batch, own := r.Sequence().BatchesBefore(t), r.LocalRate(t, 0)
	rates := GroupRates{Ungrouped: float64(own)}
	for _, g := range r.GroupsAt(batch) {
		for _, name := range g.Tensors {
			rates[name] = float64(r.OptimizerAt(g, batch, own).LR)
		}
	}
	return rates
}

// changedByEpochBody returns the recipe's schedule.changes with one that gives step t, the first of an epoch, the wanted
// rates. It drops the changes that the recipe had planned for that epoch.
func changedByEpochBody(r job.Recipe, t int, wanted GroupRates) ([]job.RateChange, error) {
	scales, err := scalesFor(r, t, wanted)
	if err != nil {
		return nil, err
	}
	// The history shows the job's own rate. If no tensor has it, it follows the fastest group.
	factor, hasUngrouped := scales[Ungrouped]
	if !hasUngrouped {
		factor = slices.Max(slices.Collect(maps.Values(scales)))
	}
	change := job.RateChange{After: r.Sequence().At(t).Epoch, Factor: float32(factor)}
	if change.LRFactors, err = groupFactors(r.ParameterGroups, scales, factor); err != nil {
		return nil, err
	}
	change = withExactRate(r, t, change, wanted)
	changes := slices.Clone(r.Schedule.Changes)
	if i, planned := slices.BinarySearchFunc(changes, change.After, func(c job.RateChange, after int) int { return c.After - after }); planned {
		changes[i] = change
	} else {
		changes = slices.Insert(changes, i, change)
	}
	r.Schedule.Changes = changes
	return changes, r.Check()
}

// withExactRate gives a change a divisor, if the job's own rate in step t otherwise misses a wanted rate by
// its rounding.
func withExactRate(r job.Recipe, t int, change job.RateChange, wanted GroupRates) job.RateChange {
	rateWith := func(changes ...job.RateChange) float32 {
		r.Schedule.Changes = changes
		return r.LocalRate(t, 0)
	}
	rounded := rateWith(change)
	distance := func(rate float64) float64 { return math.Abs(rate - float64(rounded)) }
	nearest := slices.MinFunc(slices.Sorted(maps.Values(wanted)), func(a, b float64) int { return cmp.Compare(distance(a), distance(b)) })
	quotient := change
	quotient.Factor, quotient.Divisor = float32(nearest), rateWith()
	if missed := rounded != quotient.Factor && distance(nearest) <= sameFactor*nearest; missed && rateWith(quotient) == quotient.Factor {
		return quotient
	}
	return change
}

// scalesFor divides each wanted rate by the rate that the schedule gives step t without any change or lr_factor.
func scalesFor(r job.Recipe, t int, wanted GroupRates) (map[string]float64, error) {
	r.Schedule.Changes = nil
	r.ParameterGroups = lists.Map(r.ParameterGroups, func(g job.ParameterGroup) job.ParameterGroup {
		g.LRFactor = job.Optional{}
		return g
	})
	scheduled, scales := groupRatesAt(r, t), map[string]float64{}
	for name, rate := range wanted {
		switch base, known := scheduled[name]; {
		case !known:
			return nil, fmt.Errorf("no parameter group names %q", name)
		case base > 0:
			scales[name] = rate / base
		default:
			return nil, fmt.Errorf("the job's schedule has the rate 0 there, which no factor turns into %g: leave out the schedule, and set all rates in the loop", rate)
		}
	}
	return scales, nil
}

// groupFactors returns the lr_factor with which each group gets its scale, if the job's rate is multiplied by
// factor. It returns nil if the groups' own values do that. A group without a scale keeps its lr_factor.
func groupFactors(groups []job.ParameterGroup, scales map[string]float64, factor float64) ([]float32, error) {
	factors, differ := make([]float32, len(groups)), false
	for i, g := range groups {
		factors[i] = g.LRFactor.Or(1)
		named := slices.IndexFunc(g.Tensors, func(name string) bool { _, has := scales[name]; return has })
		if named < 0 {
			continue
		}
		switch scale := scales[g.Tensors[named]]; {
		case math.Abs(scale-float64(factor*float64(factors[i]))) <= sameFactor*scale:
		case factor == 0:
			return nil, fmt.Errorf("the rate of %s is a multiple of the job's own, which would be 0: give that a tiny rate instead", g.Tensors[named])
		default:
			factors[i], differ = float32(scale/factor), true
		}
	}
	if !differ {
		return nil, nil
	}
	return factors, nil
}
