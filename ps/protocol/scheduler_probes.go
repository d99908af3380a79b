package protocol

import (
	"time"

	"convoy/cluster/steptime"
	"convoy/gradient"
	"convoy/ps/bandwidth"
	"convoy/ps/division"
)

// This file connects the scheduler with its bandwidth prober, for which the
// scheduler implements the interface probedJob.

// minProbedGradientDivisor limits probing to jobs whose gradients are large enough for bandwidth to
// matter: at least the size of one probe message divided by this number.
const minProbedGradientDivisor = 16

// canProbe reports whether a worker's link can be measured, and is worth measuring. Workers of older
// releases do not time probes, and a worker on the leader's host has no link to measure.
func (s *scheduler) canProbe(id string) bool {
	hasLink := s.workers[id].Heartbeat.TimesBursts && !s.prober.links.isOnLeaderHost(id) && s.connectivity.reachabilityOf(id) != division.Partitioned
	isLarge := func(f *gradient.Form) bool {
		return f.Len(s.job.Recipe.Batch) >= s.prober.messageFloats/minProbedGradientDivisor
	}
	return hasLink && s.isAliveAndCapable(id) && s.gradientLayouts().Any(isLarge)
}

// probeTarget describes a worker's host for a bandwidth scan. A standby worker with a very slow link is
// marked idle, so that no step waits for its probes.
func (s *scheduler) probeTarget(id string) bandwidth.Host {
	link := s.prober.links.linkOf(id)
	verySlow := slowerDirectionRate(link) < bandwidth.VerySlowLinkBandwidthRatio*link.FastLinkRates[bandwidth.Uplink]
	return bandwidth.Host{Dialable: s.connectivity.reachabilityOf(id) == division.Dialable, ProbeInBackground: s.isOnStandby(id) && verySlow, PreviousLink: link}
}

func (s *scheduler) lastStepTime() time.Duration { return s.lastStepDuration }

// linksChanged makes the scheduler rebalance the plan after the current step, with the new bandwidths.
func (s *scheduler) linksChanged() { s.plan.balanceCheckedAt = 0 }

// tickProbes continues the bandwidth probes that run beside the steps.
func (s *scheduler) tickProbes() { s.prober.tick(s) }

// isProbePending reports whether a bandwidth scan is due, or still needs steps to wait for it.
func (s *scheduler) isProbePending() bool { return s.prober.isScanPending(s) }

// holdForProbes starts the bandwidth probes that are due, and reports whether the finished step must
// wait for them before its gradient is published.
func (s *scheduler) holdForProbes() bool {
	recipe := &s.job.Recipe
	held := s.prober.probeBeforePublishing(s, finishedStep{
		isTypical:     s.lastStepDuration > 0 && !s.isEvaluationStep() && len(s.progress.backedUpStragglers) == 0,
		leaderSums:    s.leaderMustSum,
		computeTime:   s.progress.maxComputeTime,
		gradientBytes: steptime.WireBytesPerFloat(recipe.BFloat16()) * s.results.gradientLayout.Len(recipe.Batch),
	})
	if held {
		s.progress.delayedByProbes = true
	}
	return held
}
