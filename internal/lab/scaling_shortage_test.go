//go:build long

package lab

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"convoy/api"
	"convoy/internal/system/sleep"
)

// fixedStatus is a cluster that never changes.
type fixedStatus struct {
	job     *api.JobStatus
	workers []*api.WorkerStatus
}

func (f fixedStatus) Status(context.Context, string) (*api.JobStatus, error) { return f.job, nil }

func (f fixedStatus) Cluster(context.Context) (*api.ClusterStatus, error) {
	return &api.ClusterStatus{Workers: f.workers}, nil
}

func TestASizeFailsSoonIfItLacksWorkers(t *testing.T) {
	type workers = []*api.WorkerStatus
	w1, w2 := &api.WorkerStatus{Id: "w1", Job: "ours"}, &api.WorkerStatus{Id: "w2", Job: "ours"}
	idle, taken := &api.WorkerStatus{Id: "w2"}, &api.WorkerStatus{Id: "w2", Job: "theirs"}
	running := &api.JobStatus{Step: 7}
	for name, c := range map[string]struct {
		cluster fixedStatus
		want    []string // in the error; none if the size is measured
	}{
		"all workers":           {fixedStatus{running, workers{w1, w2}}, nil},
		"a slow start":          {fixedStatus{&api.JobStatus{Reason: "preparing the first state"}, workers{w1, idle}}, nil},
		"left before the start": {fixedStatus{&api.JobStatus{Place: 1, Reason: "it needs 2"}, workers{{Id: "w1"}}}, []string{"w2 has left", "it needs 2", "cluster status", "--workers"}},
		"far back in the queue": {fixedStatus{&api.JobStatus{Reason: "waiting for workers: in use by theirs"}, workers{taken}}, []string{"job pause theirs"}},
		"shared after a step":   {fixedStatus{running, workers{w1, taken}}, []string{"w2 works on job theirs", "job pause theirs"}},
		"lost after a step":     {fixedStatus{running, workers{w1, {Id: "w2", Problem: "lost"}}}, []string{"w2 has a problem (lost)"}},
		"withheld after a step": {fixedStatus{running, workers{w1, idle}}, []string{"did not have 2 workers for 15s; bring back"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, began := shortageWatch{cluster: c.cluster, job: "ours", needed: 2, knownWorkers: workers{w1, w2}}, time.Now()
			err := w.during(t.Context(), func(ctx context.Context) error {
				sleep.For(ctx, longPatience)
				return ctx.Err()
			})
			if (err == nil) != (c.want == nil) {
				t.Fatalf("%s: the error is %v, want %q", name, err, c.want)
			}
			for _, want := range c.want {
				if took := time.Since(began); !strings.Contains(err.Error(), want) || took != shortagePatience {
					t.Errorf("%s: %q after %v, want %q after %v", name, err, took, want, shortagePatience)
				}
			}
		})
	}
}

func TestAMeasurementBeginsAgainAfterAShortage(t *testing.T) {
	start := progressSample{at: time.Unix(0, 0), steps: 1}
	w := sampler{start: start, samples: []progressSample{start}, shortages: new(atomic.Int64)}
	wantSamples := func(steps uint64, want int) {
		t.Helper()
		if err := w.stepEnded(t.Context(), progressSample{at: time.Unix(int64(steps), 0), steps: steps}); err != nil || len(w.samples) != want {
			t.Errorf("after step %d: %d samples, want %d: %v", steps, len(w.samples), want, err)
		}
	}
	wantSamples(9, 2)
	w.shortages.Add(1)
	wantSamples(10, 0)
	wantSamples(11, 0) // the warm-up is repeated too
}
