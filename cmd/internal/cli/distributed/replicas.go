package distributed

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/sleep"
)

var errNoMajority = errors.New("the parameter server has lost the majority of its replicas")

const (
	// helpers is the number of replicas beside the folder's. One would only add a way to fail.
	helpers   = 2
	tendEvery = 250 * time.Millisecond
	askLimit  = 5 * time.Second
	// A cluster without a leader is given up after lostLimit if a replica's task is gone, and otherwise
	// after leaderlessLimit.
	lostLimit, leaderlessLimit = 5 * time.Second, time.Minute
	// gatherLimit is how long the folder's replica may take to catch up at the end.
	gatherLimit = 2 * time.Minute
	voter       = "voter"
)

// replicas keeps three replicas on three nodes, or else only the folder's.
type replicas struct {
	*session
	client *client.Client

	members []string  // the other replicas, as last seen
	led     time.Time // when the cluster last had a leader
	told    []string  // the voters that the user knows of
}

// tend makes at most one change of the cluster. Its error ends the session.
func (r *replicas) tend(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	status, _ := r.client.Cluster(ctx) // nil has no leader
	if status.GetLeader() == "" {
		return r.leaderless()
	}
	others := othersOf(status)
	r.led, r.members = time.Now(), lists.Map(others, (*api.ReplicaStatus).GetId)
	if now := lists.Map(others, (*api.ReplicaStatus).GetAddress); !slices.Equal(now, r.cluster.Replicas) {
		r.cluster.Replicas = now
		r.publish(r.cluster)
	}
	r.guests.dismissLeavers(r.members)
	if own(status).GetStage() == voter {
		r.guests.appoint()
		wanted := r.guests.appointed()
		r.tell(others, wanted)
		arrange(ctx, r.client, status, wanted)
	}
	return nil
}

func (r *replicas) leaderless() error {
	r.led = cmp.Or(r.led, time.Now())
	limit := leaderlessLimit
	r.guests.change(func() {
		for _, name := range r.members {
			if !slices.ContainsFunc(r.guests.visits, func(v *visit) bool { return v.Replica == name }) {
				limit = lostLimit
			}
		}
	})
	if len(r.cluster.Replicas) > 0 && time.Since(r.led) > limit {
		return errNoMajority
	}
	return nil
}

// tell says when new replicas have got their votes.
func (r *replicas) tell(others []*api.ReplicaStatus, wanted []string) {
	voting := lists.Map(slices.DeleteFunc(slices.Clone(others), func(s *api.ReplicaStatus) bool { return s.Stage != voter }), (*api.ReplicaStatus).GetId)
	if len(wanted) > 0 && slices.Equal(voting, slices.Sorted(slices.Values(wanted))) && !slices.Equal(voting, r.told) {
		r.told = voting
		r.Say(fmt.Sprintf("the parameter server has %d replicas", 1+len(voting)))
	}
}

func othersOf(status *api.ClusterStatus) []*api.ReplicaStatus {
	return slices.DeleteFunc(slices.Clone(status.GetReplicas()), func(r *api.ReplicaStatus) bool { return r.Id == runs.ReplicaID })
}

// arrange makes one change towards a cluster that the folder's replica leads, and that has no other
// replicas than the wanted. A change that fails is made again in the next call.
func arrange(ctx context.Context, cl *client.Client, status *api.ClusterStatus, wanted []string) {
	unwanted := slices.DeleteFunc(othersOf(status), func(r *api.ReplicaStatus) bool { return slices.Contains(wanted, r.Id) })
	if i := slices.IndexFunc(unwanted, func(r *api.ReplicaStatus) bool { return !r.Reachable }); i >= 0 {
		_, _ = cl.RemoveReplica(ctx, unwanted[i].Id) // first, because the others are the majority
	} else if status.Leader != runs.ReplicaID {
		_, _ = cl.TransferLeader(ctx, runs.ReplicaID)
	} else if len(unwanted) > 0 {
		_, _ = cl.RemoveReplica(ctx, unwanted[0].Id)
	}
}

// appoint tells the guests which of them are to run replicas.
func (g *guests) appoint() {
	g.change(func() {
		chosen := choose(g.self.Node, slices.DeleteFunc(slices.Clone(g.visits), func(v *visit) bool { return v.Unfit != "" || g.leaves(v) }))
		for _, v := range g.visits {
			if !slices.Contains(chosen, v) {
				v.replica = ""
			} else if v.replica == "" { // a replica that was removed never returns under its name
				v.replica = fmt.Sprintf("task%d_%s", v.Task.Number, strings.ToLower(rand.Text()[:4]))
			}
		}
	})
}

// appointed returns the names of the replicas that the guests are to run.
func (g *guests) appointed() (names []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, v := range g.visits {
		if v.replica != "" {
			names = append(names, v.replica)
		}
	}
	return names
}

// choose returns guests of two other nodes, or none. Those that have a replica keep it.
func choose(ownNode int, fit []*visit) (chosen []*visit) {
	nodes := []int{ownNode}
	for _, has := range []bool{true, false} {
		for _, v := range fit {
			if (v.replica != "") == has && len(chosen) < helpers && !slices.Contains(nodes, v.Task.Node) {
				chosen, nodes = append(chosen, v), append(nodes, v.Task.Node)
			}
		}
	}
	if len(chosen) < helpers {
		return nil
	}
	return chosen
}

// gather waits until the folder has the log and each job's checkpoints, and removes the other replicas.
// A majority may have recorded a checkpoint without the folder's replica, whose disk is the slowest.
func (s *session) gather(ctx context.Context, cl *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, gatherLimit)
	defer cancel()
	// A replica that is about to add itself would go on trying after the cluster has ended.
	expected, begun := s.guests.appointed(), time.Now()
	for r := (replicas{session: s, client: cl}); ; {
		status, err := cl.Cluster(ctx)
		others := othersOf(status)
		members := lists.Map(others, (*api.ReplicaStatus).GetId)
		expected = slices.DeleteFunc(expected, func(name string) bool { return slices.Contains(members, name) || time.Since(begun) > askLimit })
		switch {
		case status.GetLeader() == "":
			if r.leaderless() != nil {
				return errNoMajority
			}
		case len(others)+len(expected) == 0:
			return nil
		default:
			r.led, r.members = time.Now(), members
			if err = s.hasCheckpoints(ctx, cl); err == nil && own(status).GetStage() == voter {
				arrange(ctx, cl, status, nil)
			}
		}
		if !sleep.For(ctx, tendEvery/5) {
			return cmp.Or(err, errors.New("its replica has not caught up with the others"))
		}
	}
}

func (s *session) hasCheckpoints(ctx context.Context, cl *client.Client) error {
	jobs, err := cl.List(ctx)
	for _, j := range jobs {
		for _, best := range []bool{false, true} {
			if step, sha := j.Checkpoint(best); sha != "" && !rundir.Exists(rundir.CheckpointAt(rundir.Job(s.Dir, j.GetJob()), int(step))) {
				return fmt.Errorf("it has not received the checkpoint of job %s at step %d", j.GetJob(), step)
			}
		}
	}
	return err
}
