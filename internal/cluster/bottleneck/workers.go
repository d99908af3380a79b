package bottleneck

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/text"
)

const (
	// slowWorkerToMedianTimeRatio is how many times the median time per example a worker must take to count
	// as slow. A ratio near 1 would flag ordinary differences between hosts.
	slowWorkerToMedianTimeRatio = 1.8
	// minStragglerShareOfCommunication is how much of the time outside computation the workers must wait for
	// each other before stragglers are blamed. Results that queue up on a busy link also arrive one after
	// the other, but that explains at most about half of the time.
	minStragglerShareOfCommunication = 2.0 / 3
)

// diagnoseHungWorker reports the workers that respond but make no progress. The timings are then those of
// the steps before the hang, if there were any, so no other cause matters.
func (s stepProfile) diagnoseHungWorker() diagnosis {
	hung := lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.HungSeconds > 0 })
	if len(hung) == 0 {
		return diagnosis{}
	}
	names := lists.Map(hung, (*api.WorkerTiming).GetWorker)
	seconds := slices.Min(lists.Map(hung, (*api.WorkerTiming).GetHungSeconds))
	message := fmt.Sprintf("%s hangs: it responds, but has made no progress for %s. Check its machine for swapping or a stuck disk, and restart the worker.",
		formatSubject(names), text.Roughly(time.Duration(seconds*float64(time.Second))))
	if len(hung) == len(s.Workers) && len(s.capacity.idleWorkers()) == 0 {
		message += " No idle worker can take over its work." + s.describeMachinesOutOfService()
	}
	message += text.If(s.Steps > 0, " The times of a step are from before the hang.")
	return diagnosis{cause: CauseHungWorker, savableStepFraction: 1, message: message}
}

// diagnoseSlowWorker checks whether one worker computes more slowly than the median. The saving is the
// time that the step would gain if that worker had the median speed. A worker that is only a little slower
// counts if the others wait for it although its share is not larger.
func (s stepProfile) diagnoseSlowWorker() diagnosis {
	known := lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return s.unitSeconds(w) > 0 && !isSpareOnSlowLink(w) })
	if len(known) < 2 {
		return diagnosis{}
	}
	slices.SortFunc(known, func(a, b *api.WorkerTiming) int { return cmp.Compare(s.unitSeconds(a), s.unitSeconds(b)) })
	slow, usual := known[len(known)-1], s.unitSeconds(known[(len(known)-1)/2])
	ratio := s.unitSeconds(slow) / usual
	first, last := s.firstAndLastToFinish()
	delaysOthers := slow == last && last.MicroBatches <= first.MicroBatches
	isSlow := ratio >= slowWorkerToMedianTimeRatio || delaysOthers
	if !isSlow || slow.DataSeconds > slow.ComputeSeconds/4 {
		return diagnosis{}
	}
	others := lists.Where(s.active, func(w *api.WorkerTiming) bool { return w != slow })
	saved := s.secondsSavedBy(append(lists.Map(others, s.unitSeconds), usual))
	return diagnosis{cause: CauseSlowWorker, savableStepFraction: s.fractionOfStep(saved), message: fmt.Sprintf(
		"%s takes %.1f times as long as the others for an example, and computes %d of %d micro-batches: "+
			"stop other programs on its machine, check its --threads, or replace it, to save up to %s.",
		slow.Worker, ratio, slow.MicroBatches, s.recipe.MicroBatches, s.formatFractionOfStep(saved))}
}

func isSpareOnSlowLink(w *api.WorkerTiming) bool { return w.Spare != "" && w.ThinLink }

// diagnoseDataLoading reports the worker that waits longest for its training examples.
func (s stepProfile) diagnoseDataLoading() (d diagnosis) {
	for _, w := range s.Workers {
		if gain := s.fractionOfStep(w.DataSeconds); gain > d.savableStepFraction {
			d = diagnosis{cause: CauseDataLoading, savableStepFraction: gain, message: fmt.Sprintf(
				"Waiting for examples takes %s, longest for %s: faster links or disks for the coordinators, "+
					"more coordinators, or a larger --cache-size save up to that share.", s.formatFractionOfStep(w.DataSeconds), w.Worker)}
		}
	}
	return d
}

// diagnoseStragglers checks whether workers wait for each other for longer than their mean compute times
// explain. That happens if a worker freezes now and then, or if a different worker is late in each step.
func (s stepProfile) diagnoseStragglers() diagnosis {
	waiting := lists.Where(s.active, func(w *api.WorkerTiming) bool { return w.WaitsFor != "" })
	if len(waiting) == 0 {
		return diagnosis{}
	}
	seconds := 0.0
	for _, w := range waiting {
		explained := s.HoldSeconds + s.maxWorkerComputeSeconds - w.ComputeSeconds
		seconds += (w.WaitSeconds - explained) / float64(len(waiting))
	}
	if seconds <= minStragglerShareOfCommunication*s.communicationSeconds {
		return diagnosis{}
	}
	return diagnosis{cause: CauseStragglers, savableStepFraction: s.fractionOfStep(seconds), message: fmt.Sprintf(
		"Waiting for late results takes %s, most often for those of %s: "+
			"check the workers' machines for other programs, freezes and slow links, to save up to that share.",
		s.formatFractionOfStep(seconds), waiting[0].WaitsFor)}
}
