package bottleneck

import (
	"fmt"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// maxListedReasonsOrWorkers keeps the explanation short. It limits the reasons listed for unused workers,
// and the worker names in each sentence.
const maxListedReasonsOrWorkers = 8

// describeSpareWorkers explains why the job does not use each spare worker, and when the leader tries that
// worker again. Spares with the same reason share a sentence.
func (s stepProfile) describeSpareWorkers() (all string) {
	why := func(w *api.WorkerTiming) string {
		if w.RetrySeconds == 0 {
			return w.Spare + ". The job ends before the next try."
		}
		return fmt.Sprintf("%s. The next try is in %.0f s.", w.Spare, w.RetrySeconds)
	}
	var reasons []string
	names := map[string][]string{}
	for _, w := range lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.Spare != "" }) {
		reason := why(w)
		if names[reason] == nil {
			reasons = append(reasons, reason)
		}
		names[reason] = append(names[reason], w.Worker)
	}
	for _, reason := range reasons[:min(len(reasons), maxListedReasonsOrWorkers)] {
		all += fmt.Sprintf(" %s is a spare, because %s", formatSubject(names[reason]), reason)
	}
	return all + text.If(len(reasons) > maxListedReasonsOrWorkers, " `-o json` lists the other spares.")
}

// describeWaitingWorkers explains why some workers have no micro-batches although they are not spares: they
// are joining, about to be tried, or paused.
func (s stepProfile) describeWaitingWorkers() (all string) {
	for _, role := range [][2]string{
		{"joining", "is not ready: it is silent, loads the job or the model, or waits until its link is measured"},
		{"on_trial", "is about to be tried"},
		{"paused", "pauses for a few steps, which show whether it helps"},
	} {
		if idle := lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.Role == role[0] && w.MicroBatches == 0 }); len(idle) > 0 {
			all += fmt.Sprintf(" %s %s.", formatSubject(lists.Map(idle, (*api.WorkerTiming).GetWorker)), role[1])
		}
	}
	return all
}

// formatSubject joins names into the subject of a verb in the singular.
func formatSubject(names []string) string {
	return text.If(len(names) > 1, "Each of ") + lists.First(names, maxListedReasonsOrWorkers)
}
