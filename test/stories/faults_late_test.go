package stories

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// stopped is a transport that a worker hangs on while it is stopped, as the whole
// process does on SIGSTOP: what it would have sent goes out when it wakes.
type stopped struct {
	bus.Transport
	gate sync.RWMutex
}

func (s *stopped) Publish(subject string, m bus.Message) error {
	s.gate.RLock()
	defer s.gate.RUnlock()
	return s.Transport.Publish(subject, m)
}

// spoils is a transport whose worker computes wrongly: a bit of its results is
// flipped before they are sent.
type spoils struct{ bus.Transport }

func (s spoils) Publish(subject string, m bus.Message) error {
	if m.GetPartial() == nil {
		return s.Transport.Publish(subject, m)
	}
	e, data := proto.CloneOf(m.Envelope), slices.Clone(m.Data)
	if len(data) > 0 {
		data[0] = math.Float32frombits(math.Float32bits(data[0]) ^ 1<<22)
	} else {
		e.GetPartial().LossSum++
	}
	return s.Transport.Publish(subject, bus.Message{Envelope: e, Data: data})
}

// TestAStoppedWorkerIsPassedOver stops a worker: the job goes on without it, takes
// it back when it wakes, and what the worker sends then changes nothing.
func TestAStoppedWorkerIsPassedOver(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	want := clustertest.Alone(t, clustertest.FaultJob())
	var w1 *stopped
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, Wrap: func(id string, c bus.Transport) bus.Transport {
		if id != "w1" {
			return c
		}
		w1 = &stopped{Transport: c}
		return w1
	}})
	job := c.Submit(clustertest.FaultJob(), clustertest.Small())
	c.WaitStep(job, 10)
	w1.gate.Lock()
	c.Eventually("plan without w1", func(ctx context.Context) bool { return blocks(c, ctx, "w1") == 0 && blocks(c, ctx, "w2") == 8 })
	c.WaitStep(job, int(c.Status(job).Step)+3)
	w1.gate.Unlock()
	c.Eventually("plan with w1, or the job's end", func(ctx context.Context) bool {
		return blocks(c, ctx, "w1") > 0 || c.Status(job).Phase == api.Phase_PHASE_FINISHED
	})
	done := c.WaitDone(job)
	if done.Digest != want {
		t.Errorf("digest %s, want %s", done.Digest, want)
	}
	clustertest.CheckLedger(t, c.Rows(job), done)
}

// TestAWorkerThatComputesWrongly has every block audited: the worker whose results
// differ from two others' is quarantined, and the model is the true one.
func TestAWorkerThatComputesWrongly(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	want := clustertest.Alone(t, clustertest.FaultJob())
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 4, Steady: true, Wrap: func(id string, c bus.Transport) bus.Transport {
		if id == "w2" {
			return spoils{c}
		}
		return c
	}})
	job := c.Submit(clustertest.OnWorkers(4, clustertest.FaultJob()+"audit: 1\n"), clustertest.Small())
	done := c.WaitDone(job)
	if done.Digest != want {
		t.Errorf("digest %s, want %s", done.Digest, want)
	}
	rows := c.Rows(job)
	clustertest.CheckLedger(t, rows, done)
	for _, r := range rows {
		if slices.Contains(r.Workers, "w2") || r.Audited == 0 {
			t.Fatalf("step %d was computed by %v, %d blocks audited", r.Step, r.Workers, r.Audited)
		}
	}
	var problems []string
	c.Eventually("quarantine in the cluster's status", func(ctx context.Context) bool {
		s, err := c.Client.Cluster(ctx)
		problems = nil
		for _, w := range s.GetWorkers() {
			if w.Problem != "" {
				problems = append(problems, w.Id+" "+w.Problem)
			}
		}
		return err == nil && len(problems) > 0
	})
	if len(problems) != 1 || !strings.HasPrefix(problems[0], "w2 quarantined: its sum of micro-batches ") {
		t.Errorf("the status shows %q", problems)
	}
}

// blocks is how many micro-batches the plan gives a worker.
func blocks(c *clustertest.Cluster, ctx context.Context, id string) int {
	s, err := c.Client.Cluster(ctx)
	if err != nil {
		return -1
	}
	for _, w := range s.Workers {
		if w.Id == id {
			n := 0
			for _, r := range w.Ranges {
				n += int(r.High - r.Low)
			}
			return n
		}
	}
	return 0
}
