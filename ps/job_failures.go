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
	"convoy/internal/system/logs"
	"convoy/internal/system/panics"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/job"
	"convoy/ps/wire"
)

// jobFailure says why an active job could not be started here.
type jobFailure struct {
	retryAt                 time.Time
	outOfMemoryReason       string // why it does not fit into this process, or ""
	mayRecurOnOtherReplicas bool   // it has panicked or was refused here, as it may be on every replica
	failedAtStep            int    // the state that was here then, -1 for none
}

// handleJobFailure stops a job that this replica cannot run, and schedules a retry. Another replica
// then leads the job. If there is none, the job fails. So it does if it panics or is refused on
// two replicas.
func (j *jobManager) handleJobFailure(jobID string, err error) {
	caught, panicked := errors.AsType[*panics.Error](err)
	failure := jobFailure{retryAt: time.Now().Add(leaderTransferBackoff), mayRecurOnOtherReplicas: panicked || errors.Is(err, errMessagesRejected), failedAtStep: -1}
	if ts := j.driverOf(jobID).trainState(); ts != nil {
		failure.failedAtStep = ts.Step()
	}
	if panicked {
		j.log.Error("a job has panicked: please report it", zap.String("job", jobID), zap.Error(err), zap.String("text", caught.Stack))
		err = fmt.Errorf("%w. Please report this with the job file and the log of coordinator %s", err, j.cfg.ID)
	}
	j.stopDriver(jobID)
	j.jobLog.write(jobID, logs.Event("this replica cannot take part", zap.Error(err)),
		fmt.Sprintf("replica %s cannot take part: %v", j.cfg.ID, err))
	j.failuresByJob[jobID] = failure
	if !j.leadership.role.Leading {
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

// peerFailureWaitTime is how long other replicas may take to reach the same panic. If they take
// longer, the next leader fails the job.
const peerFailureWaitTime = 500 * time.Millisecond

// failsOnAnotherVoter reports whether a job has panicked or was refused on another voter too.
func (j *jobManager) failsOnAnotherVoter(ctx context.Context, jobID string) bool {
	if !sleep.For(ctx, peerFailureWaitTime) {
		return false
	}
	return slices.ContainsFunc(j.members.queryStatuses(ctx, j.members.otherVoters(), &api.HeldRequest{Job: jobID}), (*api.HeldResponse).GetPanicked)
}

// hasRecurringFailure reports whether a job has panicked or was refused here, and has not got past that point since.
func (j *jobManager) hasRecurringFailure(jobID string) bool {
	failure, ts := j.failuresByJob[jobID], j.driverOf(jobID).trainState()
	return failure.mayRecurOnOtherReplicas && (ts == nil || ts.Step() <= failure.failedAtStep)
}

func (j *jobManager) proposeJobFailed(ctx context.Context, jobID string, reason error) {
	cause := api.Cause_CAUSE_UNSPECIFIED
	if platform.Full(reason) {
		cause = api.Cause_CAUSE_DISK_FULL
	}
	failed := &api.Entry{Body: &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: jobID, Reason: reason.Error(), Cause: cause}}}
	if err := j.leadership.Propose(ctx, failed); err != nil {
		j.log.Error("failure not recorded", zap.String("job", jobID), zap.Error(err))
	}
}

// checkJobFitsMemory returns an error if this process has no memory for the job's state. The need is an
// estimate, and the job may have run here under another one. So fits only refuses a job
// that is far too large.
func (j *jobManager) checkJobFitsMemory(record *api.JobRecord) error {
	recipe, err := job.ParseRecipe(record.Submit.Recipe)
	if err != nil || j.cfg.Fits == nil || j.cfg.Fits(recipe, j.cfg.ID, memoryWithHeadroom(j.cfg.Memory)) == nil {
		return nil // newJobDriver says what is wrong with a recipe
	}
	return j.cfg.Fits(recipe, j.cfg.ID, j.cfg.Memory)
}

func memoryWithHeadroom(memoryBytes int64) int64 { return min(memoryBytes, math.MaxInt64/2) / 4 * 5 }

// handleOutOfMemoryJob handles a job that does not fit into this process. A replica for one job ends. A
// leader hands over if a majority has room for the job. Otherwise the job fails.
func (j *jobManager) handleOutOfMemoryJob(record *api.JobRecord, reason error) {
	jobID := record.Submit.Job
	if j.cfg.OneJob {
		j.failReplica(fmt.Errorf("job %s: %w", jobID, reason))
		return
	}
	if j.failuresByJob[jobID].outOfMemoryReason == "" {
		j.jobLog.write(jobID, logs.Event("this replica cannot take part", zap.Error(reason)),
			"replica "+j.cfg.ID+" cannot take part: "+reason.Error())
	}
	if !j.leadership.role.Leading {
		j.failuresByJob[jobID] = jobFailure{retryAt: time.Now().Add(wire.TickInterval), outOfMemoryReason: reason.Error()} // it may lead at any time
		return
	}
	j.failuresByJob[jobID] = jobFailure{retryAt: time.Now().Add(leaderTransferBackoff), outOfMemoryReason: reason.Error()}
	j.loop.goTask(func(ctx context.Context) {
		recipe, err := job.ParseRecipe(record.Submit.Recipe)
		voters, votersWithMemory := j.members.otherVoters(), 0
		for i, resp := range j.members.queryStatuses(ctx, voters, &api.HeldRequest{}) {
			if err == nil && resp != nil && j.cfg.Fits(recipe, voters[i].ID, memoryWithHeadroom(int64(resp.Memory))) == nil {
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

// describeOutOfMemoryJob says why this replica takes no part in an active job, "" if it does in all.
func (j *jobManager) describeOutOfMemoryJob() string {
	for _, jobID := range slices.Sorted(maps.Keys(j.failuresByJob)) {
		if why := j.failuresByJob[jobID].outOfMemoryReason; why != "" {
			return fmt.Sprintf("takes no part in the job %s: %s", jobID, why)
		}
	}
	return ""
}
