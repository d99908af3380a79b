package bottleneck

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/internal/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/job"
)

const (
	// highCommunicationFraction is the fraction of a step from which communication counts as a bottleneck.
	// Every distributed step communicates, so a much lower value would flag most jobs.
	highCommunicationFraction = 0.4
	// maxSlowLinkBitsPerSecond is the highest bandwidth, in bits per second, at which a link counts as slow.
	// Above it, the time goes to handling messages and not to the wire.
	maxSlowLinkBitsPerSecond = 1.5e9
	// minCommSecondsToBlameLink is the shortest communication time per step that is blamed on low bandwidth.
	// Shorter times count as latency.
	minCommSecondsToBlameLink = 0.005

	transferLeaderCommand = "`coordinator cluster transfer-leader`"
	largerBatchAdvice     = "a larger batch (--plan-for) needs fewer exchanges of gradients."
)

// SecondsLostToSlowLinks reports whether low bandwidth costs a large part of a step, and how many seconds it costs. If
// the leader has left workers unused, the seconds are a lower bound: they include the communication time
// that would explain why twice as many workers were no faster.
func SecondsLostToSlowLinks(t *api.Timing, r job.Recipe) (seconds float64, isBandwidthBound bool) {
	s := newStepProfile(t, r, Capacity{})
	seconds = s.communicationSeconds
	if active := len(s.active); t.EnoughWorkers > 0 && active > 0 {
		largest := func(workers int) float64 { return float64(steptime.MaxUnitsPerWorker(s.units, workers)) }
		seconds += s.maxWorkerComputeSeconds - s.maxWorkerComputeSeconds*largest(min(2*active, len(t.Workers)))/largest(active)
	}
	return seconds, s.impliesSlowLink(seconds) && s.fractionOfStep(seconds) >= highCommunicationFraction
}

func (s stepProfile) mostlyCommunicates() bool {
	return s.fractionOfStep(s.communicationSeconds) >= highCommunicationFraction
}

// diagnoseSlowWorkerLink reports the active worker with the lowest bandwidth, if its link is clearly slower
// than the best worker's.
func (s stepProfile) diagnoseSlowWorkerLink() diagnosis {
	slowLinks := lists.Where(s.active, (*api.WorkerTiming).GetThinLink)
	if len(slowLinks) == 0 {
		return diagnosis{}
	}
	slowest := func(w *api.WorkerTiming) float64 { return min(w.SendBandwidth, w.ReceiveBandwidth) }
	compare := func(a, b *api.WorkerTiming) int { return cmp.Compare(slowest(a), slowest(b)) }
	w, best := slices.MinFunc(slowLinks, compare), slices.MaxFunc(s.Workers, compare)
	return diagnosis{cause: CauseSlowLink, savableStepFraction: s.fractionOfStep(s.communicationSeconds), modelChange: largerBatchAdvice, message: fmt.Sprintf(
		"The network takes %s, longest for %s, which sends %s and receives %s, while %s sends %s and receives %s: a faster link for %[2]s saves up to that share.",
		s.formatFractionOfStep(s.communicationSeconds), w.Worker, steptime.FormatBandwidth(w.SendBandwidth), steptime.FormatBandwidth(w.ReceiveBandwidth),
		best.Worker, steptime.FormatBandwidth(best.SendBandwidth), steptime.FormatBandwidth(best.ReceiveBandwidth))}
}

// diagnoseSlowLeaderLink checks whether the leader's link is slower than the workers'. The leader receives
// every gradient, so its link can also be the reason why the job leaves workers unused.
func (s stepProfile) diagnoseSlowLeaderLink() diagnosis {
	if s.SlowLeaderBandwidth == 0 {
		return diagnosis{}
	}
	idle := 1 - float64(len(s.active))/float64(min(len(s.Workers), s.units))
	seconds := s.StepSeconds - s.maxWorkerComputeSeconds + float64(idle*s.maxWorkerComputeSeconds)
	return diagnosis{cause: CauseSlowLink, savableStepFraction: s.fractionOfStep(seconds), message: fmt.Sprintf(
		"The leader %s has a slow link, with %s where workers have %s, and it must receive every gradient: "+
			"give it a faster link and a free core, or let another coordinator lead if there is one (%s), to save up to %s.",
		s.Leader, steptime.FormatBandwidth(s.SlowLeaderBandwidth), steptime.FormatBandwidth(s.bestWorkerBitsPerSecond()), transferLeaderCommand, s.formatFractionOfStep(seconds))}
}

// diagnoseCommunication explains why much of a step is spent outside computation, unless stragglers do,
// or a coordinator that is known to be slow and so also paces the broadcast of each gradient.
func (s stepProfile) diagnoseCommunication() diagnosis {
	hasSlowCoordinator := s.HeldBy != "" && s.diagnoseCoordinatorWait().isWorthReporting()
	switch {
	case !s.mostlyCommunicates() || hasSlowCoordinator || s.diagnoseStragglers().cause != "":
		return diagnosis{}
	case s.impliesSlowLink(s.communicationSeconds):
		return s.diagnoseLowBandwidth()
	case len(s.Workers) > 1:
		return s.diagnoseTooManyWorkers()
	}
	return diagnosis{
		cause: CauseShortSteps, savableStepFraction: s.fractionOfStep(s.communicationSeconds),
		message:     fmt.Sprintf("Messages and updates take %s, because batch %d is small for this network.", s.formatFractionOfStep(s.communicationSeconds), s.recipe.Batch),
		modelChange: "a larger batch saves up to that share.",
	}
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

func (s stepProfile) diagnoseLowBandwidth() diagnosis {
	rate := fmt.Sprintf("an estimated %.0f Mbit/s", steptime.BitsPerSecond(float64(s.LinkBytes), s.communicationSeconds)/1e6)
	if measured := s.bestWorkerBitsPerSecond(); measured > 0 {
		rate = "up to " + steptime.FormatBandwidth(measured)
	}
	message := fmt.Sprintf("The network takes %s, and carries %s at %s: a faster link saves up to that share.",
		s.formatFractionOfStep(s.communicationSeconds), host.Bytes(int64(s.LinkBytes)), rate)
	message += text.If(s.LeaderSums, fmt.Sprintf(" All of it crosses the link of the leader %s: if that is the slow one, use %s.", s.Leader, transferLeaderCommand))
	message += text.If(s.LeaderSums && s.Coordinators > 1, " Check the links of the other coordinators too, because the leader sends each gradient at the pace of its slowest receiver.")
	return diagnosis{
		cause: CauseSlowLink, savableStepFraction: s.fractionOfStep(s.communicationSeconds), message: message,
		modelChange: text.If(!s.recipe.BFloat16(), "`wire: bf16` halves the bytes, and ") + largerBatchAdvice,
	}
}

// diagnoseCoordinatorWait explains why complete gradients wait on the leader. A Raft commit needs both the
// links and the disks of a majority, so only a lone coordinator can be sure that its disk is the cause.
func (s stepProfile) diagnoseCoordinatorWait() diagnosis {
	whom, remedy := "the Raft log", "a faster disk on the coordinator (see `coordinator doctor`) saves"
	switch {
	case s.HeldBy != "":
		whom, remedy = "coordinators ("+s.HeldBy+")", "faster links or free cores for them save"
	case s.Coordinators > 1:
		remedy = "a majority of the coordinators must receive and write each entry, so faster links or disks for them (see `coordinator doctor`) save"
	}
	message := fmt.Sprintf("Waiting for %s takes %s: %s up to that share.", whom, s.formatFractionOfStep(s.HoldSeconds), remedy)
	if len(s.SilentCoordinators) > 0 {
		message += fmt.Sprintf(" %s does not respond, so a majority needs slower coordinators: start it again, or check its link.", formatSubject(s.SilentCoordinators))
	}
	return diagnosis{cause: CauseCoordinatorWait, savableStepFraction: s.fractionOfStep(s.HoldSeconds), message: message}
}
