package chaos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"convoy/internal/lab/local"
	"convoy/internal/system/link"
)

// action is what a fault does to the cluster, and how it is undone.
type action struct {
	target  string // the process or links that it hits, for the report
	begin   func() error
	atLeast time.Duration
	// lasts waits until the fault has lasted long enough; nil for a fault that is
	// healed immediately.
	lasts func(ctx context.Context, step int) error
	heal  func() error
}

// action chooses the fault's target among the processes as they are.
func (in *injector) action(f fault) (action, error) {
	c := in.cluster
	switch f.kind {
	case KillLeader, KillReplica, KillWorker:
		return in.kill(f)
	case KillOwner:
		return in.killOwner(f)
	case LoseDisk:
		target, err := in.target([]role{leader, follower}[f.nth%2], f.roll)
		return action{
			target: target, begin: func() error { return c.LoseDisk(target) },
			lasts: in.untilRecovered, heal: func() error { return c.Restart(target) },
		}, err
	case Pause:
		target, err := in.target([]role{leader, busyWorker, follower}[(f.nth+int(f.roll%3))%3], f.roll)
		return action{
			target: target, begin: func() error { return c.Stop(target) },
			atLeast: holdFor, lasts: in.untilRecovered, heal: func() error { return c.Cont(target) },
		}, err
	case RestartNATS:
		return action{
			target: "nats", begin: func() error { return c.Kill("nats") },
			heal: func() error { return c.Restart("nats") },
		}, nil
	case KillAll:
		all := c.Replicas()
		return action{target: "all coordinators", begin: func() error { return each(all, c.Kill) }, heal: func() error { return each(all, c.Restart) }}, nil
	case Partition:
		return in.partition(f)
	case Duplicate, Corrupt:
		return action{
			target: "all links to NATS", begin: func() error { in.messages.set(f.kind == Duplicate, f.kind == Corrupt); return nil },
			lasts: in.untilMessages, heal: func() error { in.messages.set(false, false); return nil },
		}, nil
	}
	return action{}, fmt.Errorf("no fault is called %q", f.kind)
}

func (in *injector) kill(f fault) (action, error) {
	c := in.cluster
	target, err := in.target(map[Kind]role{KillLeader: leader, KillReplica: follower, KillWorker: busyWorker}[f.kind], f.roll)
	a := action{
		target: target, begin: func() error { return c.Kill(target) },
		lasts: in.untilRecovered, heal: func() error { return c.Restart(target) },
	}
	if f.kind == KillWorker && len(c.Workers()) == 1 || f.kind != KillWorker && in.replicas < 3 {
		a.lasts = nil // the job cannot continue without this process
	}
	return a, err
}

// each calls do for each process.
func each(names []string, do func(string) error) error {
	for _, name := range names {
		if err := do(name); err != nil {
			return err
		}
	}
	return nil
}

// untilRecovered waits until the job has published steps again.
func (in *injector) untilRecovered(ctx context.Context, step int) error {
	return in.progress.wait(ctx, step+stepsOfFault, patience)
}

// messagesOfFault is how many messages a fault duplicates or corrupts at least.
const messagesOfFault = 20

// untilMessages waits until enough messages were duplicated or corrupted.
func (in *injector) untilMessages(ctx context.Context, step int) error {
	for n := stepsOfFault; ; n++ {
		if err := in.progress.wait(ctx, step+n, patience); err != nil || in.messages.done() >= messagesOfFault {
			return err
		}
	}
}

// partitions are the cuts that take turns.
var partitions = []struct {
	who         role
	nats, peers bool
	text        string
}{
	{leader, true, false, "from NATS"},
	{follower, true, true, "from everybody"},
	{leader, false, true, "from all but NATS"},
	{busyWorker, true, false, "from NATS"},
	{leader, true, true, "from everybody"},
}

func (in *injector) partition(f fault) (action, error) {
	p := partitions[(f.nth+int(f.roll%uint64(len(partitions))))%len(partitions)]
	fate := []link.Fate{link.Cut, link.Hold}[(f.nth+int(f.roll>>32))%2]
	target, err := in.target(p.who, f.roll)
	return action{
		target: fmt.Sprintf("%s %s (%s)", target, p.text, fate),
		begin: func() error {
			return in.cluster.Cut(local.Cut{Name: target, NATS: p.nats, Peers: p.peers, Fate: fate})
		},
		atLeast: holdFor, lasts: in.untilRecovered, heal: in.cluster.Heal,
	}, err
}

// role is the kind of process that a fault hits.
type role int

const (
	leader role = iota
	follower
	busyWorker
)

// target names a process in a role. A cluster without followers gives its leader.
func (in *injector) target(r role, roll uint64) (string, error) {
	ctx, cancel := context.WithTimeout(in.ctx, patience)
	defer cancel()
	leads, err := in.cluster.Leader(ctx)
	if err != nil || r == leader {
		return leads, err
	}
	var list []string
	if r == follower {
		list = slices.DeleteFunc(in.cluster.Replicas(), func(id string) bool { return id == leads })
		if len(list) == 0 {
			return leads, nil
		}
	} else if list, err = in.busy(ctx); err != nil {
		return "", err
	}
	slices.Sort(list)
	return list[roll%uint64(len(list))], nil
}

// busy lists the workers that have a share of the current plan, or all workers if none
// has.
func (in *injector) busy(ctx context.Context) ([]string, error) {
	s, err := in.cluster.Client().Cluster(ctx)
	if err != nil {
		return nil, err
	}
	var list []string
	for _, w := range s.GetWorkers() {
		if w.GetHigh() > w.GetLow() && in.cluster.Running(w.GetId()) {
			list = append(list, w.GetId())
		}
	}
	if len(list) == 0 {
		list = in.cluster.Workers()
	}
	return list, nil
}
