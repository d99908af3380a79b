//go:build long

package lab

import (
	"math"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/job"
)

func sound() ScalingOptions {
	return ScalingOptions{Model: "lenet", Batch: 256, Mode: Strong, Workers: []int{1, 2}, Replicas: []int{1}, Threads: 1, Time: 10 * time.Second}
}

func TestCheck(t *testing.T) {
	if err := sound().Check(); err != nil {
		t.Fatal(err)
	}
	for want, spoil := range map[string]func(*ScalingOptions){
		"no model":             func(o *ScalingOptions) { o.Model = "lenot" },
		`mode "odd"`:           func(o *ScalingOptions) { o.Mode = "odd" },
		"at least one number":  func(o *ScalingOptions) { o.Workers = nil },
		"65 workers":           func(o *ScalingOptions) { o.Workers = []int{65} },
		"0 coordinators":       func(o *ScalingOptions) { o.Replicas = []int{0} },
		"0 threads":            func(o *ScalingOptions) { o.Threads = 0 },
		"batch 0":              func(o *ScalingOptions) { o.Batch = 0 },
		"for each of 2":        func(o *ScalingOptions) { o.Mode, o.Batch = Weak, examples },
		"3 micro-batches":      func(o *ScalingOptions) { o.MicroBatches = 3 },
		"a measurement of 1ms": func(o *ScalingOptions) { o.Time = time.Millisecond },
		"computation of 1.5ms": func(o *ScalingOptions) { o.Simulate = 1500 * time.Microsecond },
		"a loss of NaN":        func(o *ScalingOptions) { o.Link, o.Loss = 1e9, math.NaN() },
		"a loss of 21":         func(o *ScalingOptions) { o.Link, o.Loss = 1e9, 21 },
		"add --link-rate":      func(o *ScalingOptions) { o.Loss = 1 },
		"a delay of 1s":        func(o *ScalingOptions) { o.Link, o.Delay = 1e9, time.Second },
		"links delay packets":  func(o *ScalingOptions) { o.Delay = time.Millisecond },
		`wire "fp8"`:           func(o *ScalingOptions) { o.Wire = "fp8" },
	} {
		o := sound()
		spoil(&o)
		if err := o.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want something about %q", err, want)
		}
	}
}

func TestMicroBatches(t *testing.T) {
	o := sound()
	o.Workers = []int{1, 20}
	if m := o.microBatches(1); m != 32 {
		t.Errorf("strong: %d micro-batches for up to 20 workers, want 32: all points have one recipe", m)
	}
	o.Mode = Weak
	if one, twenty := o.microBatches(1), o.microBatches(20); one != 8 || twenty != 32 {
		t.Errorf("weak: %d and %d micro-batches, want 8 and 32", one, twenty)
	}
	o.MicroBatches = 4
	if m := o.microBatches(20); m != 4 {
		t.Errorf("%d micro-batches, want the 4 that were asked for", m)
	}
}

// A point's figures follow from what was seen of the job and of its workers.
func TestFigures(t *testing.T) {
	p := ScalingPoint{Workers: 2}
	rows, samples, now := []*api.LedgerRow{{}}, []progressSample{{rows: 1}}, time.Duration(0)
	add := func(took time.Duration, evaluation bool, workers ...string) {
		now += took
		shares := []*api.Share{{High: 1}, {Worker: uint32(len(workers) - 1), Low: 1, High: 2}}
		rows = append(rows, &api.LedgerRow{Examples: 10, Shares: shares, UnixNanos: int64(now), Evaluation: evaluation, Workers: workers})
	}
	for _, ms := range []time.Duration{100, 50, 100, 100, 100} {
		add(ms*time.Millisecond, false, "w2", "w1")
		add(time.Minute, true, "w3") // must not count
		add(ms*time.Millisecond, false, "w1")
		samples = append(samples, progressSample{rows: uint64(len(rows))})
	}
	p.rate(samples, rows)
	p.count(job.Sequence{Train: 100, Epochs: 1, Batch: 10, MicroBatches: 2}, rows[1:])
	if p.ImagesPerSec != 100 || p.Min != 100 || p.Max != 200 || p.StepSeconds != 0.1 || p.Steps != 10 || p.Busy != 1.5 || p.largestShare != 0.75 || strings.Join(p.ComputedBy, " ") != "w1 w2" {
		t.Errorf("%+v", p)
	}
	worker := func(id string, up, compute, wait float64) *api.WorkerStatus {
		return &api.WorkerStatus{Id: id, Job: "ours", UpSeconds: up, ComputeSeconds: compute, WaitSeconds: wait}
	}
	before := &api.ClusterStatus{Workers: []*api.WorkerStatus{worker("w1", 10, 5, 1), worker("w2", 20, 5, 2)}}
	after := &api.ClusterStatus{Workers: []*api.WorkerStatus{worker("w1", 20, 12, 2), worker("w2", 30, 10, 5), worker("w3", 1, 1, 1)}}
	before.Workers = append(before.Workers, worker("w4", 0, 0, 0))
	after.Workers = append(after.Workers, &api.WorkerStatus{Id: "w4", Job: "another", UpSeconds: 10})
	p.shares("ours", before, after)
	if p.Compute != 0.6 || p.Wait != 0.2 || math.Abs(p.Communication-0.2) > 1e-9 {
		t.Errorf("shares %g, %g, %g", p.Compute, p.Wait, p.Communication)
	}
	before.Workers = append(before.Workers, worker("idle", 0, 0, 0))
	after.Workers = append(after.Workers, worker("idle", 10, 0, 0))
	p.shares("ours", before, after)
	if p.Compute != 0.4 || p.Wait != 14.0/30 {
		t.Errorf("shares %g, %g, %g, want an idle worker to wait", p.Compute, p.Wait, p.Communication)
	}
}

// Speed-up is over the baseline with as many replicas, and one hash is one
// up to the last step that all runs have.
func TestCompare(t *testing.T) {
	a, b, c := []byte{1}, []byte{2}, []byte{3}
	r := ScalingResult{Points: []ScalingPoint{
		{Replicas: 1, Workers: 2, ImagesPerSec: 200, chains: [][]byte{a, b, c}},
		{Replicas: 1, Workers: 4, ImagesPerSec: 300, chains: [][]byte{a, b}},
		{Replicas: 3, Workers: 2, ImagesPerSec: 100, chains: [][]byte{a, b, a}},
	}, Baselines: []Baseline{{Replicas: 1, ImagesPerSec: 100}, {Replicas: 3, ImagesPerSec: 80}}}
	r.compare()
	if !r.OneHash || r.Points[0].Digest != "02" || r.Points[2].DigestStep != 2 {
		t.Errorf("%+v", r)
	}
	if p := r.Points[1]; p.SpeedUp != 3 || p.Efficiency != 0.75 {
		t.Errorf("speed-up %g, efficiency %g", p.SpeedUp, p.Efficiency)
	}
	if p := r.Points[2]; p.SpeedUp != 1.25 || p.Efficiency != 0.625 {
		t.Errorf("speed-up %g, efficiency %g", p.SpeedUp, p.Efficiency)
	}
	r.Points[1].chains[1] = c
	if r.compare(); r.OneHash {
		t.Error("two runs that part have one hash")
	}
}

// The job of a point is one that a cluster takes.
func TestJobFile(t *testing.T) {
	for _, j := range []DigitsJob{
		{Model: "lenet", Batch: 256, MicroBatches: 8, Workers: 2},
		{Model: "alexnet", Batch: 32, MicroBatches: 8, Workers: 64, Wire: "bf16", WireUnit: 4, Simulate: 50 * time.Millisecond},
	} {
		text, err := j.file()
		if err != nil {
			t.Fatal(err)
		}
		f, err := job.Parse(text, "scaling.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if f.Model != j.Model || f.Batch != j.Batch || f.Workers.Min != j.Workers || f.SimulateComputeMS != int(j.Simulate.Milliseconds()) || f.Wire.Unit != j.WireUnit {
			t.Errorf("%s becomes %+v", text, f)
		}
	}
}

func TestWarnings(t *testing.T) {
	o := sound()
	o.Workers = []int{1, 64}
	if w := o.Warnings(); len(w) != 1 || !strings.Contains(w[0], "64 workers") {
		t.Errorf("%q", w)
	}
	o.Simulate = time.Second
	if w := o.Warnings(); len(w) != 1 || !strings.Contains(w[0], "nothing is computed") {
		t.Errorf("%q", w)
	}
}

func TestCosts(t *testing.T) {
	p := ScalingPoint{Workers: 1, Steps: 10, StepSeconds: 0.5, Compute: 0.5}
	if p.costs(ScalingOptions{Threads: 1}, 3750*time.Millisecond, 2); p.OverheadSeconds != 0.25 || p.CPUSeconds != 0.375 || p.CoreLoad != 0.25 {
		t.Errorf("computed: %+v", p)
	}
	p.ImagesPerSec, p.largestShare, p.exampleSleep = 8, 0.5, 0.15625 // two of a step's four examples
	if p.costs(ScalingOptions{Threads: 1}, 3750*time.Millisecond, 2); p.OverheadSeconds != 0.1875 || p.CoreLoad != 1 {
		t.Errorf("simulated: %+v", p)
	}
}

func TestAdded(t *testing.T) {
	var p ScalingPoint
	for _, c := range []struct {
		status string
		want   Adder
	}{
		{"added by 8 workers", ByWorkers},
		{"", ByWorkers},
		{"added by the leader, because of the workers", ByBoth},
		{"added by 8 workers", ByBoth},
	} {
		if p.added(c.status); p.AddedBy != c.want {
			t.Errorf("after %q: %s, want %s", c.status, p.AddedBy, c.want)
		}
	}
	if p.AddedWhy != "of the workers" {
		t.Errorf("the reason is %q", p.AddedWhy)
	}
}

func TestAMeasurementBeginsAnewWhileLinksAreMeasured(t *testing.T) {
	start := progressSample{at: time.Unix(0, 0), steps: 1}
	for after, want := range map[time.Duration]int{time.Minute: 0, linksPatience: 2} {
		w := sampler{start: start, samples: []progressSample{start}}
		if err := w.stepEnded(t.Context(), progressSample{at: start.at.Add(after), steps: 9, measuresLinks: true}); err != nil || len(w.samples) != want {
			t.Errorf("after %v: %d samples, want %d: %v", after, len(w.samples), want, err)
		}
	}
}

// At 1 Mbit/s the leader needs 510 s to receive eight partials of NiN.
func TestSlowLinksGetTheirTime(t *testing.T) {
	if limit := stepLimit(network(t, "nin", "").StepOf(ScalingPoint{Replicas: 3, Workers: 8, Batch: 256, MicroBatches: 8}), 1e6); limit < 2*510*time.Second {
		t.Errorf("a step may take %v", limit)
	}
}
