// Package bottleneck finds what limits a job's speed, from the timings of its
// latest steps. Each diagnose method of stepProfile checks one possible cause,
// and estimates the largest fraction of a step that its remedy could save.
// [Diagnose] reports the cause with the largest saving; start reading there.
//
// Remedies that keep the job's model the same, such as another number of
// workers or a faster link, are kept apart from those that change its recipe,
// so that users see them first.
//
// workers.go has the causes that lie in single workers, shares.go those in the
// division of the micro-batches, capacity.go those in the number of workers,
// and communication.go those in links and coordinators. spares.go explains why
// workers have no share.
//
// The tests are in the parent folder:
//
//	go test ./internal/cluster -run Bottleneck
package bottleneck

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/internal/cluster/steptime"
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
	CauseUnevenShares    = "uneven_shares"
	CauseStragglers      = "stragglers"
	CauseWorkerLimit     = "workers_max"
	CauseHungWorker      = "hung_worker"
)

// minSavedFractionToReport is the fraction of a step that a remedy must save for its cause to be reported. A
// lower value would blame normal overheads for a job that is limited by its arithmetic.
const minSavedFractionToReport = 0.15

// A diagnosis is one possible bottleneck, with the fraction of a step that its remedy could save. The zero
// value means that the cause does not apply.
type diagnosis struct {
	cause               string
	savableStepFraction float64
	// message describes the cause, and the remedies that keep the model the same.
	message string
	// modelChange is a sentence about remedies that train another model, or "".
	modelChange string
	// advisesWorkerCount is true if message already says how many workers would help.
	advisesWorkerCount bool
}

func (d diagnosis) isWorthReporting() bool { return d.savableStepFraction >= minSavedFractionToReport }

// A stepProfile holds a job's measured step timings, and splits them into computation and communication.
type stepProfile struct {
	*api.Timing
	recipe   job.Recipe
	capacity Capacity
	// units is the number of indivisible groups of micro-batches in a step.
	units int
	// active has the workers that compute at least one micro-batch of a step.
	active []*api.WorkerTiming
	// maxWorkerComputeSeconds is the longest time that any worker computes in a step.
	maxWorkerComputeSeconds float64
	// communicationSeconds is the part of a step's time that is spent neither
	// on computing nor on waiting for the coordinators.
	communicationSeconds float64
}

func newStepProfile(t *api.Timing, r job.Recipe, c Capacity) stepProfile {
	s := stepProfile{Timing: t, recipe: r, capacity: c, units: steptime.WorkUnitsPerStep(r)}
	for _, w := range t.Workers {
		s.maxWorkerComputeSeconds = max(s.maxWorkerComputeSeconds, w.ComputeSeconds)
		if w.MicroBatches > 0 {
			s.active = append(s.active, w)
		}
	}
	s.communicationSeconds = max(0, t.StepSeconds-s.maxWorkerComputeSeconds-t.HoldSeconds)
	return s
}

// Diagnose diagnoses the bottleneck of a job with the step timings t. It sets t.Cause, t.Gain (the fraction of
// a step that the remedy could save), t.Why (the explanation for the user) and t.ModelChangingAdvice.
func Diagnose(t *api.Timing, r job.Recipe, c Capacity) {
	s := newStepProfile(t, r, c)
	d := s.diagnoseHungWorker()
	if d.cause == "" {
		d = s.diagnoseSlowSteps()
		d.message += s.describeUnusedCapacity(d) + c.describeSlowWorkers() + s.describeSpareWorkers() + s.describeWaitingWorkers()
	}
	t.Cause, t.Gain, t.Why, t.ModelChangingAdvice = d.cause, d.savableStepFraction, d.message, ""
	if d.modelChange != "" {
		t.ModelChangingAdvice = "If you accept a different model: " + d.modelChange
	}
}

// diagnoseSlowSteps returns the bottleneck of a job that takes steps.
func (s stepProfile) diagnoseSlowSteps() diagnosis {
	if leader := s.diagnoseSlowLeaderLink(); leader.isWorthReporting() {
		return leader
	}
	// A slow worker also makes the shares uneven, and is the more precise cause.
	imbalance := s.diagnoseSlowWorker()
	if !imbalance.isWorthReporting() {
		imbalance = s.diagnoseUnevenShares()
	}
	best := slices.MaxFunc(
		[]diagnosis{s.diagnoseDataLoading(), imbalance, s.diagnoseSlowWorkerLink(), s.diagnoseStragglers(), s.diagnoseCommunication(), s.diagnoseCoordinatorWait()},
		func(a, b diagnosis) int { return cmp.Compare(a.savableStepFraction, b.savableStepFraction) })
	switch limit := s.diagnoseWorkerLimit(); {
	case best.isWorthReporting():
		return best
	case limit.cause != "":
		return limit
	case imbalance.cause == CauseUnevenShares:
		return imbalance
	case s.EnoughWorkers > 0:
		return s.diagnoseTooManyWorkers()
	}
	return s.diagnoseComputeBound()
}

func (s stepProfile) fractionOfStep(seconds float64) float64 {
	return min(1, max(0, seconds)/max(s.StepSeconds, 1e-9))
}

// formatFractionOfStep formats a duration as a percentage of the step time, such as "40 % of a step of 12.0 ms".
func (s stepProfile) formatFractionOfStep(seconds float64) string {
	return fmt.Sprintf("%.0f %% of a step of %.1f ms", 100*s.fractionOfStep(seconds), 1000*s.StepSeconds)
}
