//go:build long

package lifetime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/client"
	"convoy/keys"
)

// newCoordinatorToken is the advice for a coordinator that must join again.
const newCoordinatorToken = "coordinator token create --role coordinator"

// callLimit is for a call that the test repeats.
const callLimit = 10 * time.Second

// call connects to an address with the key in a folder. The test watches the cluster this way, because
// a command costs the start of a process.
func (w *world) call(key, address string, do func(context.Context, grpc.ClientConnInterface) error) error {
	ring, err := keys.Open(key)
	if err != nil {
		return err
	}
	cl, err := client.Dial(address, client.Options{Keys: ring})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), callLimit)
	defer cancel()
	return cmp.Or(do(ctx, cl.Connections()[0]), cl.Close())
}

func (l *login) key() string { return l.path("config", "login") }

// held returns what a coordinator says of itself.
func (w *world) held(key string, c *coordinator) (h *api.HeldResponse, err error) {
	err = w.call(key, c.address, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		h, err = api.NewReplicasClient(conn).Held(ctx, &api.HeldRequest{Complete: true})
		return err
	})
	return h, err
}

// awaitHealth waits until a coordinator that is the only member serves.
func (w *world) awaitHealth(c *coordinator) {
	w.await(c.name+" to serve", func() error {
		if c.exited() {
			w.t.Fatalf("%s has stopped:\n%s", c.name, c.printed())
		}
		h, err := w.held(w.admin.key(), c)
		return cmp.Or(err, unless(h.GetUnready() == "", "it %s", h.GetUnready()))
	})
}

// status returns the status of the cluster that has the admin's jobs, if it has a leader.
func (w *world) status() (s *api.ClusterStatus, err error) {
	for _, c := range w.coordinators {
		if h, _ := w.held(w.admin.key(), c); h.GetLeader() == "" || h.Leader != h.Replica {
			continue
		}
		err = w.call(w.admin.key(), c.address, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
			s, err = api.NewJobsClient(conn).Cluster(ctx, &api.ClusterRequest{})
			return err
		})
		return s, err
	}
	return nil, errors.New("no coordinator leads")
}

// mend follows advice until all coordinators vote, and have no problem.
func (w *world) mend() {
	w.await("a healthy cluster", func() error {
		for _, c := range w.coordinators {
			w.attend(c)
		}
		s, err := w.status()
		if err != nil {
			return err
		}
		var troubles []error
		for _, r := range s.Replicas {
			i := slices.IndexFunc(w.coordinators, func(c *coordinator) bool { return c.address == r.Address })
			// The status keeps that advice until the coordinator answers again.
			if i >= 0 && slices.Contains(w.coordinators[i].usual, "--init") && advised(r.Problem, newCoordinatorToken) != nil {
				w.endSecondCluster(w.coordinators[i])
			} else if i >= 0 {
				w.coordinators[i].id = r.Id
			}
			troubles = append(troubles, unless(i >= 0 && r.Reachable && r.Stage == "voter" && r.Problem == "", "%v", r))
		}
		return errors.Join(append(troubles, unless(len(s.Replicas) == len(w.coordinators), "the members are %v", s.Replicas))...)
	})
}

// mostRestarts is how often a coordinator may need the operator during one event.
const mostRestarts = 3

// attend follows the last words of a coordinator that has stopped, or that waits to join.
func (w *world) attend(c *coordinator) {
	exited := c.exited()
	said := lastLines(c.printed(), 1)
	tokens := advised(said, newCoordinatorToken)
	if !exited && (tokens == nil || !w.joinsNobody(c)) {
		return
	}
	if exited {
		w.note("%s has stopped: %s", c.name, said)
	}
	if c.restarts++; c.restarts > mostRestarts {
		w.t.Fatalf("the advice of %s does not help: %s", c.name, said)
	}
	switch commands := advised(said, "coordinator cluster"); {
	case exited && commands != nil:
		for _, command := range commands {
			w.admin.run(command...)
		}
		c.start(c.usual)
	case tokens != nil:
		w.serve(c, w.admin.token(tokens[0].with("--timeout", "2m")...)) // the others may still be starting
	case c.server.ProcessState.ExitCode() == 1: // as its service would, for example after a long election
		c.start(c.usual)
	default:
		w.t.Fatalf("%s has stopped without advice: %s", c.name, said)
	}
}

// joinsNobody reports whether all coordinators in the --join of another have moved or were replaced.
func (w *world) joinsNobody(c *coordinator) bool {
	return !slices.ContainsFunc(w.others(c), func(other *coordinator) bool {
		return slices.Contains(strings.Split(c.usual.value("--join"), ","), other.address)
	})
}

// endSecondCluster follows the advice of `cluster status` for a member that has founded a cluster.
func (w *world) endSecondCluster(c *coordinator) {
	said := w.admin.run("coordinator", "cluster", "status").text
	if advised(said, newCoordinatorToken) == nil {
		return // the leader has changed
	}
	if !strings.Contains(strings.Join(strings.Fields(said), " "), "delete its data folder") {
		w.t.Fatalf("the advice leaves the second cluster's folder:\n%s", said)
	}
	invite := w.diagnosis(newCoordinatorToken)
	c.loseFolder()
	w.serve(c, w.admin.token(invite...))
}

// diagnose returns what doctor says of a cluster that is broken.
func (w *world) diagnose() string {
	w.t.Helper()
	r := w.admin.try("coordinator", "doctor")
	const problem, unreachable = 1, 3
	if r.code != problem && r.code != unreachable || !strings.Contains(r.stdout, "to do:") {
		w.t.Fatalf("doctor finds no problem: exit code %d\n%s", r.code, r.text)
	}
	return r.text
}

// diagnosis waits until doctor advises a command.
func (w *world) diagnosis(prefix string) (advice line) {
	w.t.Helper()
	w.await("doctor to advise "+prefix, func() error {
		time.Sleep(time.Second) // an election may have to pass
		said := w.diagnose()
		all := advised(said, prefix)
		if all == nil {
			return fmt.Errorf("it says:\n%s", said)
		}
		advice = all[0]
		return nil
	})
	return advice
}
