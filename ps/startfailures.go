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

// startFailure says why an active job could not be started here.
type startFailure struct {
	retryAt time.Time
	noRoom  string // why it does not fit into this process, or ""
	recurs  bool   // it has panicked or was refused here, as it may be on every replica
	held    int    // the state that was here then, -1 for none
}

// unable stops a job that this replica cannot run, and schedules a retry. Another replica
// then leads the job. If there is none, the job fails. So it does if it panics or is refused on
// two replicas.
func (j *jobs) unable(id string, err error) {
	caught, panicked := errors.AsType[*panics.Error](err)
	failure := startFailure{retryAt: time.Now().Add(handOverPause), recurs: panicked || errors.Is(err, errRefused), held: -1}
	if k := j.find(id).keeper(); k != nil {
		failure.held = k.Step()
	}
	if panicked {
		j.log.Error("a job has panicked: please report it", zap.String("job", id), zap.Error(err), zap.String("text", caught.Stack))
		err = fmt.Errorf("%w. Please report this with the job file and the log of coordinator %s", err, j.cfg.ID)
	}
	j.stop(id)
	j.journal.write(id, logs.Event("this replica cannot take part", zap.Error(err)),
		fmt.Sprintf("replica %s cannot take part: %v", j.cfg.ID, err))
	j.startFailures[id] = failure
	if !j.leadership.role.Leading {
		return
	}
	j.loop.task(func(ctx context.Context) {
		if len(j.members.otherVoters()) == 0 || failure.recurs && j.panicsElsewhere(ctx, id) {
			j.recordFailure(ctx, id, err)
		} else {
			j.leadership.handOver()
		}
	})
}

// samePanicWithin is how long other replicas may take to reach the same panic. If they take
// longer, the next leader fails the job.
const samePanicWithin = 500 * time.Millisecond

// panicsElsewhere reports whether a job has panicked or was refused on another voter too.
func (j *jobs) panicsElsewhere(ctx context.Context, id string) bool {
	if !sleep.For(ctx, samePanicWithin) {
		return false
	}
	return slices.ContainsFunc(j.members.askAll(ctx, j.members.otherVoters(), &api.HeldRequest{Job: id}), (*api.HeldResponse).GetPanicked)
}

// panicked reports whether a job has panicked or was refused here, and has not got past that point since.
func (j *jobs) panicked(id string) bool {
	failure, k := j.startFailures[id], j.find(id).keeper()
	return failure.recurs && (k == nil || k.Step() <= failure.held)
}

func (j *jobs) recordFailure(ctx context.Context, id string, reason error) {
	cause := api.Cause_CAUSE_UNSPECIFIED
	if platform.Full(reason) {
		cause = api.Cause_CAUSE_DISK_FULL
	}
	failed := &api.Entry{Body: &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: id, Reason: reason.Error(), Cause: cause}}}
	if err := j.leadership.Propose(ctx, failed); err != nil {
		j.log.Error("failure not recorded", zap.String("job", id), zap.Error(err))
	}
}

// fits returns an error if this process has no memory for the job's state. The need is an
// estimate, and the job may have run here under another one. So fits only refuses a job
// that is far too large.
func (j *jobs) fits(record *api.JobRecord) error {
	recipe, err := job.ParseRecipe(record.Submit.Recipe)
	if err != nil || j.cfg.Fits == nil || j.cfg.Fits(recipe, j.cfg.ID, generous(j.cfg.Memory)) == nil {
		return nil // newJobShell says what is wrong with a recipe
	}
	return j.cfg.Fits(recipe, j.cfg.ID, j.cfg.Memory)
}

func generous(memory int64) int64 { return min(memory, math.MaxInt64/2) / 4 * 5 }

// tooLarge handles a job that does not fit into this process. A replica for one job ends. A
// leader hands over if a majority has room for the job. Otherwise the job fails.
func (j *jobs) tooLarge(record *api.JobRecord, reason error) {
	id := record.Submit.Job
	if j.cfg.OneJob {
		j.failed(fmt.Errorf("job %s: %w", id, reason))
		return
	}
	if j.startFailures[id].noRoom == "" {
		j.journal.write(id, logs.Event("this replica cannot take part", zap.Error(reason)),
			"replica "+j.cfg.ID+" cannot take part: "+reason.Error())
	}
	if !j.leadership.role.Leading {
		j.startFailures[id] = startFailure{retryAt: time.Now().Add(wire.TickInterval), noRoom: reason.Error()} // it may lead at any time
		return
	}
	j.startFailures[id] = startFailure{retryAt: time.Now().Add(handOverPause), noRoom: reason.Error()}
	j.loop.task(func(ctx context.Context) {
		recipe, err := job.ParseRecipe(record.Submit.Recipe)
		voters, room := j.members.otherVoters(), 0
		for i, answer := range j.members.askAll(ctx, voters, &api.HeldRequest{}) {
			if err == nil && answer != nil && j.cfg.Fits(recipe, voters[i].ID, generous(int64(answer.Memory))) == nil {
				room++
			}
		}
		if room > (len(voters)+1)/2 {
			j.leadership.handOver()
			return
		}
		j.recordFailure(ctx, id, reason)
	})
}

// problem says why this replica takes no part in an active job, "" if it does in all.
func (j *jobs) problem() string {
	for _, id := range slices.Sorted(maps.Keys(j.startFailures)) {
		if why := j.startFailures[id].noRoom; why != "" {
			return fmt.Sprintf("takes no part in the job %s: %s", id, why)
		}
	}
	return ""
}
