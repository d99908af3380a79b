package protocol

import (
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/system/logs"
	"convoy/ps/division"
	"convoy/ps/wire"
)

// workPlan says which worker computes which micro-batches, and who sums the
// gradients. It applies to every step until another plan replaces it, so a step
// needs no scheduling message.
type workPlan struct {
	// version orders the plans that a leader sends. It is 0 until the first
	// plan is made.
	version uint64
	// needsAnnouncement is true while this version of the plan has not been
	// sent to the workers.
	needsAnnouncement bool
	assignment        division.Plan
	// originalRoundAssignment is the assignment with which the current round of
	// local SGD began, if it has been repaired since. Otherwise it is nil.
	originalRoundAssignment division.Plan
	// speedSamplingWorkers are the sorted IDs of the workers that get a minimal share
	// only to have their speed measured.
	speedSamplingWorkers []string
	// standbyWorkers are the sorted IDs of the spare workers that hold no
	// training state and receive no gradients.
	standbyWorkers []string
	// allReduceLayout is the layout of the all-reduce. If it is nil or has no
	// chunk owners, the leader sums the partial gradients.
	allReduceLayout *api.Exchange
	// allReduceIndexByWorker maps each worker's ID to its index in the
	// all-reduce's list of workers.
	allReduceIndexByWorker map[string]int
	// eligibleWorkers are the sorted IDs of the workers that could compute when
	// the plan was made. A change of that set causes a new plan.
	eligibleWorkers []string
	// firstStep is the first training step to which this version of the plan
	// applies.
	firstStep int
	// revisedAt is when any part of the plan last changed.
	revisedAt time.Duration
	// assignmentChangedAt is when the assignment of micro-batches to workers
	// last changed.
	assignmentChangedAt time.Duration
	// workersChangedAt is when workers were last added to or removed from the
	// plan.
	workersChangedAt time.Duration
	// balanceCheckedAt is when the plan was last checked against the workers'
	// measured speeds.
	balanceCheckedAt time.Duration
	// workerShortageReason tells users why too few workers are ready for the job. It
	// is "" if there are enough.
	workerShortageReason string
	// workerShortageSince is when the job began to have too few ready workers.
	workerShortageSince time.Duration
	// lastTimeNoWorkerWasReady is the last time, before the first plan, at which no
	// worker was ready. The wait for more workers counts from then.
	lastTimeNoWorkerWasReady time.Duration
}

// isChunkOwner reports whether the plan's all-reduce makes a worker sum some
// chunks of the gradient.
func (p *workPlan) isChunkOwner(workerID string) bool {
	i, is := p.allReduceIndexByWorker[workerID]
	return is && i < int(p.allReduceLayout.Owners)
}

// setPlan makes assigned the division of the micro-batches from the given step
// on. ids are the eligible workers for which it was made.
func (s *scheduler) setPlan(ids []string, assigned division.Plan, step int) {
	s.plan.eligibleWorkers, s.plan.balanceCheckedAt = ids, s.out.Now
	if assigned.Equal(s.plan.assignment) {
		return
	}
	s.beginPlanRevision(step)
	s.recordReassignments(assigned)
	s.plan.assignment, s.plan.assignmentChangedAt = assigned, s.out.Now
	s.out.Log(logs.Event("new plan", zap.Int("step", step), zap.Int("count", len(assigned))),
		"step %d: plan %d: %s", step, s.plan.version, assigned)
}

// setAllReduceLayout revises the plan with a new layout of the all-reduce from the
// given step on. x is nil if the leader sums the gradients.
func (s *scheduler) setAllReduceLayout(x *api.Exchange, step int) {
	s.beginPlanRevision(step)
	s.plan.allReduceLayout, s.plan.allReduceIndexByWorker = x, workerIndexByID(x)
}

// beginPlanRevision gives the plan a new version that applies from the given
// step. Several changes before the next announcePlan share one version.
func (s *scheduler) beginPlanRevision(step int) {
	if !s.plan.needsAnnouncement {
		s.reserveNextPlanVersion()
	}
	s.plan.version, s.plan.needsAnnouncement, s.plan.revisedAt, s.plan.firstStep = s.outgoingPlanVersion, true, s.out.Now, step
}

// reserveNextPlanVersion reserves a plan version that is higher than all that this
// replica has issued for any job.
func (s *scheduler) reserveNextPlanVersion() {
	*s.lastPlanVersion++
	s.outgoingPlanVersion = *s.lastPlanVersion
}

// workerHasNewerPlan reports whether a worker would reject this job's plan as
// outdated, because it has received a higher plan version from another job.
func (s *scheduler) workerHasNewerPlan(workerID string) bool {
	w := s.workers[workerID]
	if w == nil || w.Term != s.out.Term {
		return false
	}
	return w.Heartbeat.Plan > s.outgoingPlanVersion && w.Heartbeat.Plan <= *s.lastPlanVersion
}

// announcePlan sends the plan to all of the job's workers if it has been
// revised since it was last sent.
func (s *scheduler) announcePlan() {
	if s.plan.needsAnnouncement {
		s.plan.needsAnnouncement = false
		for id := range sortedKeys(s.workers) {
			s.sendPlan(id, s.plan.firstStep)
		}
	}
}

// sendPlanIfMissing sends the plan to a worker whose last heartbeat shows
// another job, plan version or Raft term. So a lost plan message is repaired at
// the worker's next heartbeat.
func (s *scheduler) sendPlanIfMissing(workerID string, step int) {
	w := s.workers[workerID]
	if w == nil {
		return
	}
	// Without a plan, a former leader's standby worker would never fetch the training
	// state. But it must not do so before this leader has chosen its own spares.
	hasChosenSpares := len(s.selector.Workers) > 0
	needsPlan := s.plan.version > 0 || w.Heartbeat.Reserve && hasChosenSpares
	hasStalePlan := w.Heartbeat.Plan != s.outgoingPlanVersion || w.Term != s.out.Term
	if w.Job != s.job.ID || needsPlan && hasStalePlan {
		s.sendPlan(workerID, step)
	}
}

func (s *scheduler) sendPlan(workerID string, step int) {
	p := &api.Plan{
		Version: s.outgoingPlanVersion, Leader: s.out.SenderID, Answers: s.metricsMode != api.Measuring_MEASURING_NEVER,
		RecipeHash: s.job.RecipeHash[:], Step: uint64(max(s.plan.firstStep, step)),
		Ranges: wire.BlocksToProto(division.MergeAdjacentBlocks(s.plan.assignment.BlocksOf(workerID))), Reserve: s.isOnStandby(workerID), Alone: s.computesWholeStep(workerID),
	}
	if w := s.workers[workerID]; w != nil {
		p.Incarnation = w.Heartbeat.Incarnation
	}
	if len(p.Ranges) > 0 {
		p.EvenShare = uint32(s.batchShape().LargestShareOfEvenSplit(max(int(s.submission.WorkersMin), len(s.plan.eligibleWorkers), len(s.plan.assignment))))
	}
	if i, takesPart := s.plan.allReduceIndexByWorker[workerID]; takesPart && !p.Reserve {
		p.Exchange = wire.AllReduceLayoutForWorker(s.plan.allReduceLayout, i)
	}
	s.out.Send(bus.WorkerInboxSubject(s.out.ClusterID, workerID), &api.Envelope{Body: &api.Envelope_Plan{Plan: p}})
}
