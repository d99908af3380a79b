// Package bottleneck finds what limits a job's speed, from the timings of its
// latest steps. Each diagnose method of stepProfile checks one possible cause,
// and estimates the largest fraction of a step that its remedy could save.
// [Diagnose] reports the cause with the largest saving; start reading there.
//
// The tests are in the parent folder:
//
//	go test ./cluster -run Bottleneck
package bottleneck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/job"
)

// These are the possible causes of a bottleneck, as reported in api.Timing.Cause.
const (
	CauseComputeBound    = "arithmetic"
	CauseSlowWorker      = "slow_worker"
	CauseSlowLink        = "thin_link"
	CauseTooManyWorkers  = "too_many_workers"
	CauseShortSteps      = "short_steps"
	CauseCoordinatorWait = "coordinators"
	CauseDataLoading     = "data"
)

const (
	// minSavedFractionToReport is the fraction of a step that a remedy must save for its cause to be reported. A
	// lower value would blame normal overheads for a job that is limited by its arithmetic.
	minSavedFractionToReport = 0.15
	// slowWorkerToMedianTimeRatio is how many times the median time per example a worker must take to count
	// as slow. A ratio near 1 would flag ordinary differences between hosts.
	slowWorkerToMedianTimeRatio = 1.8
	// highCommunicationFraction is the fraction of a step from which communication counts as a bottleneck.
	// Every distributed step communicates, so a much lower value would flag most jobs.
	highCommunicationFraction = 0.4
	// maxSlowLinkBitsPerSecond is the highest bandwidth, in bits per second, at which a link counts as slow.
	// Above it, the time goes to handling messages and not to the wire.
	maxSlowLinkBitsPerSecond = 1.5e9
	// minCommSecondsToBlameLink is the shortest communication time per step that is blamed on low bandwidth.
	// Shorter times count as latency.
	minCommSecondsToBlameLink = 0.005

	// maxListedReasonsOrWorkers keeps the explanation short. It limits the reasons listed for unused workers,
	// and the worker names in each sentence.
	maxListedReasonsOrWorkers = 8
)

// A diagnosis is one possible bottleneck, with the fraction of a step that its remedy could save and a
// message for the user. The zero value means that the cause does not apply.
type diagnosis struct {
	cause               string
	savableStepFraction float64
	message             string
}

// A stepProfile holds a job's measured step timings, and splits them into computation and communication.
type stepProfile struct {
	*api.Timing
	recipe job.Recipe
	// numActiveWorkers is the number of workers that compute at least one
	// micro-batch of a step.
	numActiveWorkers int
	// maxWorkerComputeSeconds is the longest time that any worker computes in a step.
	maxWorkerComputeSeconds float64
	// communicationSeconds is the part of a step's time that is spent neither
	// on computing nor on waiting for the coordinators.
	communicationSeconds float64
}

func newStepProfile(t *api.Timing, r job.Recipe) stepProfile {
	s := stepProfile{Timing: t, recipe: r}
	for _, w := range t.Workers {
		s.maxWorkerComputeSeconds = max(s.maxWorkerComputeSeconds, w.ComputeSeconds)
		if w.MicroBatches > 0 {
			s.numActiveWorkers++
		}
	}
	s.communicationSeconds = max(0, t.StepSeconds-s.maxWorkerComputeSeconds-t.HoldSeconds)
	return s
}

// SecondsLostToSlowLinks reports whether low bandwidth costs a large part of a step, and how many seconds it costs. If
// the leader has left workers unused, the seconds are a lower bound: they include the communication time
// that would explain why twice as many workers were no faster.
func SecondsLostToSlowLinks(t *api.Timing, r job.Recipe) (seconds float64, isBandwidthBound bool) {
	s := newStepProfile(t, r)
	seconds = s.communicationSeconds
	if t.EnoughWorkers > 0 && s.numActiveWorkers > 0 {
		largest := func(workers int) float64 {
			return float64(steptime.MaxUnitsPerWorker(steptime.WorkUnitsPerStep(r), workers))
		}
		seconds += s.maxWorkerComputeSeconds - s.maxWorkerComputeSeconds*largest(min(2*s.numActiveWorkers, len(t.Workers)))/largest(s.numActiveWorkers)
	}
	return seconds, s.impliesSlowLink(seconds) && s.fractionOfStep(seconds) >= highCommunicationFraction
}

// Diagnose diagnoses the bottleneck of a job with the step timings t. It sets t.Cause, t.Gain (the fraction of
// a step that the remedy could save) and t.Why (the explanation for the user).
func Diagnose(t *api.Timing, r job.Recipe) {
	s := newStepProfile(t, r)
	best := slices.MaxFunc([]diagnosis{s.diagnoseDataLoading(), s.diagnoseSlowWorker(), s.diagnoseSlowWorkerLink(), s.diagnoseCommunication(), s.diagnoseCoordinatorWait()}, func(a, b diagnosis) int { return cmp.Compare(a.savableStepFraction, b.savableStepFraction) })
	switch leader := s.diagnoseSlowLeaderLink(); {
	case leader.savableStepFraction >= minSavedFractionToReport:
		best = leader
	case best.savableStepFraction >= minSavedFractionToReport:
	case t.EnoughWorkers > 0:
		best = s.diagnoseTooManyWorkers()
	default:
		best = s.diagnoseComputeBound()
	}
	t.Cause, t.Gain, t.Why = best.cause, best.savableStepFraction, best.message+s.describeSpareWorkers()+s.describeWaitingWorkers()
}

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
		all += fmt.Sprintf(" %s is a spare, because %s", formatWorkerNames(names[reason]), reason)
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
			all += fmt.Sprintf(" %s %s.", formatWorkerNames(lists.Map(idle, (*api.WorkerTiming).GetWorker)), role[1])
		}
	}
	return all
}

func formatWorkerNames(names []string) string {
	return text.If(len(names) > 1, "Each of ") + lists.First(names, maxListedReasonsOrWorkers)
}

func (s stepProfile) fractionOfStep(seconds float64) float64 {
	return min(1, max(0, seconds)/max(s.StepSeconds, 1e-9))
}

// formatFractionOfStep formats a duration as a percentage of the step time, such as "40 % of a step of 12.0 ms".
func (s stepProfile) formatFractionOfStep(seconds float64) string {
	return fmt.Sprintf("%.0f %% of a step of %.1f ms", 100*s.fractionOfStep(seconds), 1000*s.StepSeconds)
}

// diagnoseSlowWorker checks whether one worker computes much more slowly than the median. The saving is the
// time that the step would gain if all workers had the median speed.
func (s stepProfile) diagnoseSlowWorker() diagnosis {
	known := slices.DeleteFunc(slices.Clone(s.Workers), func(w *api.WorkerTiming) bool { return w.ExampleSeconds == 0 || w.Spare != "" && w.ThinLink })
	if len(known) < 2 {
		return diagnosis{}
	}
	slices.SortFunc(known, func(a, b *api.WorkerTiming) int { return cmp.Compare(a.ExampleSeconds, b.ExampleSeconds) })
	slow, usual, sharing := known[len(known)-1], known[(len(known)-1)/2].ExampleSeconds, s.numActiveWorkers
	if slow.ExampleSeconds < slowWorkerToMedianTimeRatio*usual || slow.DataSeconds > slow.ComputeSeconds/4 {
		return diagnosis{}
	}
	if slow.MicroBatches == 0 {
		sharing++
	}
	gain := s.fractionOfStep(s.maxWorkerComputeSeconds - usual*float64(s.recipe.Batch)/float64(sharing))
	return diagnosis{CauseSlowWorker, gain, fmt.Sprintf("%s takes %.1f times as long as the others for an example, and computes %d of %d micro-batches: "+
		"stop other programs on its machine, check its --threads, or replace it, to save up to %s.",
		slow.Worker, slow.ExampleSeconds/usual, slow.MicroBatches, s.recipe.MicroBatches, s.formatFractionOfStep(gain*s.StepSeconds))}
}

// diagnoseDataLoading reports the worker that waits longest for its training examples.
func (s stepProfile) diagnoseDataLoading() (f diagnosis) {
	for _, w := range s.Workers {
		if gain := s.fractionOfStep(w.DataSeconds); gain > f.savableStepFraction {
			f = diagnosis{CauseDataLoading, gain, fmt.Sprintf("Waiting for examples takes %s, longest for %s: faster links or disks for the coordinators, "+
				"more coordinators, or a larger --cache-size save up to that share.", s.formatFractionOfStep(w.DataSeconds), w.Worker)}
		}
	}
	return f
}

// diagnoseSlowWorkerLink reports the active worker with the lowest bandwidth, if its link is clearly slower
// than the best worker's.
func (s stepProfile) diagnoseSlowWorkerLink() diagnosis {
	slowLinks := lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.ThinLink && w.MicroBatches > 0 })
	if len(slowLinks) == 0 {
		return diagnosis{}
	}
	slowest := func(w *api.WorkerTiming) float64 { return min(w.SendBandwidth, w.ReceiveBandwidth) }
	compare := func(a, b *api.WorkerTiming) int { return cmp.Compare(slowest(a), slowest(b)) }
	w, best := slices.MinFunc(slowLinks, compare), slices.MaxFunc(s.Workers, compare)
	return diagnosis{CauseSlowLink, s.fractionOfStep(s.communicationSeconds), fmt.Sprintf("The network takes %s, longest for %s, which sends %s and receives %s, while %s sends %s and receives %s: "+
		"a faster link for %[2]s or a larger batch (--plan-for) saves up to that share.", s.formatFractionOfStep(s.communicationSeconds), w.Worker,
		steptime.FormatBandwidth(w.SendBandwidth), steptime.FormatBandwidth(w.ReceiveBandwidth), best.Worker, steptime.FormatBandwidth(best.SendBandwidth), steptime.FormatBandwidth(best.ReceiveBandwidth))}
}

// diagnoseSlowLeaderLink checks whether the leader's link is slower than the workers'. The leader receives
// every gradient, so its link can also be the reason why the job leaves workers unused.
func (s stepProfile) diagnoseSlowLeaderLink() diagnosis {
	if s.SlowLeaderBandwidth == 0 {
		return diagnosis{}
	}
	idle := 1 - float64(s.numActiveWorkers)/float64(min(len(s.Workers), steptime.WorkUnitsPerStep(s.recipe)))
	seconds := s.StepSeconds - s.maxWorkerComputeSeconds + float64(idle*s.maxWorkerComputeSeconds)
	return diagnosis{CauseSlowLink, s.fractionOfStep(seconds), fmt.Sprintf("The leader %s has a slow link, with %s where workers have %s, and it must receive every gradient: "+
		"give it a faster link and a free core, or let another coordinator lead if there is one (%s), to save up to %s.",
		s.Leader, steptime.FormatBandwidth(s.SlowLeaderBandwidth), steptime.FormatBandwidth(s.bestWorkerBitsPerSecond()), transferLeaderCommand, s.formatFractionOfStep(seconds))}
}

const transferLeaderCommand = "`coordinator cluster transfer-leader`"

func (s stepProfile) diagnoseCommunication() diagnosis {
	gain := s.fractionOfStep(s.communicationSeconds)
	switch {
	case gain < highCommunicationFraction:
		return diagnosis{}
	case s.impliesSlowLink(s.communicationSeconds):
		return s.diagnoseLowBandwidth(s.communicationSeconds)
	case len(s.Workers) > 1:
		return s.diagnoseTooManyWorkers()
	}
	return diagnosis{CauseShortSteps, gain, fmt.Sprintf("Messages and updates take %s, because batch %d is small for this network: a larger batch saves up to that share.", s.formatFractionOfStep(s.communicationSeconds), s.recipe.Batch)}
}

func (s stepProfile) impliesSlowLink(communicationSeconds float64) bool {
	return s.LinkBytes > 0 && communicationSeconds >= minCommSecondsToBlameLink && steptime.BitsPerSecond(float64(s.LinkBytes), communicationSeconds) < maxSlowLinkBitsPerSecond
}

// bestWorkerBitsPerSecond returns the bandwidth of the best worker's link in its slower direction, in bits
// per second. It returns 0 if no link was measured.
func (s stepProfile) bestWorkerBitsPerSecond() (best float64) {
	for _, w := range s.Workers {
		best = max(best, min(w.SendBandwidth, w.ReceiveBandwidth))
	}
	return best
}

func (s stepProfile) diagnoseLowBandwidth(communicationSeconds float64) diagnosis {
	remedies := []string{"a faster link"}
	if !s.recipe.BFloat16() {
		remedies = append(remedies, "`wire: bf16`")
	}
	rate := fmt.Sprintf("an estimated %.0f Mbit/s", steptime.BitsPerSecond(float64(s.LinkBytes), communicationSeconds)/1e6)
	if measured := s.bestWorkerBitsPerSecond(); measured > 0 {
		rate = "up to " + steptime.FormatBandwidth(measured)
	}
	return diagnosis{CauseSlowLink, s.fractionOfStep(communicationSeconds), fmt.Sprintf("The network takes %s, and carries %s at %s: %s or a larger batch (--plan-for) saves up to that share.",
		s.formatFractionOfStep(communicationSeconds), host.Bytes(int64(s.LinkBytes)), rate, strings.Join(remedies, ", ")) +
		text.If(s.LeaderSums, fmt.Sprintf(" All of it crosses the link of the leader %s: if that is the slow one, use %s.", s.Leader, transferLeaderCommand))}
}

func (s stepProfile) diagnoseTooManyWorkers() diagnosis {
	all, enough := len(s.Workers), int(s.EnoughWorkers)
	switch units := steptime.WorkUnitsPerStep(s.recipe); {
	case enough == 0 || s.fractionOfStep(s.communicationSeconds) >= highCommunicationFraction:
	case enough == units:
		return diagnosis{CauseTooManyWorkers, 0, fmt.Sprintf("Only %d of %d workers can share a step: raise micro_batches, as `--plan-for %[2]d` does, or leave the others to other jobs.", units, all)}
	case steptime.MaxUnitsPerWorker(units, all) == steptime.MaxUnitsPerWorker(units, enough):
		return diagnosis{CauseTooManyWorkers, 0, fmt.Sprintf("%d workers are no faster than %d, because they cannot share %d micro-batches evenly: add workers, or raise micro_batches, as `--plan-for %[1]d` does.", all, enough, s.recipe.MicroBatches)}
	}
	remedy := "fewer workers (workers.max)"
	if enough > 0 {
		remedy = fmt.Sprintf("`workers: {max: %d}`", enough)
	}
	return diagnosis{CauseTooManyWorkers, s.fractionOfStep(s.communicationSeconds), fmt.Sprintf("%d workers are too many for batch %d, and their messages and updates take %s: use %s or a larger batch (--plan-for) to save up to that share.",
		all, s.recipe.Batch, s.formatFractionOfStep(s.communicationSeconds), remedy)}
}

func (s stepProfile) diagnoseCoordinatorWait() diagnosis {
	whom, remedy := "the Raft log", "faster disks on the coordinators (see `coordinator doctor`)"
	if s.HeldBy != "" {
		whom, remedy = "coordinators ("+s.HeldBy+")", "faster links or free cores for them"
	}
	return diagnosis{CauseCoordinatorWait, s.fractionOfStep(s.HoldSeconds), fmt.Sprintf("Waiting for %s takes %s: %s save up to that share.", whom, s.formatFractionOfStep(s.HoldSeconds), remedy)}
}

func (s stepProfile) diagnoseComputeBound() diagnosis {
	remedy := "twice as many workers or cores"
	if 2*s.numActiveWorkers > steptime.WorkUnitsPerStep(s.recipe) {
		remedy = "twice as many cores, or twice as many workers and micro_batches (--plan-for),"
	}
	gain := s.fractionOfStep(s.maxWorkerComputeSeconds / 2)
	slowLinkSpares := lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.Spare != "" && w.ThinLink })
	if could := min(s.numActiveWorkers+len(slowLinkSpares), steptime.WorkUnitsPerStep(s.recipe)); could > s.numActiveWorkers {
		gain = s.fractionOfStep(s.maxWorkerComputeSeconds * float64(could-s.numActiveWorkers) / float64(could))
		return diagnosis{CauseComputeBound, gain, fmt.Sprintf("Arithmetic takes %s: faster links would let the spares share it, and save up to %.0f %%.", s.formatFractionOfStep(s.maxWorkerComputeSeconds), 100*gain)}
	}
	return diagnosis{CauseComputeBound, gain, fmt.Sprintf("Arithmetic takes %s, so nothing holds the job up: %s save up to %.0f %%.", s.formatFractionOfStep(s.maxWorkerComputeSeconds), remedy, 100*gain)}
}
