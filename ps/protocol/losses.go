package protocol

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// A leader cannot see why a worker vanished. But a job that kills workers kills each new one
// again, while crashes, partitions and power cuts hit those that are there, and then end. So a
// loss counts only if the worker began after the loss before it, and was busy with the job. It
// stops counting if the same process is heard again. After fatalLosses the job has lossGrace to
// take its step. Then it fails with the next loss, or if no worker is left.
const (
	fatalLosses = 3
	lossGrace   = 10 * time.Second
	lostAfter   = 2 * time.Second // of silence; a new process with its name proves it sooner
	busyFor     = time.Second     // a worker that waited for longer did not die of the job
	maxLosses   = 8               // the most losses that are remembered
)

// losses are the workers that vanished at one step, and those that are trying it.
type losses struct {
	attempts map[string]*attempt // by worker
	all      []*api.Loss
	lastAt   time.Duration // when the newest one was last heard; 0 if another leader saw it
	dueAt    time.Duration // the end of the grace; 0 before it begins
}

// attempt is one process's work on the step.
type attempt struct {
	hello              *api.Hello // the last one
	began, busy, heard time.Duration
	holds              bool // it has a state of the job
}

func (a *attempt) isBusy() bool { return a.hello.Problem == "" && a.heard-a.busy < busyFor }

func (l *losses) suspend() {
	clear(l.attempts)
	l.dueAt = 0
}

// recordedLosses continues the count of earlier leaders.
func (d *Dispatcher) recordedLosses(r *api.JobRecord, step int) losses {
	l := losses{attempts: map[string]*attempt{}}
	if r.Losses.GetStep() == uint64(step) && !d.cfg.rules.forgetLosses {
		l.all = slices.Clone(r.Losses.GetLosses())
	}
	return l
}

// recorded reports whether the log has these losses.
func (l *losses) recorded(r *api.JobRecord, step int) bool {
	if r.Losses.GetStep() != uint64(step) {
		return len(l.all) == 0
	}
	return slices.EqualFunc(l.all, r.Losses.GetLosses(), func(a, b *api.Loss) bool { return proto.Equal(a, b) })
}

// judgeLosses returns a verdict once the job is found to kill its workers.
func (d *Dispatcher) judgeLosses(r *api.JobRecord, m *Machine, w *watch) string {
	l := &w.losses
	fresh := d.countLosses(m, l)
	d.followAttempts(m, l)
	switch {
	case len(l.all) < fatalLosses:
		l.dueAt = 0
		return ""
	case d.cfg.rules.noGrace:
	case l.dueAt == 0:
		l.dueAt = d.out.Now + lossGrace
		return ""
	case d.out.Now < l.dueAt, d.anyAble(r) && (fresh == nil || l.outlived(fresh)):
		return ""
	}
	var names []string
	doing := "loading the job"
	for _, loss := range l.all {
		if !slices.Contains(names, loss.Worker) {
			names = append(names, loss.Worker)
		}
		if !loss.Loading {
			doing = "computing it"
		}
	}
	times := fmt.Sprint(len(l.all))
	if len(l.all) == maxLosses {
		times += " or more"
	}
	return fmt.Sprintf("at step %d, workers died %s times in a row while %s (%s): the job probably needs more memory than they have. "+
		"See their logs and the system's, then give them more memory or make the job smaller, and submit it again%s",
		w.step, times, doing, some(names), trainedSoFar(r, w.step))
}

// countLosses ends the attempts of workers that have vanished or have another job. It returns
// one that has just been lost, or nil.
func (d *Dispatcher) countLosses(m *Machine, l *losses) (fresh *attempt) {
	for id := range sorted(l.attempts) {
		a, w := l.attempts[id], d.workers[id]
		left := d.seats[id] != m
		if !left && w.Heartbeat.Incarnation == a.hello.Incarnation && !d.silent(id, lostAfter) {
			continue
		}
		delete(l.attempts, id)
		if left || !a.isBusy() {
			continue
		}
		fresh = a
		if l.lastAt == 0 || a.began > l.lastAt+heardWithin || d.cfg.rules.countEach {
			l.all = append(l.all[max(0, len(l.all)+1-maxLosses):], &api.Loss{Worker: id, Incarnation: a.hello.Incarnation, Loading: !a.holds})
			l.lastAt = a.heard
		}
	}
	l.all = slices.DeleteFunc(l.all, func(loss *api.Loss) bool {
		w := d.workers[loss.Worker]
		return w != nil && w.Heartbeat.Incarnation == loss.Incarnation && d.out.Now-w.HeartbeatAt <= heardWithin && !d.cfg.rules.keepLosses
	})
	return fresh
}

// followAttempts takes the newest hellos of a job's workers.
func (d *Dispatcher) followAttempts(m *Machine, l *losses) {
	for id, seat := range d.seats {
		w := d.workers[id]
		if seat != m || d.out.Now-w.HeartbeatAt > heardWithin {
			continue
		}
		a := l.attempts[id]
		if a == nil {
			a = &attempt{hello: w.Heartbeat, began: w.HeartbeatAt, busy: w.HeartbeatAt}
			l.attempts[id] = a
		}
		a.holds = w.Job == m.job.ID && w.Heartbeat.Ready
		if (!a.holds || !w.Heartbeat.Idle) && !w.standsBy() {
			if !a.isBusy() {
				a.began = w.HeartbeatAt
			}
			a.busy = w.HeartbeatAt
		}
		a.hello, a.heard = w.Heartbeat, w.HeartbeatAt
	}
}

// outlived reports whether a worker that began before a lost one is still busy. It may well
// finish the step.
func (l *losses) outlived(lost *attempt) bool {
	for _, a := range l.attempts {
		if a.isBusy() && a.began < lost.began && a.heard > lost.heard+heardWithin {
			return true
		}
	}
	return false
}
