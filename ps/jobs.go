package ps

import (
	"context"
	"fmt"
	"math"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/bus"
	"convoy/job"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/wire"
)

// jobs runs the shell of the job that the cluster works on, if this replica can take part
// in it. The loop owns it.
type jobs struct {
	shellConfig
	control    *control.FSM
	leadership *leadership
	replays    func(applied uint64) bool // whether the log had later commands at the start

	shell   *jobShell // nil without an active job
	applied uint64    // the last entry that the control FSM has applied
	retryAt time.Time // a job that could not be started is not tried before
	noRoom  struct{ job, why string }
}

// follow starts the active job's shell, tells it what the log has of the job, or stops it.
// A replica that was restarted first applies its whole log. Until then the jobs are as they
// once were, and files that they name may have been removed.
func (j *jobs) follow() {
	if j.replays(j.applied) {
		return
	}
	record := firstActive(j.control)
	if j.shell != nil && (record == nil || j.shell.id() != record.Submit.Job) {
		j.set(nil)
	}
	switch {
	case record == nil || time.Now().Before(j.retryAt):
	case j.shell == nil:
		j.start(record)
	default:
		j.shell.step(protocol.Recorded{Job: record})
	}
}

func (j *jobs) start(record *api.JobRecord) {
	if err := j.fits(record); err != nil {
		j.tooLarge(record, err)
		return
	}
	s, err := newJobShell(j.shellConfig, record, j.unable)
	if err != nil {
		j.unable(record.Submit.Job, err)
		return
	}
	j.set(s)
}

// set replaces the shell; nil only stops the one that runs.
func (j *jobs) set(s *jobShell) {
	if j.shell != nil {
		j.shell.close()
	}
	j.shell = s
	j.news.note()
	if s != nil {
		s.lead(j.leadership.role)
	}
}

// find returns the shell of a job, nil if it does not run here.
func (j *jobs) find(id string) *jobShell {
	if j.shell == nil || j.shell.id() != id {
		return nil
	}
	return j.shell
}

// running returns the id of the job that runs here, "" for none.
func (j *jobs) running() string {
	if j.shell == nil {
		return ""
	}
	return j.shell.id()
}

// lead tells the jobs who leads.
func (j *jobs) lead() {
	if j.shell != nil {
		j.shell.lead(j.leadership.role)
	}
}

// membersChanged tells the jobs by whom they count.
func (j *jobs) membersChanged() {
	if j.shell != nil {
		voters, joining := j.members.byVote()
		j.shell.step(protocol.Membership{Voters: voters, Joining: joining})
	}
}

// receive hands a message to the jobs, which refuse what is not for them. It returns false
// if none runs.
func (j *jobs) receive(m bus.Message) bool {
	if j.shell == nil {
		return false
	}
	j.shell.step(protocol.Received{Message: m})
	return true
}

func (j *jobs) tick() {
	if j.shell != nil {
		j.shell.step(protocol.Tick{Received: j.messenger.mesh.Stats().ReceivedBytes})
	}
}

// progress returns how far the job is that runs here.
func (j *jobs) progress() *progress {
	if j.shell == nil {
		return &progress{}
	}
	return j.shell.progress()
}

// lacks says which state this replica must still get before it may vote, "" for none.
func (j *jobs) lacks() string {
	if j.shell == nil || j.shell.keeper() != nil {
		return ""
	}
	return "a state of job " + j.shell.id()
}

// promote gives joining replicas a vote once they are as far as this leader.
func (j *jobs) promote(m *membership) {
	switch {
	case j.shell == nil:
		m.promote("", 0)
	case j.shell.keeper() != nil:
		m.promote(j.shell.id(), j.shell.held())
	}
}

// assigned returns the micro-batches [low, high) of a worker, and how long its results have
// waited for those of others.
func (j *jobs) assigned(worker string) (low, high int, waited time.Duration) {
	if j.shell == nil {
		return 0, 0, 0
	}
	return j.shell.machine.Assigned(worker)
}

// handedOver says who has the micro-batches of a lost worker.
func (j *jobs) handedOver(worker string) string {
	if j.shell == nil {
		return "it had no share of a job"
	}
	return j.shell.machine.ReassignedTo(worker)
}

// logLost writes a worker's loss into the job's log, or without a job into the process's.
func (j *jobs) logLost(text string) {
	if j.shell == nil {
		j.log.Warn(text)
		return
	}
	j.journal.write(j.shell.id(), text)
}

// unable stops a job that this replica cannot run, and schedules a retry. Another replica
// then leads the job. If there is none, the job fails.
func (j *jobs) unable(id string, err error) {
	if j.find(id) != nil {
		j.set(nil)
	}
	j.journal.write(id, fmt.Sprintf("replica %s cannot take part: %v", j.cfg.ID, err))
	j.retryAt = time.Now().Add(handOverPause)
	switch {
	case !j.leadership.role.Leading:
	case len(j.members.otherVoters()) > 0:
		j.loop.task(func(context.Context) { j.leadership.handOver() })
	default:
		j.loop.task(func(ctx context.Context) { j.recordFailure(ctx, id, err) })
	}
}

func (j *jobs) recordFailure(ctx context.Context, id string, reason error) {
	failed := &api.Entry{Body: &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: id, Reason: reason.Error()}}}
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
// leader hands over if a majority has room for the job. Otherwise the job fails, and the
// next one gets its turn.
func (j *jobs) tooLarge(record *api.JobRecord, reason error) {
	id := record.Submit.Job
	if j.cfg.OneJob {
		j.failed(fmt.Errorf("job %s: %w", id, reason))
		return
	}
	if j.noRoom.job != id {
		j.noRoom.job, j.noRoom.why = id, "takes no part in the job: "+reason.Error()
		j.journal.write(id, "replica "+j.cfg.ID+" cannot take part: "+reason.Error())
	}
	if !j.leadership.role.Leading {
		j.retryAt = time.Now().Add(wire.TickEvery) // it may lead at any time
		return
	}
	j.retryAt = time.Now().Add(handOverPause)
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

// problem says why this replica takes no part in the active job, "" if it does.
func (j *jobs) problem() string {
	if active := firstActive(j.control); active != nil && active.Submit.Job == j.noRoom.job {
		return j.noRoom.why
	}
	return ""
}

// turning is the line of a job's log about the end of its work, for good or for a while. It
// is "" if the job goes on, or r is nil.
func turning(r *api.JobRecord) string {
	switch r.GetPhase() {
	case api.Phase_PHASE_FINISHED:
		return fmt.Sprintf("finished after %d steps: state %x", r.Committed, r.LastDigest)
	case api.Phase_PHASE_SUSPECT:
		return fmt.Sprintf("ended after %d committed steps: %s", r.Committed, r.Reason)
	case api.Phase_PHASE_FAILED:
		return fmt.Sprintf("failed after %d committed steps: %s", r.Committed, r.Reason)
	case api.Phase_PHASE_CANCELLED:
		return fmt.Sprintf("cancelled after %d committed steps", r.Committed)
	case api.Phase_PHASE_PAUSED:
		return fmt.Sprintf("paused after %d committed steps", r.Committed)
	case api.Phase_PHASE_QUEUED:
		if r.Turn > 0 {
			return "resumed: it goes on when its turn comes"
		}
	}
	return ""
}

func firstActive(c *control.FSM) *api.JobRecord {
	if active := c.Active(); len(active) > 0 {
		return active[0]
	}
	return nil
}
