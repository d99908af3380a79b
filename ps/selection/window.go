package selection

import (
	"cmp"
	"slices"
	"time"
)

// These constants set the length of a measurement window: the run of training steps whose mean
// time is one measurement. Longer windows have less noise, but make trials more expensive.
const (
	// minWindowSteps is the number of training steps that a measurement of the
	// step time normally needs, so that its median is not a single outlier.
	minWindowSteps = 3
	// minWindowDuration is the total time that the steps of a step-time
	// measurement normally need, so that a short disturbance does not dominate
	// a measurement of fast steps.
	minWindowDuration = 2 * time.Second
	// minWindowStepsIfSlow is the number of training steps that completes a
	// step-time measurement if those steps have taken slowStepWindowDuration in
	// total.
	minWindowStepsIfSlow = 2
	// slowStepWindowDuration is the total time after which a step-time measurement
	// needs only minWindowStepsIfSlow steps. This shortcut limits the cost of
	// trials in jobs with slow steps.
	slowStepWindowDuration = 5 * time.Second
	// windowStepsIfOverheadBound is the number of training steps that completes a
	// step-time measurement, however short they are, if the steps have almost
	// no computation. An example is training a classifier head on cached
	// features.
	windowStepsIfOverheadBound = 12
	// maxWindowSteps is the number of training steps that always completes a
	// step-time measurement. It bounds the memory and the time for averaging
	// very short steps.
	maxWindowSteps = 500
	// maxStepTimeToMedianRatio caps each step's time at this multiple of the median when
	// step times are averaged, so that a single pause does not distort the
	// mean.
	maxStepTimeToMedianRatio = 1.5
)

// A StepTiming holds the duration of one training step, or the mean duration of
// several steps, and the part of it that was computation.
type StepTiming struct {
	// Total is the wall-clock time of the whole training step. Zero means that
	// the step time has not been measured.
	Total time.Duration
	// SlowestWorkerCompute is the time that the slowest worker spent computing its gradients
	// in the step.
	SlowestWorkerCompute time.Duration
	// WorkerCount is the number of workers that had micro-batches in the step.
	WorkerCount int
}

// ComputeFraction returns the fraction of the step time that is computation, or
// 1 if the step time has not been measured.
func (s StepTiming) ComputeFraction() float64 {
	if s.Total == 0 {
		return 1
	}
	return min(1, s.SlowestWorkerCompute.Seconds()/s.Total.Seconds())
}

// isOverheadBound reports whether the compute time of all workers added
// together is less than the step's overhead, the time that is not computation.
func (s StepTiming) isOverheadBound() bool {
	return time.Duration(s.WorkerCount)*s.SlowestWorkerCompute < s.Total-s.SlowestWorkerCompute
}

// A stepTimingWindow collects the timings of consecutive training steps until there
// are enough for one measurement of the step time. totalTime is always the sum
// of the steps' durations.
type stepTimingWindow struct {
	// steps holds the timings of the training steps in the window, sorted by
	// ascending duration.
	steps     []StepTiming
	totalTime time.Duration
}

// addStep adds a step's timing to the window. It returns the mean step time so
// far, and whether the window has enough steps for a measurement. In the mean,
// each step counts as at most maxStepTimeToMedianRatio times the median. The median
// alone would mislead, because long and short steps alternate on a slow link.
// The result's other fields are those of the median step.
func (w *stepTimingWindow) addStep(step StepTiming) (mean StepTiming, full bool) {
	at, _ := slices.BinarySearchFunc(w.steps, step, func(a, b StepTiming) int { return cmp.Compare(a.Total, b.Total) })
	w.steps, w.totalTime = slices.Insert(w.steps, at, step), w.totalTime+step.Total
	n := len(w.steps)
	mean = w.steps[(n-1)/2]
	limit, sum := time.Duration(maxStepTimeToMedianRatio*float64(mean.Total)), time.Duration(0)
	for _, step := range w.steps {
		sum += min(step.Total, limit)
	}
	mean.Total = sum / time.Duration(n)
	return mean, w.isFull(mean)
}

func (w *stepTimingWindow) isFull(mean StepTiming) bool {
	n := len(w.steps)
	switch {
	case n >= minWindowSteps && w.totalTime >= minWindowDuration:
		return true
	case n >= minWindowStepsIfSlow && w.totalTime >= slowStepWindowDuration:
		return true
	case n >= windowStepsIfOverheadBound && mean.isOverheadBound():
		return true
	}
	return n == maxWindowSteps
}
