package distributed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/formats/rundir/folderlock"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
)

// errReplaced ends an owner that the others have taken for dead.
var errReplaced = errors.New("another task has claimed the run's folder")

// lockLimit is how long a file server may keep the lock of a dead node. The lease of NFSv4 lasts 90 s
// by default.
const lockLimit = 3 * time.Minute

// owner is a task while it has the run's folder.
type owner struct {
	*process
	hosts  []string // this node's addresses
	guests *guests

	writing sync.Mutex // guards claim, and its file
	claim   claim
}

// own trains the run under the claim that follows before, and tells the guests the result.
func (p *process) own(ctx context.Context, before *meeting) (err error) {
	o := &owner{process: p, claim: claim{Number: before.Number + 1, Owner: p.Task}}
	p.guest.stopWorkers() // package train runs its own
	p.forgetExit()
	if before.ours && before.End == nil {
		o.claim.Cluster = before.Cluster
	}
	if before.ours && before.Owner.Number != p.Task.Number && (before.End == nil || before.End.Interrupted()) {
		p.Say(fmt.Sprintf("%v has ended, and %v takes over", before.Owner, p.Task))
	} else {
		p.Say(text.NumberOf(p.Task.Tasks, "task") + text.If(p.Task.Nodes > 0, " on "+text.NumberOf(p.Task.Nodes, "node")))
	}
	owning, lose := context.WithCancelCause(context.WithoutCancel(ctx))
	var background sync.WaitGroup
	if err = o.receive(owning, &background); err == nil {
		background.Go(func() { o.beat(ctx, owning, lose) })
		if err = o.awaitLock(ctx, before.Number > 0 && before.End == nil); err == nil {
			err = o.lead(ctx, owning)
		}
		if !before.ours {
			o.awaitLatecomers(ctx, err)
		}
	}
	if errors.Is(context.Cause(owning), errReplaced) {
		err = errReplaced
	} else {
		end := launcher.OutcomeOf(err)
		o.recordExit(end, os.O_TRUNC)
		_ = o.update(func(c *claim) { c.End, c.Cluster = end, cluster{} }) // the guests hear it too
		o.guests.end(end)
	}
	lose(nil)
	background.Wait()
	return err
}

// awaitLatecomers lets tasks that are still starting hear the outcome over a link. In the claim they
// could take it for that of an earlier command.
func (o *owner) awaitLatecomers(ctx context.Context, result error) {
	var limit time.Duration
	switch {
	case o.Task.NameRepeats:
		limit = absentAfter
	case o.Task.Together && result != nil:
		limit = signalSpread
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	o.guests.await(ctx, func() bool { return o.guests.complete })
}

// receive lets the guests connect, until ctx ends.
func (o *owner) receive(ctx context.Context, background *sync.WaitGroup) (err error) {
	o.guests = newGuests(ctx, o.Task, o.claim.Cluster, o.Say)
	if _, o.ring, err = runs.ProvideKeys(o.Dir); err != nil {
		return err
	}
	_ = o.ring.Refresh() // it renews an old key; the coordinator says if that is not valid
	l, err := o.listen(ctx)
	if err != nil {
		return err
	}
	o.hosts = ownHosts()
	if !net.ParseIP(hostOf(l.Addr())).IsUnspecified() {
		o.hosts = []string{hostOf(l.Addr())}
	}
	background.Go(func() { o.guests.serve(ctx, l, o.ring) })
	return o.update(func(c *claim) {
		for _, host := range o.hosts {
			c.Addresses = append(c.Addresses, atHost(host, l.Addr().String()))
		}
	})
}

// listen opens a free port.
func (o *owner) listen(ctx context.Context) (net.Listener, error) {
	l, err := (&net.ListenConfig{KeepAliveConfig: keepAlive}).Listen(ctx, "tcp", net.JoinHostPort(o.Host, "0"))
	if err != nil {
		return nil, failure.Usagef("--distributed: %w: give --listen an address of this node, or leave it out", err)
	}
	return l, nil
}

// update changes the claim, and writes it with the next beat.
func (o *owner) update(change func(*claim)) error {
	o.writing.Lock()
	defer o.writing.Unlock()
	change(&o.claim)
	o.claim.Beat++
	return o.claims.write(o.claim)
}

// beat shows that the owner lives, until owning ends. signalled is the context of the task.
func (o *owner) beat(signalled, owning context.Context, lose context.CancelCauseFunc) {
	for stopping, ticks := signalled.Done(), time.Tick(beatEvery); ; {
		select {
		case <-owning.Done():
			return
		case <-ticks:
		case <-stopping:
			stopping = nil
			o.guests.keepAll()
		}
		if o.claims.replaced(o.claim.Number) {
			lose(errReplaced)
			return
		}
		_ = o.update(func(c *claim) { c.Stopping = stopping == nil }) // on a full disk its port shows that it lives
	}
}

// awaitLock returns once no other process has locked the run's folder. If the last owner has died,
// the file server may not know that yet.
func (o *owner) awaitLock(ctx context.Context, died bool) error {
	for begun, told := time.Now(), false; ; {
		unlock, err := folderlock.Take(o.Dir)
		switch waited := time.Since(begun); {
		case err == nil:
			return unlock()
		case !died || !errors.Is(err, platform.ErrLocked):
			return failure.Usage(err)
		case waited > lockLimit:
			return fmt.Errorf("%s is still locked after %v, although its last task does not answer: if that task's node is down, copy the folder and give the copy to --out",
				platform.Quote(o.Dir), lockLimit)
		case waited > goneAfter && !told:
			told = true
			o.Say("waiting until the file server releases the last task's lock of the folder")
		}
		if !sleep.For(ctx, beatEvery/4) {
			return ctx.Err()
		}
	}
}
