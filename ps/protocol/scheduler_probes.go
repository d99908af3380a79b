package protocol

import (
	"time"

	"convoy/gradient"
	"convoy/internal/cluster/steptime"
	"convoy/ps/bandwidth"
	"convoy/ps/division"
)

// This file connects the scheduler with its bandwidth prober, for which the
// scheduler implements the interface probedJob.

// maxProbeToGradientSizeRatio limits probing to jobs whose gradients are large enough for bandwidth to
// matter: at least the size of one probe message divided by this number.
const maxProbeToGradientSizeRatio = 16

// canProbe reports whether a worker's link can be measured, and is worth measuring. A worker
// on the leader's host has no link to measure.
func (s *scheduler) canProbe(workerID string) bool {
	hasLink := !s.prober.links.isOnLeaderHost(workerID) && s.connectivity.reachabilityOf(workerID) != division.Partitioned
	isLarge := func(f *gradient.Form) bool {
		return f.Len(s.job.Recipe.Batch) >= s.prober.maxProbeMessageFloats/maxProbeToGradientSizeRatio
	}
	return hasLink && s.isAliveAndCapable(workerID) && s.gradientLayouts().Any(isLarge)
}

// probeTarget describes a worker's host for a bandwidth scan. A standby worker with a very slow link is
// marked idle, so that no step waits for its probes.
func (s *scheduler) probeTarget(workerID string) bandwidth.Host {
	link := s.prober.links.linkOf(workerID)
	verySlow := slowerDirectionRate(link) < bandwidth.VerySlowLinkBandwidthRatio*link.TypicalFastLinkRates[bandwidth.Uplink]
	return bandwidth.Host{Dialable: s.connectivity.reachabilityOf(workerID) == division.Dialable, ProbeInBackground: s.isOnStandby(workerID) && verySlow, PreviousScanResult: link}
}

func (s *scheduler) lastStepTime() time.Duration { return s.lastStepDuration }

// linksChanged makes the scheduler rebalance the plan after the current step, with the new bandwidths.
func (s *scheduler) linksChanged() { s.plan.balanceCheckedAt = 0 }

// tickBandwidthProbes continues the bandwidth probes that run beside the steps.
func (s *scheduler) tickBandwidthProbes() { s.prober.tick(s) }

// isBandwidthScanPending reports whether a bandwidth scan is due, or still needs steps to wait for it.
func (s *scheduler) isBandwidthScanPending() bool { return s.prober.isScanPending(s) }

// delayPublishingForProbes starts the bandwidth probes that are due, and reports whether the finished step
// must wait for them before its gradient is published.
func (s *scheduler) delayPublishingForProbes() bool {
	recipe := &s.job.Recipe
	held := s.prober.probeBeforePublishing(s, unpublishedStep{
		isTrainingWithoutStragglers: s.lastStepDuration > 0 && !s.isEvaluationStep() && len(s.progress.stragglersWithBackupWorker) == 0,
		leaderSums:                  s.leaderMustSumInAllStages,
		computeTime:                 s.progress.maxComputeTime,
		gradientBytes:               steptime.WireBytesPerFloat(recipe.BFloat16()) * s.results.gradientLayout.Len(recipe.Batch),
	})
	if held {
		s.progress.delayedByProbes = true
	}
	return held
}
