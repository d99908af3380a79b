package distributed

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/shardstore"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
	"convoy/train"
)

const (
	// routeLimit is how long an owner with several addresses waits for a guest to show which one works.
	routeLimit = 3 * time.Second
	// rejoinLimit is how long the replicas of a dead owner may take to accept the new one.
	rejoinLimit = 10 * time.Second
)

// lead trains the run, and starts again from the folder if the replicas lose their majority.
func (o *owner) lead(ctx, owning context.Context) error {
	for {
		l, err := o.listen(ctx)
		if err != nil {
			return err
		}
		attempt, abort := context.WithCancelCause(owning)
		s := &session{owner: o, listener: l, signalled: ctx, attempt: attempt, abort: abort}
		err = o.Train(ctx, s.share)
		abort(nil)
		_ = l.Close() // the run may have closed it
		switch {
		case err == nil || !errors.Is(context.Cause(attempt), errNoMajority):
			return err
		case ctx.Err() != nil:
			return failure.Interruptedf("interrupted while %v: repeat the command to continue from the newest checkpoint", errNoMajority)
		}
		o.Say(errNoMajority.Error() + ": continuing from the newest checkpoint")
		o.publish(cluster{})
	}
}

// publish tells the guests and the next owner of the replicas.
func (o *owner) publish(c cluster) {
	_ = o.update(func(own *claim) { own.Cluster = c }) // without it, the next owner starts a new cluster
	o.guests.change(func() {
		if o.guests.common.Cluster.ID != c.ID {
			o.guests.common = notice{}
			for _, v := range o.guests.visits {
				v.replica = ""
			}
		}
		o.guests.common.Cluster = c
	})
}

// session is one call of package train.
type session struct {
	*owner
	listener  net.Listener // of its coordinator
	address   string
	cluster   cluster
	signalled context.Context
	attempt   context.Context // ends the session without saving
	abort     context.CancelCauseFunc
}

// share adds to the hooks of the options.
func (s *session) share(o *train.Options) {
	configure, events, around := o.Configure, o.Events, o.Around
	o.Share = s.listener
	o.Configure = func(cfg *coordinator.Config) {
		configure(cfg)
		s.configure(cfg)
	}
	o.Events = func(e train.Event) {
		events(e)
		switch e := e.(type) {
		case train.Started:
			s.invite(1)
		case train.SweepStarted:
			s.invite(e.Workers)
		}
	}
	o.Around = func(life context.Context, cl *client.Client, train func(context.Context) error) error {
		life, cancel := context.WithCancel(life)
		defer cancel()
		defer context.AfterFunc(s.attempt, cancel)()
		return around(life, cl, func(life context.Context) error { return s.replicated(life, cl, train) })
	}
}

// configure makes the folder's coordinator return to the replicas of the last owner, or begin alone.
func (s *session) configure(cfg *coordinator.Config) {
	s.address = atHost(s.chooseHost(), s.listener.Addr().String())
	cfg.Replicated, cfg.Advertise = true, s.address
	s.guests.change(func() { s.cluster = s.guests.common.Cluster })
	if len(s.cluster.Replicas) > 0 {
		err := s.rejoin()
		if err == nil {
			cfg.Join = s.cluster.Replicas
			return
		}
		s.Say(fmt.Sprintf("the other replicas cannot go on (%v): continuing from the newest checkpoint", err))
	}
	s.guest.stop()
	s.cluster = cluster{ID: rand.Text()}
	s.publish(s.cluster)
}

// chooseHost returns the address of this node that the other nodes can reach.
func (s *session) chooseHost() (host string) {
	if len(s.hosts) == 1 || s.Task.Nodes == 1 || s.route != "" {
		return cmp.Or(s.route, s.hosts[0])
	}
	ctx, cancel := context.WithTimeout(s.signalled, routeLimit)
	defer cancel()
	s.guests.await(ctx, func() bool {
		host = s.guests.route
		return host != ""
	})
	return cmp.Or(host, s.hosts[0])
}

// rejoin gives the folder's replica its new address in a cluster that still has a majority. It keeps
// its log, and gets its vote back once it has caught up.
func (s *session) rejoin() error {
	ctx, cancel := context.WithTimeout(s.attempt, rejoinLimit)
	defer cancel()
	cl, err := client.Dial(strings.Join(s.cluster.Replicas, ","), client.Options{Keys: s.ring})
	if err != nil {
		return err
	}
	if _, err = cl.RemoveReplica(ctx, runs.ReplicaID); err == nil {
		_, err = cl.AddReplica(ctx, runs.ReplicaID, s.address, s.address)
	}
	if ctx.Err() != nil {
		err = errors.New("they have no majority")
	}
	return errors.Join(err, cl.Close())
}

func (s *session) invite(workers int) {
	places, _ := shardstore.ExternalLocations(filepath.Join(s.Dir, rundir.Data)) // without them, the guests ask this task for data
	s.guests.change(func() {
		n := &s.guests.common
		n.Address, n.Workers, n.Places = s.address, workers, slices.Sorted(maps.Values(places))
	})
}

// replicated keeps the replicas while train runs, and then brings all that they have into the folder.
func (s *session) replicated(life context.Context, cl *client.Client, train func(context.Context) error) error {
	tending, stop := context.WithCancel(life)
	var tender sync.WaitGroup
	tender.Go(func() {
		for r := (replicas{session: s, client: cl}); sleep.For(tending, tendEvery); {
			if err := r.tend(tending); err != nil {
				s.abort(err)
			}
		}
	})
	err := train(life)
	stop()
	tender.Wait()
	s.guests.keepAll()
	if life.Err() != nil {
		return cmp.Or(err, context.Cause(s.attempt))
	}
	if missed := s.gather(life, cl); missed != nil {
		s.Say(fmt.Sprintf("warning: the run's folder may lack the last steps: %v", missed))
	}
	return err
}

func own(status *api.ClusterStatus) *api.ReplicaStatus {
	for _, r := range status.GetReplicas() {
		if r.Id == runs.ReplicaID {
			return r
		}
	}
	return nil
}
