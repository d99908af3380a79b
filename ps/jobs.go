package ps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/internal/system/panics"
	"convoy/ps/control"
	"convoy/ps/protocol"
)

// jobs runs a shell for each active job in which this replica can take part, and the
// dispatcher that gives them workers. The loop owns it.
type jobs struct {
	shellConfig
	control    *control.FSM
	leadership *leadership
	replays    func(applied uint64) bool // whether the log had later commands at the start

	dispatcher    *protocol.Dispatcher
	shells        map[string]*jobShell
	startFailures map[string]startFailure // by job, for active jobs that could not be started here
	applied       uint64                  // the last entry that the control FSM has applied
	survey        survey
}

func newJobs(cfg shellConfig, fsm *control.FSM, l *leadership, replays func(uint64) bool) *jobs {
	j := &jobs{shellConfig: cfg, control: fsm, leadership: l, replays: replays, shells: map[string]*jobShell{}, startFailures: map[string]startFailure{}}
	j.dispatcher = protocol.NewDispatcher(protocol.DispatcherConfig{
		Cluster: j.cfg.Cluster, Self: j.cfg.ID, Quarantined: j.fleet.quarantined, LastPlanVersion: &j.fleet.plans, Profiles: &j.fleet.profiles,
		FSM: fsm, Machine: j.machine,
	})
	j.setRoom(nil)
	return j
}

// follow starts the shells of active jobs, tells them what the log has, and stops the others.
// A replica that was restarted first applies its whole log. Until then the jobs are as they
// once were, and files that they name may have been removed.
func (j *jobs) follow() {
	if j.replays(j.applied) {
		return
	}
	changed := false
	for id := range j.shells {
		if !j.control.Job(id).GetActive() {
			j.stop(id)
			changed = true
		}
	}
	maps.DeleteFunc(j.startFailures, func(id string, _ startFailure) bool { return !j.control.Job(id).GetActive() })
	for _, record := range j.control.Active() {
		switch s := j.shells[record.Submit.Job]; {
		case s == nil && time.Now().After(j.startFailures[record.Submit.Job].retryAt):
			if err := panics.Catch(func() { j.start(record) }); err != nil {
				j.unable(record.Submit.Job, err)
			}
			changed = true
		case s != nil && s.record != record:
			s.step(protocol.JobRecordChanged{Job: record})
		}
	}
	if changed {
		j.dispatch(protocol.JobsChanged{})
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
	j.shells[s.id()] = s
	s.lead(j.leadership.role)
}

func (j *jobs) stop(id string) {
	if s := j.shells[id]; s != nil {
		s.close()
		delete(j.shells, id)
		j.notifier.note()
	}
}

func (j *jobs) stopAll() {
	for id := range j.shells {
		j.stop(id)
	}
}

// find returns the shell of a job, nil if it does not run here.
func (j *jobs) find(id string) *jobShell { return j.shells[id] }

func (j *jobs) machine(id string) *protocol.Machine {
	if s := j.shells[id]; s != nil {
		return s.machine
	}
	return nil
}

// dispatch gives the dispatcher an event and carries out its actions.
func (j *jobs) dispatch(ev protocol.Event) {
	for _, a := range j.dispatcher.Step(j.clock(), ev) {
		switch a := a.(type) {
		case protocol.DeliverToJob:
			if s := j.shells[a.Job]; s != nil {
				s.step(a.Event)
			}
		case protocol.Send:
			j.publish(a.Subject, a.Message)
		case protocol.Propose:
			j.loop.task(func(ctx context.Context) {
				if j.propose(ctx, a.Entry) == nil { // else the dispatcher repeats it
					_ = j.leadership.Fresh(ctx) // followers learn of a commit with the next entry
				}
			})
		default:
			panic(fmt.Sprintf("ps: unknown action %T", a))
		}
	}
}

// lead tells the jobs who leads.
func (j *jobs) lead() {
	for _, s := range j.shells {
		s.lead(j.leadership.role)
	}
	j.dispatch(roleEvent(j.leadership.role))
}

// membersChanged tells the jobs which replicas count towards the quorum.
func (j *jobs) membersChanged() {
	voters, joining := j.members.byVote()
	for _, s := range j.shells {
		s.step(protocol.MembersChanged{Voters: voters, Joining: joining})
	}
}

// receive hands a message to its job, or returns why it is rejected.
func (j *jobs) receive(m bus.Message) error {
	if h := m.GetHello(); h != nil {
		err := j.fleet.hello(m, h)
		if err == nil {
			j.dispatch(protocol.Received{Message: m})
		}
		return err
	}
	if m.GetPartial() != nil || m.GetGauge() != nil {
		j.fleet.heard(m.From)
	}
	s := j.shells[m.Job]
	if s == nil {
		return bus.WrongJob
	}
	s.step(protocol.Received{Message: m})
	return nil
}

func (j *jobs) tick() {
	for id, s := range j.shells {
		s.step(protocol.Tick{Received: j.messenger.received(id)})
	}
	j.endRefused()
	j.follow()
	if !j.cfg.Transport.Connected() {
		j.dispatch(protocol.BusDisconnected{})
	}
	j.dispatch(protocol.Tick{})
	j.surveyMembers()
}

// held returns the states that are here, by job.
func (j *jobs) held() map[string]uint64 {
	steps := map[string]uint64{}
	for id, s := range j.shells {
		if k := s.keeper(); k != nil {
			steps[id] = uint64(k.Step())
		}
	}
	return steps
}

// lacks says which state this replica must still get before it may vote, "" for none.
func (j *jobs) lacks() string {
	for _, id := range slices.Sorted(maps.Keys(j.shells)) {
		if j.shells[id].keeper() == nil {
			return "a state of job " + id
		}
	}
	return ""
}

// assigned returns the ranges of micro-batches of a worker, and how long its results have
// waited for those of others.
func (j *jobs) assigned(worker string) (ranges []tree.Node, waited time.Duration) {
	if m := j.machine(j.dispatcher.JobOf(worker)); m != nil {
		return m.Assigned(worker)
	}
	return nil, 0
}

// handedOver says who has the micro-batches of a lost worker.
func (j *jobs) handedOver(worker string) string {
	if m := j.machine(j.dispatcher.JobOf(worker)); m != nil {
		return m.ReassignedTo(worker)
	}
	return "it had no share of a job"
}

// logLost writes a worker's loss into its job's log, or without a job into the process's.
func (j *jobs) logLost(worker, text string) {
	line := logs.Event("worker lost", zap.String("worker", worker))
	if id := j.dispatcher.JobOf(worker); id != "" {
		j.journal.write(id, line, text)
	} else {
		line.Write(j.log, zap.WarnLevel, zap.String("text", text))
	}
}

// turning is the line of a job's log about the end of its work, for good or for a while. It
// is "" if the job continues, or r is nil.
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
		if r.Trained {
			return fmt.Sprintf("waiting for its folds after %d committed steps", r.Committed)
		}
		if control.WaitsAtRung(r) {
			return fmt.Sprintf("waiting for its sweep after %d committed steps", r.Committed)
		}
		if r.RestStep > 0 {
			return fmt.Sprintf("back in the queue after %d committed steps", r.Committed)
		}
		if r.Turn > 0 && !r.Active {
			return "resumed: it continues when its turn comes"
		}
	}
	return ""
}
