package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/coordinator"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/ps"
	"convoy/worker"
)

// member is a coordinator of a cluster that grows, in this process.
type member struct {
	*coordinator.Server
	stop context.CancelFunc
	err  chan error
}

// begin starts a coordinator.
func begin(t *testing.T, cfg coordinator.Config, listeners [2]net.Listener) *member {
	t.Helper()
	cfg.Listener, cfg.RaftListener = listeners[0], listeners[1]
	s, err := coordinator.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	m := &member{s, stop, make(chan error, 1)}
	go func() { m.err <- s.Run(ctx) }()
	return m
}

func pair(l [2]net.Listener) string { return l[0].Addr().String() + "/" + l[1].Addr().String() }

func listeners(t *testing.T) [2]net.Listener {
	return [2]net.Listener{testenv.ListenReserved(t), testenv.ListenReserved(t)}
}

// TestMembersOnTheCommandLine grows a cluster from one coordinator to two, hands
// leadership over, and shrinks it again, as an operator does.
func TestMembersOnTheCommandLine(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	nats := testenv.ReservePort(t)
	one := begin(t, coordinator.Config{ID: "a", Dir: t.TempDir(), Embedded: &embedded.Options{Port: nats}}, listeners(t))
	defer func() {
		one.stop()
		if err := <-one.err; err != nil {
			t.Error(err)
		}
	}()
	say := func(address, want, command string) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		err := run(t.Context(), append(strings.Fields(command), "--addr", address), &stdout, &stderr)
		said := stdout.String()
		if err != nil {
			said = err.Error()
		}
		if !regexp.MustCompile(want).MatchString(said) {
			t.Errorf("%s says %q, want %s", command, said, want)
		}
	}
	a, later := one.Addr(), listeners(t)
	add := "cluster add b=" + pair(later)
	say(a, "^coordinator a is the only one that votes, and the cluster's state would go with it: add another", "cluster remove a")
	say(a, "^there is no other coordinator that votes: add one first$", "cluster transfer-leader")
	say(a, "^coordinator b joins cluster convoy: unless it runs, start it with .coordinator serve. and --join", add)
	say(a, "^coordinator b joins cluster convoy: unless it runs, start it with .coordinator serve. and --join", add)
	say(a, `"stage": "joining"`, add+" -o json")
	say(a, "^coordinator a is a member at .*: remove that one first", "cluster add a="+pair(later))
	say(a, "^coordinator b has one of the addresses", "cluster add c="+pair(later))
	say(a, `"b": want id=host, or id=grpc-host:port/raft-host:port`, "cluster add b")
	say(a, `other computers cannot reach "0.0.0.0:7070"`, "cluster add c=0.0.0.0:7070/h:1")
	say(a, "^coordinator b does not vote yet", "cluster transfer-leader b")
	b := coordinator.Config{ID: "b", Dir: t.TempDir(), Join: []string{a}, NATS: []string{fmt.Sprint("nats://127.0.0.1:", nats)}}
	two := begin(t, b, later)
	say(a, "^coordinator b votes in cluster convoy: two coordinators vote, so the loss of either", add+" --wait")
	say(two.Addr(), "(?s)leader a.*\na .* voter .*\nb .* voter ", "cluster status")
	say(two.Addr(), "^coordinator b leads cluster convoy in term", "cluster transfer-leader b")
	say(a, "^coordinator a leads cluster convoy in term", "cluster transfer-leader")
	say(a, "^there is no coordinator \"c\" in cluster convoy", "cluster remove c")
	say(a, "^there is no coordinator \"c\" in this cluster", "cluster transfer-leader c")
	say(a, "^coordinator b is removed from cluster convoy: one coordinator votes", "cluster remove b")
	if err := <-two.err; !errors.Is(err, ps.ErrRemovedFromCluster) {
		t.Errorf("the coordinator that was removed ended with %v", err)
	}
	b.Join = nil // started again as if nothing had been
	if err := <-begin(t, b, listeners(t)).err; !errors.Is(err, ps.ErrRemovedFromCluster) {
		t.Errorf("the coordinator that was removed, started again, ended with %v", err)
	}
}

// served starts a coordinator without workers and returns its address and that of
// its NATS server.
func served(t *testing.T) (address, natsURL string) {
	t.Helper()
	nats, err := embedded.Start(embedded.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nats.Shutdown)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, err := coordinator.Open(coordinator.Config{Dir: t.TempDir(), Listener: l, NATS: []string{nats.ClientURL()}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return s.Addr(), nats.ClientURL()
}

// startWorker has a worker of its own beside a coordinator until the test ends.
func startWorker(t *testing.T, address, natsURL string) {
	t.Helper()
	cl, err := client.Dial(address, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	transport, err := bus.Dial(t.Context(), bus.Options{URLs: []string{natsURL}})
	if err != nil {
		t.Fatal(err)
	}
	w, err := worker.New(worker.Config{ID: "w1", ClusterName: "convoy", Threads: 1, CacheDir: t.TempDir(), Transport: transport, CoordinatorConns: cl.Connections, Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- w.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := errors.Join(<-ended, transport.Close(), cl.Close()); err != nil {
			t.Error(err)
		}
	})
}
