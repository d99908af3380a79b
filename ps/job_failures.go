package ps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/job"
	"convoy/ps/wire"
)

// localJobFailure records why an active job could not start or continue on this
// replica, and when the replica will try again.
type localJobFailure struct {
	retryAt time.Time
	// outOfMemoryReason explains why the job does not fit into this process's
	// memory. It is "" for other kinds of failure.
	outOfMemoryReason string
	// mayRecurOnOtherReplicas is true if the job panicked or its messages were
	// rejected persistently. Such a failure may happen on every replica, so a
	// leadership transfer may not help.
	mayRecurOnOtherReplicas bool
	// failedAtStep is the step of the job's training state on this replica when
	// the job failed, or -1 if no state was loaded.
	failedAtStep int
}

// handleJobFailure stops the driver of a job that this replica cannot run, and
// schedules a local retry. A leader also transfers leadership, so that another
// replica leads the job. The leader instead marks the job as failed in the Raft
// log if there is no other voter, or if the job has panicked or had its
// messages rejected both here and on another voter.
func (j *jobManager) handleJobFailure(jobID string, err error) {
	caught, panicked := errors.AsType[*failure.PanicError](err)
	failure := localJobFailure{retryAt: time.Now().Add(leaderTransferBackoff), mayRecurOnOtherReplicas: panicked || errors.Is(err, errMessagesRejected), failedAtStep: -1}
	if ts := j.driverOf(jobID).trainState(); ts != nil {
		failure.failedAtStep = ts.Step()
	}
	if panicked {
		j.log.Error("a job has panicked: please report it", zap.String("job", jobID), zap.Error(err), zap.String("text", caught.Stack))
		err = fmt.Errorf("%w. Please report this with the job file and the log of coordinator %s", err, j.cfg.ReplicaID)
	}
	j.stopDriver(jobID)
	j.jobLog.write(jobID, logs.Event("this replica cannot take part", zap.Error(err)),
		fmt.Sprintf("replica %s cannot take part: %v", j.cfg.ReplicaID, err))
	j.failuresByJob[jobID] = failure
	if !j.leadership.role.IsLeader {
		return
	}
	j.loop.goTask(func(ctx context.Context) {
		if len(j.members.otherVoters()) == 0 || failure.mayRecurOnOtherReplicas && j.failsOnAnotherVoter(ctx, jobID) {
			j.proposeJobFailed(ctx, jobID, err)
		} else {
			j.leadership.transferToAnyVoter()
		}
	})
}

// delayBeforePeerFailureCheck is how long a leader on which a job has panicked waits
// before it asks whether the job has failed on other voters too. If the voters
// reach the same panic only later, the leader transfers leadership, and the
// next leader fails the job.
const delayBeforePeerFailureCheck = 500 * time.Millisecond

// failsOnAnotherVoter waits for delayBeforePeerFailureCheck, and then reports whether
// the job has also panicked, or had its messages rejected, on at least one
// other Raft voter.
func (j *jobManager) failsOnAnotherVoter(ctx context.Context, jobID string) bool {
	if !sleep.For(ctx, delayBeforePeerFailureCheck) {
		return false
	}
	return slices.ContainsFunc(j.members.queryStatuses(ctx, j.members.otherVoters(), &api.HeldRequest{Job: jobID}), (*api.HeldResponse).GetPanicked)
}

// hasUnresolvedJobFailure reports whether the job has panicked or had its messages
// rejected on this replica, and has not advanced past the step of that failure
// since.
func (j *jobManager) hasUnresolvedJobFailure(jobID string) bool {
	failure, ts := j.failuresByJob[jobID], j.driverOf(jobID).trainState()
	return failure.mayRecurOnOtherReplicas && (ts == nil || ts.Step() <= failure.failedAtStep)
}

func (j *jobManager) proposeJobFailed(ctx context.Context, jobID string, reason error) {
	cause := api.Cause_CAUSE_UNSPECIFIED
	if platform.Full(reason) {
		cause = api.Cause_CAUSE_DISK_FULL
	}
	text := reason.Error()
	// A panic needs a corrected release, and `train` gives its own advice.
	if !errors.As(reason, new(*failure.PanicError)) && !j.cfg.SingleJobMode {
		text += fmt.Sprintf("; once that is fixed, `coordinator job resume %s` continues the job", jobID)
	}
	failed := &api.Entry{Body: &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: jobID, Reason: text, Cause: cause}}}
	if err := j.leadership.Propose(ctx, failed); err != nil {
		j.log.Error("failure not recorded", zap.String("job", jobID), zap.Error(err))
	}
}

// checkJobFitsMemory returns an error if this process has too little memory for
// the job's training state. The job's memory need is only an estimate, and the
// job may already have run here under a different estimate. So the check fails
// only if the need exceeds the limit by more than a quarter.
func (j *jobManager) checkJobFitsMemory(record *api.JobRecord) error {
	recipe, err := job.ParseRecipe(record.Submit.Recipe)
	if err != nil || j.cfg.CheckJobFitsMemory == nil || j.cfg.CheckJobFitsMemory(recipe, j.cfg.ReplicaID, memoryLimitPlusTolerance(j.cfg.MemoryLimitBytes)) == nil {
		// An invalid recipe also passes this check, because newJobDriver
		// reports the parse error.
		return nil
	}
	return j.cfg.CheckJobFitsMemory(recipe, j.cfg.ReplicaID, j.cfg.MemoryLimitBytes)
}

func memoryLimitPlusTolerance(memoryBytes int64) int64 {
	return min(memoryBytes, math.MaxInt64/2) / 4 * 5
}

// handleOutOfMemoryJob handles an active job that does not fit into this
// process's memory. A single-job replica stops with an error. A follower skips
// the job and checks again later. A leader transfers leadership if a quorum of
// voters has enough memory, and otherwise marks the job as failed in the Raft
// log.
func (j *jobManager) handleOutOfMemoryJob(record *api.JobRecord, reason error) {
	jobID := record.Submit.Job
	if j.cfg.SingleJobMode {
		j.failReplica(fmt.Errorf("job %s: %w", jobID, reason))
		return
	}
	if j.failuresByJob[jobID].outOfMemoryReason == "" {
		j.jobLog.write(jobID, logs.Event("this replica cannot take part", zap.Error(reason)),
			"replica "+j.cfg.ReplicaID+" cannot take part: "+reason.Error())
	}
	if !j.leadership.role.IsLeader {
		// A follower checks again at the next tick, because it may become the
		// leader at any time, and must then act on the job.
		j.failuresByJob[jobID] = localJobFailure{retryAt: time.Now().Add(wire.TickInterval), outOfMemoryReason: reason.Error()}
		return
	}
	j.failuresByJob[jobID] = localJobFailure{retryAt: time.Now().Add(leaderTransferBackoff), outOfMemoryReason: reason.Error()}
	j.loop.goTask(func(ctx context.Context) {
		recipe, err := job.ParseRecipe(record.Submit.Recipe)
		voters, votersWithMemory := j.members.otherVoters(), 0
		for i, resp := range j.members.queryStatuses(ctx, voters, &api.HeldRequest{}) {
			if err == nil && resp != nil && j.cfg.CheckJobFitsMemory(recipe, voters[i].ID, memoryLimitPlusTolerance(int64(resp.Memory))) == nil {
				votersWithMemory++
			}
		}
		if votersWithMemory > (len(voters)+1)/2 {
			j.leadership.transferToAnyVoter()
			return
		}
		j.proposeJobFailed(ctx, jobID, reason)
	})
}

// describeOutOfMemoryJob names an active job that this replica does not run for
// lack of memory, with the reason. It returns "" if all active jobs fit.
func (j *jobManager) describeOutOfMemoryJob() string {
	for _, jobID := range slices.Sorted(maps.Keys(j.failuresByJob)) {
		if why := j.failuresByJob[jobID].outOfMemoryReason; why != "" {
			return fmt.Sprintf("takes no part in the job %s: %s", jobID, why)
		}
	}
	return ""
}
