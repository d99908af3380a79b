package ps

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/protocol"
)

// TestAWorkerIsLostAndComesBack: a worker that falls silent without a goodbye is shown and
// logged once, with who has its micro-batches, until it is heard again.
func TestAWorkerIsLostAndComesBack(t *testing.T) {
	now := time.Duration(0)
	f := newWorkerRegistry(func() time.Duration { return now }, newChangeNotifier(), zap.NewNop())
	hello := func() {
		t.Helper()
		if err := f.handleHeartbeat(bus.Message{Envelope: &api.Envelope{From: "w1"}}, &api.Hello{Release: api.Release, ArithmeticVersion: job.ArithmeticVersion}); err != nil {
			t.Fatal(err)
		}
	}
	problem := func() string {
		t.Helper()
		all := f.workerStatuses(func(string) ([]tree.Node, time.Duration) { return nil, 0 })
		if len(all) != 1 || all[0].Id != "w1" {
			t.Fatalf("the fleet is %v, want w1", all)
		}
		return all[0].Problem
	}
	var logged []string
	pass := func(d time.Duration) {
		for end := now + d; now < end; now += 100 * time.Millisecond {
			f.detectLostWorkers(func(string) string { return "w2 has its share" })
			f.logNewlyLostWorkers(func(_, text string) { logged = append(logged, text) })
		}
	}
	hello()
	pass(time.Second)
	if p := problem(); p != "" {
		t.Errorf("a worker that is heard has the problem %q", p)
	}
	pass(workerLostTimeout + time.Second)
	if p := problem(); !strings.Contains(p, "lost") || !strings.Contains(p, "w2 has its share") {
		t.Errorf("a silent worker has the problem %q", p)
	}
	if len(logged) != 1 {
		t.Errorf("the log has %q, want one line", logged)
	}
	hello()
	if p := problem(); p != "" {
		t.Errorf("a worker that is back has the problem %q", p)
	}
}

// TestReportsAreLimited: callers can neither fill the memory nor the status with workers.
func TestReportsAreLimited(t *testing.T) {
	f := newWorkerRegistry(func() time.Duration { return 0 }, newChangeNotifier(), zap.NewNop())
	for i := range 2 * maxTrackedProblemWorkers {
		f.recordProblem(fmt.Sprint("w", i), "one", "NATS is silent")
	}
	f.recordProblem("w1", "two", strings.Repeat("x", 1<<20))
	if len(f.problemReports) != maxTrackedProblemWorkers {
		t.Errorf("%d reports, want %d", len(f.problemReports), maxTrackedProblemWorkers)
	}
}

func TestAWorkerThatIsTooOldIsToldSo(t *testing.T) {
	f := newWorkerRegistry(func() time.Duration { return 0 }, newChangeNotifier(), zap.NewNop())
	if err := f.handleHeartbeat(bus.Message{Envelope: &api.Envelope{From: "w1"}}, &api.Hello{ArithmeticVersion: job.ArithmeticVersion}); err != nil {
		t.Fatal(err)
	}
	told := &api.HeldResponse{}
	f.answerWorkerStatusRequest(&api.HeldRequest{Worker: "w1"}, told)
	shown := f.workerStatuses(func(string) ([]tree.Node, time.Duration) { return nil, 0 })[0]
	if told.Problem != protocol.WorkerTooOld || shown.Problem != protocol.WorkerTooOld {
		t.Errorf("the worker is told %q, and the cluster's status shows %q", told.Problem, shown.Problem)
	}
}
