package distributed

import (
	"context"
	"fmt"
	"os"
	"time"

	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
)

const (
	beatEvery = time.Second
	// An owner counts as dead if its claim has not changed for goneAfter while its port is closed, or for
	// silentAfter while it does not answer.
	goneAfter, silentAfter = 3 * beatEvery, 20 * beatEvery
	// unreachedBeats is how many beats a task sees before it gives up connecting to their owner.
	unreachedBeats = 10
	// signalSpread is how much later than another task this one may get the same signal.
	signalSpread = 2 * time.Second
	// firstClaimLimit is how long the other tasks wait for task 0 before they say so.
	firstClaimLimit = 2 * time.Minute
)

// meeting is what a task has found: a link to a claim's owner, a claim that has its End, or the claim
// that this task has replaced.
type meeting struct {
	claim
	owns bool
	ours bool // the replaced claim was of this allocation
	link *link
}

// watch remembers how long a claim has been as it is.
type watch struct {
	last      claim
	unchanged time.Duration
	beats     int // how often it has changed under the same owner
	at        time.Time
}

// see counts at most the time of one look, because an engine may suspend all tasks for hours.
func (w *watch) see(c claim) {
	switch {
	case c.Number != w.last.Number || w.at.IsZero():
		w.unchanged, w.beats = 0, 0
	case c.Beat != w.last.Beat:
		w.unchanged, w.beats = 0, w.beats+1
	default:
		w.unchanged += min(time.Since(w.at), 2*dialLimit)
	}
	w.last, w.at = c, time.Now()
}

// meet waits until this task has a part in the run.
func (p *process) meet(ctx context.Context) (*meeting, error) {
	// All tasks together look at the folder at most about 500 times a second.
	pause := min(max(50*time.Millisecond, time.Duration(p.Task.Tasks)*2*time.Millisecond), beatEvery)
	for w, begun, told := (watch{}), time.Now(), false; ; {
		signalled := ctx.Err() != nil // perhaps because another task has failed, so it looks once more
		c, err := p.claims.latest()
		if err != nil {
			return nil, fmt.Errorf("look for the run's other tasks: %w", err)
		}
		w.see(c)
		if m, err := p.look(ctx, &w); m != nil || err != nil {
			return m, err
		}
		if !p.met && p.Task.Number > 0 && !told && time.Since(begun) > firstClaimLimit {
			late := fmt.Errorf("waited %v for task 0 to write into %s: give --out a folder that all nodes share, or see why task 0 has not started",
				firstClaimLimit, platform.Quote(p.Dir))
			if p.Task.Together {
				return nil, late
			}
			p.Say(fmt.Sprintf("%v has %v", p.Task, late))
			told = true
		}
		if signalled {
			err := failure.Interruptedf("interrupted while the tasks were meeting: repeat the command to continue")
			if p.met && c.End == nil { // the owner may have died
				p.recordExit(launcher.OutcomeOf(err), os.O_EXCL)
			}
			return nil, err
		}
		sleep.For(ctx, pause)
	}
}

// look decides what to do about the latest claim. It returns nil to wait.
func (p *process) look(ctx context.Context, w *watch) (*meeting, error) {
	c := w.last
	same := c.Owner.Allocation == p.Task.Allocation
	ours := same && (p.met || !p.Task.NameRepeats)
	if c.End != nil && ours && !c.End.Interrupted() && (p.met || p.Task.Number > 0) { // a new task 0 prints the result again
		// The error may be that of an earlier command in this allocation. Then task 0 claims the folder soon.
		if !p.met && c.End.Message != "" && w.unchanged < signalSpread {
			return nil, nil
		}
		return &meeting{claim: c}, nil
	}
	p.met = p.met || ours
	if c.Number == 0 || c.End != nil {
		return p.tryClaim(ctx, w, 0)
	}
	l, refused := p.reach(context.WithoutCancel(ctx), c)
	twin := c.Owner.Number == p.Task.Number
	if l != nil && same && !twin {
		p.met = true
		return &meeting{claim: c, link: l}, nil
	}
	if l != nil {
		l.close()
	}
	foreign := !same || twin && p.Task.Together // only other launchers replace a task
	switch lives := l != nil || w.beats > 0 && w.unchanged == 0; {
	case lives && foreign && !c.Stopping && c.Beat > 0:
		return nil, p.occupied(c.Owner)
	case lives && l == nil && !c.Stopping && w.beats > unreachedBeats:
		return nil, fmt.Errorf("cannot reach %v at %v: the nodes must be able to connect to each other's TCP ports", c.Owner, c.Addresses)
	case lives:
		return nil, nil
	case refused:
		return p.tryClaim(ctx, w, goneAfter)
	}
	return p.tryClaim(ctx, w, silentAfter)
}

func (p *process) occupied(by launcher.Task) error {
	remedy := "wait until that has ended, or give --out another folder"
	if p.Task.Tasks == 1 && by.Tasks == 1 { // perhaps of a launcher whose variables are unknown
		remedy += "; to train with both processes, " + launcher.DescribeTasks
	}
	return failure.Usagef("%s is being trained by %v (%s): %s", platform.Quote(p.Dir), by, by.Allocation, remedy)
}

func (p *process) reach(ctx context.Context, c claim) (l *link, refused bool) {
	if len(c.Addresses) == 0 || p.key() == nil {
		return nil, false
	}
	return dial(ctx, p.ring, c.Addresses)
}

// tryClaim claims the folder once its claim has not changed for a time. Task 0 is the first owner of
// an allocation, so that tasks which do not share the folder cannot each train by themselves.
func (p *process) tryClaim(ctx context.Context, w *watch, after time.Duration) (*meeting, error) {
	if p.Task.Number > 0 {
		// The low numbers come first, so that the tasks seldom race.
		after = max(after, signalSpread) + time.Duration(min(p.Task.Number, 10))*100*time.Millisecond
	}
	if !p.met && p.Task.Number > 0 || w.unchanged < after || ctx.Err() != nil {
		return nil, nil
	}
	won, err := p.claims.take(w.last.Number + 1)
	if err != nil {
		return nil, failure.Usagef("folder for the run: %w: name one with --out that all nodes can write", err)
	} else if !won {
		return nil, nil
	}
	ours := p.met && w.last.Owner.Allocation == p.Task.Allocation
	p.met = true
	return &meeting{claim: w.last, owns: true, ours: ours}, nil
}
