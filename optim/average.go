package optim

import (
	"slices"

	"convoy/internal/numeric/fmath"
	"convoy/job"
	"convoy/kernels"
)

// emaSlotName is the name of the optimizer state vector that holds the
// exponential moving average (EMA) of the parameters.
const emaSlotName = "average"

// Model returns the parameters to use for evaluation and export: their
// exponential moving average if the state has one, and otherwise Params. The
// result shares memory with the state. Model must not be called concurrently.
func (s *State) Model() []float32 {
	average := s.emaParams()
	switch {
	case average == nil:
		return s.Params
	case len(average) == len(s.Params):
		return average
	case s.emaModelBuffer == nil:
		s.emaModelBuffer = slices.Clone(s.Params)
	}
	s.scatterSlotToParamPositions(average, s.emaModelBuffer)
	return s.emaModelBuffer
}

// emaParams returns the exponential moving average (EMA) of the parameters. It
// returns nil if the state has no EMA, or if no step has initialised the EMA
// yet.
func (s *State) emaParams() []float32 {
	if i := slices.Index(s.Names, emaSlotName); i >= 0 && isEMAInitialised(s.Slots[i]) {
		return s.Slots[i]
	}
	return nil
}

// isEMAInitialised reports whether the exponential moving average (EMA) of the
// parameters has any non-zero value. Like all optimizer state, the EMA starts
// as zeros, wherever the parameters come from. The first step initialises the
// EMA by copying the parameters.
func isEMAInitialised(average []float32) bool {
	return slices.ContainsFunc(average, func(v float32) bool { return v != 0 })
}

// emaRule wraps an update rule, and appends one optimizer state vector for the
// exponential moving average (EMA) of the parameters; see job.Average. The
// Optimizer updates the EMA itself, because the EMA also covers running means
// and variances, which update rules never see.
type emaRule struct {
	Rule
	job.Average
}

func withEMA(r Rule, a job.Average) Rule {
	if a == (job.Average{}) {
		return r
	}
	return emaRule{r, a}
}

func (r emaRule) Slots() []string { return append(r.Rule.Slots(), emaSlotName) }

// emaUpdate describes how one optimizer step changes the exponential moving
// average (EMA) of the parameters. The zero value changes nothing.
type emaUpdate struct {
	needsInit bool
	// newParamsWeight is the weight of the updated parameters in their
	// exponential moving average, that is, 1 − decay. 0 leaves the average
	// unchanged in this step.
	newParamsWeight      float32
	isLookaheadOptimizer bool
}

// emaUpdateForStep returns how a step changes the exponential moving average of
// the parameters in s. Call it before the step modifies s.
func emaUpdateForStep(r Rule, s *State, step Step) emaUpdate {
	rule, ok := r.(emaRule)
	if !ok {
		return emaUpdate{}
	}
	a := emaUpdate{needsInit: !isEMAInitialised(s.Slots[len(s.Slots)-1]), isLookaheadOptimizer: rule.Lookahead}
	// A round of local SGD spans several steps, so it applies all EMA updates
	// that fall due in those steps at once. Lookahead is applied at most once:
	// separate updates would each undo the same fraction of their interval's
	// progress, which adds up to that fraction of the whole round.
	n, every := step.Before+max(1, step.Round), max(1, rule.Every)
	due := n/every - step.Before/every
	if rule.Lookahead {
		due = min(due, 1)
	}
	ramp := fmath.Power(float64(n)/float64(max(n, step.Steps)), rule.Ramp)
	a.newParamsWeight = float32(1 - fmath.Power(float64(float64(rule.Decay)*ramp), due))
	return a
}

// initRangeIfNeeded copies parameters [low, high) into their exponential moving
// average, if the average is not yet initialised. Call it before the optimizer
// updates the range. The range must be entirely frozen or entirely trainable.
func (u *emaUpdate) initRangeIfNeeded(s *State, low, high int) {
	if u.needsInit {
		copy(s.paramsOrSlotRange(len(s.Slots), low, high), s.Params[low:])
	}
}

// updateRange moves the exponential moving average of parameters [low, high)
// towards their new values. With Lookahead, it then resets the parameters to
// the average. Call it after the optimizer has updated the range.
func (u *emaUpdate) updateRange(s *State, low, high int) {
	if u.newParamsWeight == 0 {
		return
	}
	average := s.paramsOrSlotRange(len(s.Slots), low, high)
	kernels.Approach(s.Params[low:high], average, u.newParamsWeight)
	if u.isLookaheadOptimizer {
		copy(s.Params[low:high], average)
	}
}
