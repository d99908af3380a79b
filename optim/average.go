package optim

import (
	"slices"

	"convoy/internal/numeric/fmath"
	"convoy/job"
	"convoy/kernels"
)

// averageSlot names the slot that has the average of the parameters.
const averageSlot = "average"

// Model returns the parameters to evaluate and to export: their moving average if the
// state has one, else Params. It shares the state's memory. Calls must not overlap.
func (s *State) Model() []float32 {
	average := s.average()
	switch {
	case average == nil:
		return s.Params
	case len(average) == len(s.Params):
		return average
	case s.model == nil:
		s.model = slices.Clone(s.Params)
	}
	s.spread(average, s.model)
	return s.model
}

// average returns the slot of the average if it has values, else nil.
func (s *State) average() []float32 {
	if i := slices.Index(s.Names, averageSlot); i >= 0 && begun(s.Slots[i]) {
		return s.Slots[i]
	}
	return nil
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

func withAverage(r Rule, a job.Average) Rule {
	if a == (job.Average{}) {
		return r
	}
	return averaged{r, a}
}

func (a averaged) Slots() []string { return append(a.Rule.Slots(), averageSlot) }

// averaging is what one step does with the average. The zero value does nothing.
type averaging struct {
	begin     bool
	share     float32 // the weight of the new parameters; 0: the average stays
	lookahead bool
}

// averagingOf returns what a step does to s, which it must not have changed yet.
func averagingOf(r Rule, s *State, at Step) averaging {
	rule, ok := r.(averaged)
	if !ok {
		return averaging{}
	}
	a := averaging{begin: !begun(s.Slots[len(s.Slots)-1]), lookahead: rule.Lookahead}
	// A round makes all updates that are due in it at once. Lookahead would take back a share of
	// each stretch between them, which is that share of the round.
	n, every := at.Before+max(1, at.Round), max(1, rule.Every)
	due := n/every - at.Before/every
	if rule.Lookahead {
		due = min(due, 1)
	}
	ramp := fmath.Power(float64(n)/float64(max(n, at.Steps)), rule.Ramp)
	a.share = float32(1 - fmath.Power(float64(float64(rule.Decay)*ramp), due))
	return a
}

// before precedes the update of parameters [low, high), which are all frozen or all trained.
func (a *averaging) before(s *State, low, high int) {
	if a.begin {
		copy(s.window(len(s.Slots), low, high), s.Params[low:])
	}
}

// after follows the update of parameters [low, high).
func (a *averaging) after(s *State, low, high int) {
	if a.share == 0 {
		return
	}
	average := s.window(len(s.Slots), low, high)
	kernels.Approach(s.Params[low:high], average, a.share)
	if a.lookahead {
		copy(s.Params[low:high], average)
	}
}
