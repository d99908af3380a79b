package optim

import (
	"slices"

	"convoy/internal/numeric/fmath"
	"convoy/job"
	"convoy/kernels"
)

// averageSlot names the slot that has the average of the parameters.
const averageSlot = "average"

// Model returns the parameters to evaluate and to export: their average if the state has
// one, else Params. It shares the state's memory.
func (s *State) Model() []float32 {
	if i := slices.Index(s.Names, averageSlot); i >= 0 && begun(s.Slots[i]) {
		return s.Slots[i]
	}
	return s.Params
}

// begun reports whether an average has values. Like every slot it starts with zeros, wherever
// the parameters come from. The next step then begins by copying the parameters.
func begun(average []float32) bool {
	return slices.ContainsFunc(average, func(v float32) bool { return v != 0 })
}

// averaged is a rule whose last slot is the average that job.Average describes. The Optimizer
// updates it, because it includes the statistics, which no rule sees.
type averaged struct {
	Rule
	job.Average
}

func (a averaged) Slots() []string { return append(a.Rule.Slots(), averageSlot) }

// averaging is what one step does with the average. The zero value does nothing.
type averaging struct {
	average   []float32
	begin     bool
	share     float32 // of the new parameters; 0: the average stays
	lookahead bool
}

// averagingOf returns what a step does to s, which it must not have changed yet.
func averagingOf(r Rule, s *State, at Step) averaging {
	rule, ok := r.(averaged)
	if !ok {
		return averaging{}
	}
	average := s.Slots[len(s.Slots)-1]
	a := averaging{average: average, begin: !begun(average), lookahead: rule.Lookahead}
	if n := at.Before + 1; n%max(1, rule.Every) == 0 {
		ramp := fmath.Power(float64(n)/float64(max(n, at.Steps)), rule.Ramp)
		a.share = float32(1 - float64(float64(rule.Decay)*ramp))
	}
	return a
}

// before precedes the update of parameters [low, high), frozen or not.
func (a *averaging) before(params []float32, low, high int) {
	if a.begin {
		copy(a.average[low:high], params[low:])
	}
}

// after follows the update of parameters [low, high).
func (a *averaging) after(params []float32, low, high int) {
	if a.share == 0 {
		return
	}
	kernels.Approach(params[low:high], a.average[low:high], a.share)
	if a.lookahead {
		copy(params[low:high], a.average[low:])
	}
}
