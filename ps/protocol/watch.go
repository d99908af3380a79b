package protocol

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/lists"
)

const (
	// heardWithin is the age of a hello that shows how a worker is now: two of its periods.
	heardWithin = 150 * time.Millisecond
	// panicGrace is how long a job waits for another worker after all have panicked. Workers that
	// reconnect after an outage need as long. If another one has been seen or has computed for
	// the job, it waits for forgetAfter.
	panicGrace = 3 * time.Second
)

// watch is what a leader has seen go wrong at one step of a job. The next step begins with a new
// one, so a job that advances never fails for its workers.
type watch struct {
	step       int
	extracted  *api.Extraction // the furthest so far
	aloneSince time.Duration   // since when no other worker could try; 0 if one could
	losses     losses
	verdict    string // why the job fails, or ""
	proposedAt time.Duration
}

// suspend forgets what depends on time, while the job or its leader is not waiting for workers.
func (w *watch) suspend() {
	w.aloneSince = 0
	w.losses.suspend()
}

// judge fails the jobs that make all their workers panic, or keep killing them.
func (d *Dispatcher) judge(active []*api.JobRecord) {
	maps.DeleteFunc(d.watches, func(id string, _ *watch) bool { return d.cfg.Machine(id) == nil })
	for _, r := range active {
		m := d.cfg.Machine(r.Submit.Job)
		if d.role != roleLeader || m == nil || m.keeper == nil || d.cfg.rules.noVerdicts {
			continue
		}
		w := d.watches[m.job.ID]
		if w == nil || w.step != m.keeper.Step() {
			w = &watch{step: m.keeper.Step(), losses: d.recordedLosses(r, m.keeper.Step())}
			d.watches[m.job.ID] = w
		}
		if !m.awaitsWorkers() {
			w.suspend()
			continue
		}
		if x := m.Extraction(); further(x, w.extracted) { // the step may take hours, but it advances
			w.extracted, w.losses.all = x, nil
		}
		if w.verdict == "" {
			w.verdict = d.judgePanics(r, w)
		}
		if w.verdict == "" {
			w.verdict = d.judgeLosses(r, m, w)
		}
		d.publishWatch(r, w)
	}
}

// awaitsWorkers reports whether only the results of workers are missing for the next step.
func (m *Machine) awaitsWorkers() bool {
	return m.lead != nil && m.lead.adoption.done && m.record.Ending == nil && m.running() && !m.lead.resting() && m.lead.collecting()
}

// publishWatch proposes the verdict, or else the losses that the log lacks. A state that has to be
// computed again cannot be saved.
func (d *Dispatcher) publishWatch(r *api.JobRecord, w *watch) {
	e := &api.Entry{}
	switch id := r.Submit.Job; {
	case w.proposedAt > 0 && d.out.Now-w.proposedAt < proposeAgain:
		return
	case w.verdict != "":
		e.Body = &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: id, Reason: w.verdict, Save: uint64(w.step) >= r.Committed}}
	case !w.losses.recorded(r, w.step) && d.cfg.FSM.HasLogVersion(3):
		e.Body = &api.Entry_JobLosses{JobLosses: &api.JobLosses{Job: id, Step: uint64(w.step), Losses: slices.Clone(w.losses.all)}}
	default:
		return
	}
	w.proposedAt = d.out.Now
	d.out.Add(Propose{e})
}

// judgePanics returns a verdict once every worker that can work on the job has panicked at its
// step. A single worker may be faulty, so all others try first.
func (d *Dispatcher) judgePanics(r *api.JobRecord, w *watch) string {
	names := d.panicked(r.Submit.Job)
	if len(names) == 0 || d.anyAble(r) && !d.cfg.rules.firstPanic {
		w.aloneSince = 0
		return ""
	}
	if w.aloneSince == 0 {
		w.aloneSince = d.out.Now
	}
	if d.out.Now-w.aloneSince < d.panicGrace(r, names) && !d.cfg.rules.firstPanic {
		return ""
	}
	return fmt.Sprintf("step %d failed on every worker that can run the job (%s): %s. Please report this with the job file and the worker's log, "+
		"or test the machine if the job runs on another one%s", w.step, some(names), d.refusals[r.Submit.Job][names[0]].panic, trainedSoFar(r, w.step))
}

func (d *Dispatcher) panicGrace(r *api.JobRecord, panicked []string) time.Duration {
	others := slices.AppendSeq(d.suited(r), maps.Keys(r.WorkersUsed))
	if slices.ContainsFunc(others, func(id string) bool { return !slices.Contains(panicked, id) }) {
		return forgetAfter
	}
	return panicGrace
}

// suited returns the known workers that are fit and large enough for a job, in any order.
func (d *Dispatcher) suited(r *api.JobRecord) (ids []string) {
	j := demand(r, nil)
	for id := range d.workers {
		if w := d.supply(id); j.CanUse(&w) {
			ids = append(ids, id)
		}
	}
	return ids
}

// anyAble reports whether a worker is heard that may be able to compute a job's step.
func (d *Dispatcher) anyAble(r *api.JobRecord) bool {
	unable := d.unable(r)
	return slices.ContainsFunc(d.suited(r), func(id string) bool { return !d.silent(id, replaceAfter) && !slices.Contains(unable, id) })
}

// some lists the first few names.
func some(names []string) string { return lists.First(names, 4) }

// trainedSoFar ends a verdict on a job that has a state to download, or is about to save one.
func trainedSoFar(r *api.JobRecord, step int) string {
	if step == 0 || uint64(step) < r.Committed && r.Checkpoint == nil {
		return ""
	}
	return ". Its last checkpoint stays available"
}
