package distributed

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"reflect"
	"slices"
	"sync"
	"time"

	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/system/lobby"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

// guests are the owner's links to the other tasks.
type guests struct {
	self launcher.Task
	say  func(string)

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced at each change
	visits   []*visit      // by the number of their task
	common   notice
	route    string // this node's address at which a task of another node has arrived first
	keeping  bool   // the owner is stopping, so no guest is dismissed
	complete bool   // all tasks have been there
	ctx      context.Context
}

// visit is the link of one guest.
type visit struct {
	report
	replica   string    // the name of the replica that it is to run
	leaving   time.Time // since when
	dismissed bool
}

func newGuests(ctx context.Context, self launcher.Task, c cluster, say func(string)) *guests {
	return &guests{ctx: ctx, self: self, say: say, changed: make(chan struct{}), common: notice{Cluster: c}, complete: self.Tasks == 1}
}

// change calls do with the lock, and then lets each link send its notice if that has changed.
func (g *guests) change(do func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	do()
	close(g.changed)
	g.changed = make(chan struct{})
}

// await calls is with the lock after each change, until it returns true or ctx ends.
func (g *guests) await(ctx context.Context, is func() bool) bool {
	for {
		g.mu.Lock()
		now, changed := is(), g.changed
		g.mu.Unlock()
		if now {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// serve accepts links until ctx ends, and returns when all are closed.
func (g *guests) serve(ctx context.Context, l net.Listener, ring *keys.Ring) {
	var links sync.WaitGroup
	defer links.Wait()
	context.AfterFunc(ctx, func() { _ = l.Close() }) // Accept returns
	links.Go(func() { g.missAbsent(ctx) })
	for ctx.Err() == nil {
		raw, err := l.Accept()
		if err != nil { // such as too many open files
			sleep.For(ctx, beatEvery/10)
			continue
		}
		lobby.Enter(raw)
		links.Go(func() {
			if l, err := openLink(ctx, ring, tls.Server(raw, ring.Config(keys.Coordinator))); err == nil {
				g.attend(ctx, l)
			}
		})
	}
}

// attend reads a guest's reports and sends its notices, until the link or ctx ends.
func (g *guests) attend(ctx context.Context, l *link) {
	ctx, cancel := context.WithCancel(ctx)
	var sending sync.WaitGroup
	defer sending.Wait()
	defer cancel()
	context.AfterFunc(ctx, l.close)
	v := &visit{}
	if l.in.Decode(&v.report) != nil || v.Task.Allocation != g.self.Allocation { // it only asks whether the owner lives
		return
	}
	g.arrive(v, hostOf(l.LocalAddr()))
	defer g.depart(v)
	sending.Go(func() {
		defer cancel()
		g.inform(ctx, l, v)
	})
	for r := v.report; ; {
		g.take(v, r)
		r = report{}
		if l.in.Decode(&r) != nil {
			return
		}
	}
}

// inform sends each new notice for a guest.
func (g *guests) inform(ctx context.Context, l *link, v *visit) {
	var sent *notice
	for n := (notice{}); g.await(ctx, func() bool {
		n = g.common
		n.Replica, n.Dismissed = v.replica, v.dismissed
		return sent == nil || !reflect.DeepEqual(n, *sent)
	}); {
		sent = new(n)
		if l.send(n) != nil {
			return
		}
	}
}

func (g *guests) arrive(v *visit, at string) {
	var line string
	g.change(func() {
		v.replica = v.Replica // of the last owner
		g.visits = append(g.visits, v)
		slices.SortStableFunc(g.visits, func(a, b *visit) int { return a.Task.Number - b.Task.Number })
		if v.Task.Node != g.self.Node {
			g.route = cmp.Or(g.route, at)
		}
		if g.complete {
			line = fmt.Sprintf("%v has joined", v.Task)
		} else if g.complete = len(g.visits)+1 >= g.self.Tasks; g.complete {
			line = fmt.Sprintf("all %d tasks have joined", g.self.Tasks)
		}
	})
	if line != "" {
		g.say(line)
	}
}

func (g *guests) take(v *visit, r report) {
	failed := false
	g.change(func() {
		if r.Leaving && v.leaving.IsZero() {
			v.leaving = time.Now()
		}
		failed, v.report = r.Unfit != "" && v.Unfit == "" && !g.keeping, r
	})
	if failed {
		g.say(fmt.Sprintf("warning: %v cannot run a replica: %s", r.Task, r.Unfit))
	}
}

func (g *guests) depart(v *visit) {
	early := false
	g.change(func() {
		g.visits = slices.DeleteFunc(g.visits, func(other *visit) bool { return other == v })
		early = g.common.End == nil && g.ctx.Err() == nil
	})
	if early {
		g.say(fmt.Sprintf("%v has left", v.Task))
	}
}

// absentAfter is how long the engine may take to start all tasks before the owner mentions it.
const absentAfter = 30 * time.Second

func (g *guests) missAbsent(ctx context.Context) {
	if !sleep.For(ctx, absentAfter) {
		return
	}
	present := 0
	g.change(func() {
		if !g.complete {
			g.complete, present = true, len(g.visits)+1
		}
	})
	if present > 0 {
		g.say(fmt.Sprintf("%d of %d tasks take part; the others can join at any time, if they see this folder and can connect to this node", present, g.self.Tasks))
	}
}

// keepAll makes the guests that have got a signal wait for the outcome. The step is saved with their
// replicas, and an engine may kill all tasks when one exits.
func (g *guests) keepAll() { g.change(func() { g.keeping = true }) }

// dismissLeavers lets guests go that alone have got a signal, once no replica of theirs is a member.
func (g *guests) dismissLeavers(members []string) {
	g.change(func() {
		for _, v := range g.visits {
			v.dismissed = v.dismissed || g.leaves(v) && !slices.Contains(members, v.Replica)
		}
	})
}

// leaves needs the lock.
func (g *guests) leaves(v *visit) bool {
	return v.Leaving && !g.keeping && time.Since(v.leaving) > signalSpread
}

// end tells the guests the outcome, and waits a moment for them to hang up.
func (g *guests) end(o *launcher.Outcome) {
	g.change(func() { g.common.End = o })
	ctx, cancel := context.WithTimeout(g.ctx, writeLimit)
	defer cancel()
	g.await(ctx, func() bool { return len(g.visits) == 0 })
}
