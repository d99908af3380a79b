package stories

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/bus"
	"convoy/internal/coordinator"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/test/clustertest"
	"convoy/worker"
)

// changing is a transport that may change or refuse each partial.
type changing struct {
	bus.Transport
	change func(*bus.Message) error
}

func (c changing) Publish(subject string, m bus.Message) error {
	if m.GetPartial() != nil {
		m.Envelope = proto.CloneOf(m.Envelope)
		if err := c.change(&m); err != nil {
			return err
		}
	}
	return c.Transport.Publish(subject, m)
}

func TestARefusedWorkerLeaves(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	refusal := errors.New("no partials")
	c := clustertest.Start(t, clustertest.Config{})
	refused := c.Workers[c.AddWorkerWith(func(cfg *worker.Config) {
		cfg.Transport = changing{cfg.Transport, func(*bus.Message) error { return refusal }}
	})]
	id := c.Submit(clustertest.Job(1, 1), clustertest.Small())
	c.Eventually("the worker's end", func(context.Context) bool { return refused.HasEnded() })
	if !errors.Is(refused.Err, refusal) {
		t.Errorf("the worker has ended with %v", refused.Err)
	}
	c.Eventually("the cause in the job's status", func(context.Context) bool { return strings.Contains(c.Status(id).Reason, refusal.Error()) })
	c.AddWorker()
	c.WaitDone(id)
}

func TestRejectedPartialsFailTheJob(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	for name, replicas := range map[string]int{"one replica": 1, "three replicas": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: replicas, Workers: 1, Wrap: func(_ string, c bus.Transport) bus.Transport {
				return changing{c, func(m *bus.Message) error { m.GetPartial().Examples++; return nil }}
			}})
			s := c.WaitEnd(c.Submit(clustertest.Job(1, 1), clustertest.Small()))
			if s.Phase != api.Phase_PHASE_FAILED || !strings.Contains(s.Reason, "the results of worker w1 do not fit") {
				t.Errorf("the job is %s: %s", s.Phase.Name(), s.Reason)
			}
		})
	}
}

// TestARefusingNATS: whatever the server refuses, the job or a process ends with the cause.
func TestARefusingNATS(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	deny := func(subject string) *server.SubjectPermission {
		return &server.SubjectPermission{Deny: []string{subject}}
	}
	const partials, gradients = "cv.*.r.*.in.bulk", "cv.*.j.>"
	for name, c := range map[string]struct {
		denied  server.Permissions
		user    string // "worker" or "coordinator"
		payload int32  // after all have connected
		want    [2]string
	}{
		"sending partials":    {server.Permissions{Publish: deny(partials)}, "worker", 0, [2]string{"worker w", "Violation for Publish"}},
		"receiving gradients": {server.Permissions{Subscribe: deny(gradients)}, "worker", 0, [2]string{"worker w", "Violation for Subscription"}},
		"sending gradients":   {server.Permissions{Publish: deny(gradients)}, "coordinator", 0, [2]string{"failed: ", "Violation for Publish"}},
		"receiving partials":  {server.Permissions{Subscribe: deny(partials)}, "coordinator", 0, [2]string{"replica r1: ", "Violation for Subscription"}},
		"long messages":       {server.Permissions{}, "", 32 << 10, [2]string{"worker w", "ayload"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true}
			for _, user := range []string{"worker", "coordinator"} {
				if o.Users = append(o.Users, &server.User{Username: user, Password: "p"}); user == c.user {
					o.Users[len(o.Users)-1].Permissions = &c.denied
				}
			}
			if got := firstEnd(t, o, c.payload); !strings.HasPrefix(got, c.want[0]) || !strings.Contains(got, c.want[1]) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// firstEnd runs a job over a NATS server, and returns why the job, its worker or its coordinator ends.
func firstEnd(t *testing.T, o *server.Options, payload int32) string {
	must := (&clustertest.Cluster{T: t}).Must
	later := o.Clone()
	nats, err := server.NewServer(o)
	must(err, "set up NATS")
	nats.Start()
	defer nats.WaitForShutdown()
	defer nats.Shutdown()
	if !nats.ReadyForConnections(testenv.PatienceLimit) {
		t.Fatal("NATS does not listen")
	}
	ctx, stop := context.WithTimeout(t.Context(), testenv.PatienceLimit)
	defer stop()
	as := func(user string) []string { return []string{"nats://" + user + ":p@" + nats.Addr().String()} }
	transport, err := bus.Dial(ctx, bus.Options{URLs: as("worker")})
	must(err, "dial NATS")
	defer func() { must(transport.Close(), "close the transport") }()
	s, err := coordinator.Open(coordinator.Config{Cluster: clustertest.Name, Dir: t.TempDir(), Listen: "127.0.0.1:0", NATS: as("coordinator")})
	must(err, "open the coordinator")
	cl, err := client.Dial(s.Addr(), client.Options{})
	must(err, "dial")
	defer func() { must(cl.Close(), "close the client") }()
	later.MaxPayload = cmp.Or(payload, server.MAX_PAYLOAD_SIZE)
	must(nats.ReloadOptions(later), "reload NATS")

	ends := make(chan error, 4)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { ends <- s.Run(ctx) })
	for _, id := range []string{"w1", "w2"} { // a single one needs no gradients
		// The leader measures no link on loopback, so the first long message is a worker's.
		w, err := worker.New(worker.Config{ID: id, ClusterName: clustertest.Name, Transport: transport, ListenAddress: "127.0.0.1:0", CoordinatorConns: cl.Connections, Log: zap.NewNop()})
		must(err, "set up a worker")
		running.Go(func() { ends <- w.Run(ctx) })
	}
	job, err := cl.Submit(ctx, client.Submission{RequestID: "a-refusing-server", File: []byte(clustertest.OnWorkers(2, clustertest.Job(1, 1))), Data: clustertest.Small()})
	must(err, "submit")
	running.Go(func() {
		_ = cl.Watch(ctx, job.Job, func(s *api.JobStatus) error { // only the end counts
			if s.Phase.Ended() {
				ends <- errors.New(s.Phase.Name() + ": " + s.Reason)
			}
			return nil
		})
	})
	return cmp.Or(<-ends, errors.New("nothing ends")).Error()
}
