// Package plateau implements the plateau schedule, which lowers the learning rate when a metric
// stops improving. Its rule is that of PyTorch's ReduceLROnPlateau, stepped once after each epoch.
//
// All other schedules are functions of the recipe and the step. This one depends on results, so its
// few numbers are part of the replicated optimizer state, and every process updates them when it
// applies a step. They are hashed, transferred and stored as one short vector beside the optimizer's
// slots. So fail-over, checkpoints and verification need nothing else, and a stage drops them with
// its slots. The ledger has all inputs of the rule, so its readers can compute the rates again.
package plateau

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"convoy/internal/target"
	"convoy/job"
)

// These are PyTorch's defaults. A recipe leaves them out, so they must never change.
const (
	defaultFactor    = 0.1
	defaultPatience  = 10
	defaultThreshold = 1e-4
	defaultEpsilon   = 1e-8
)

// State is what the schedule remembers. The zero value is its beginning.
type State struct {
	// Best is the metric of the last epoch that counted as an improvement. It is valid if HasBest is true.
	Best    float64
	HasBest bool
	// BadEpochs counts the epochs without improvement since the last improvement or reduction.
	BadEpochs int
	// Cooldown is the number of coming epochs that do not count as bad ones.
	Cooldown int
	// Reductions counts the reductions that have changed the rate of some parameter group.
	Reductions int

	// trainLossSum and trainExamples sum the current epoch's training steps, if the metric is the training loss.
	trainLossSum  float64
	trainExamples int
}

// Result has the figures of one step.
type Result struct {
	LossSum  float64
	Examples int
	// Metric returns a metric of an evaluation, as api.Scores.Metric does.
	Metric func(name string) (value float64, ok bool)
}

// After returns the state after a step of the job with the recipe r.
func (s State) After(r *job.Recipe, step job.Step, result Result) State {
	metric := cmp.Or(r.Schedule.Plateau.Metric, job.MetricLoss)
	switch {
	case step.Final:
	case metric == job.MetricTrainLoss && step.Evaluation:
		mean := s.trainLossSum / float64(s.trainExamples)
		s.trainLossSum, s.trainExamples = 0, 0
		s.endEpoch(r, mean, true)
	case metric == job.MetricTrainLoss:
		s.trainLossSum += result.LossSum
		s.trainExamples += result.Examples
	case step.Evaluation:
		value, measured := result.Metric(metric)
		if !measured {
			value = math.NaN() // which never improves
		}
		s.endEpoch(r, value, target.MetricNamed(metric).Lower)
	}
	return s
}

// endEpoch is ReduceLROnPlateau.step.
func (s *State) endEpoch(r *job.Recipe, value float64, lowerIsBetter bool) {
	p := r.Schedule.Plateau
	s.BadEpochs++
	if s.improves(p, value, lowerIsBetter) {
		s.Best, s.HasBest, s.BadEpochs = value, true, 0
	}
	if s.Cooldown > 0 {
		s.Cooldown--
		s.BadEpochs = 0
	}
	if s.BadEpochs <= int(p.Patience.Or(defaultPatience)) {
		return
	}
	s.Cooldown, s.BadEpochs = p.Cooldown, 0
	falls := func(g job.ParameterGroup) bool { return reduced(r, g, s.Reductions+1) < reduced(r, g, s.Reductions) }
	if falls(job.ParameterGroup{}) || slices.ContainsFunc(r.ParameterGroups, falls) {
		s.Reductions++
	}
}

func (s *State) improves(p job.Plateau, value float64, lowerIsBetter bool) bool {
	sign := 1.0
	if lowerIsBetter {
		sign = -1
	}
	best, threshold := math.Inf(int(-sign)), float64(sign*decimal(p.Threshold.Or(defaultThreshold)))
	if s.HasBest {
		best = s.Best
	}
	if p.ThresholdMode == job.ThresholdAbsolute {
		return sign*value > sign*(best+threshold)
	}
	return sign*value > sign*(best*(1+threshold))
}

// Rate returns the learning rate of a parameter group. scheduled is the job's rate without
// reductions, as job.Recipe.LearningRate gives it, so a warm-up and a stage's factor multiply the
// reduced rate. The zero group stands for all tensors without one.
func (s State) Rate(r *job.Recipe, g job.ParameterGroup, scheduled float32) float32 {
	if s.Reductions == 0 {
		return scheduled * g.LRFactor.Or(1)
	}
	return float32(float64(scheduled) * reduced(r, g, s.Reductions) / reduced(r, job.ParameterGroup{}, 0))
}

// reduced returns the rate that PyTorch gives a parameter group after some reductions.
func reduced(r *job.Recipe, g job.ParameterGroup, reductions int) float64 {
	p := r.Schedule.Plateau
	lr := float64(decimal(r.Optimizer.LR) * decimal(g.LRFactor.Or(1)))
	if r.Schedule.ScaleBatch > 0 {
		lr = lr * float64(r.Batch) / float64(r.Schedule.ScaleBatch)
	}
	factor, floor, epsilon := decimal(p.Factor.Or(defaultFactor)), decimal(g.MinLR.Or(p.MinLR)), decimal(p.Epsilon.Or(defaultEpsilon))
	for range reductions {
		lower := max(float64(lr*factor), floor)
		if lr-lower <= epsilon {
			break
		}
		lr = lower
	}
	return lr
}

// decimal returns the float64 of the number that a job file writes for v. A script that has the
// same number then makes the same comparisons, also if an accuracy gains exactly the threshold.
func decimal(v float32) float64 {
	wide, _ := strconv.ParseFloat(strconv.FormatFloat(float64(v), 'g', -1, 32), 64) // a formatted number always parses
	return wide
}

// Initial returns the state before a job's first step. It is the zero value unless the job continues another one.
func Initial(r *job.Recipe) State {
	from := r.Schedule.Start.Plateau
	best, err := strconv.ParseFloat(from.Best, 64) // a checked recipe has a number or nothing
	return State{Best: best, HasBest: err == nil, BadEpochs: from.BadEpochs, Cooldown: from.Cooldown, Reductions: from.Reductions}
}

// Continued returns what a job with the recipe r keeps of s, the last state of a job with the recipe
// was. Another rate or factor restarts the schedule. Another metric or data set keeps only the reductions.
func (s State) Continued(was, r *job.Recipe) job.PlateauStart {
	before, now := was.Schedule.Plateau, r.Schedule.Plateau
	sameRates := was.Optimizer.LR == r.Optimizer.LR && before.Factor == now.Factor
	if r.Schedule.Type != job.SchedulePlateau || len(r.Stages) > 0 || !sameRates {
		return job.PlateauStart{}
	}
	kept := job.PlateauStart{Reductions: s.Reductions}
	if s.HasBest && before.Metric == now.Metric && was.Data.Manifest == r.Data.Manifest {
		kept.Best, kept.BadEpochs, kept.Cooldown = strconv.FormatFloat(s.Best, 'g', -1, 64), s.BadEpochs, s.Cooldown
	}
	return kept
}
