//go:build long

package lab

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/lab/local"
)

func TestEachSizeTakesTheFastestLinks(t *testing.T) {
	o := ScalingOptions{Workers: []int{2, 5}, Link: 100, WorkerLinks: local.Bandwidths{100, 10, 1000, 50}}
	for _, want := range [][]int{{2}, {0, 2}, {0, 2, 4}, {0, 2, 3, 4}, {0, 1, 2, 3, 4}} {
		if got := o.fastestWorkers(len(want)); !slices.Equal(got, want) {
			t.Errorf("workers %v, want %v", got, want)
		}
	}
}

// Alone, w1 computes an example for 2 ms, and spends 8 ms more on its link.
func TestEvidenceRaisesTheBaseline(t *testing.T) {
	worker := func(exampleMS, bandwidth float64) *api.WorkerTiming {
		return &api.WorkerTiming{ExampleSeconds: exampleMS / 1000, SendBandwidth: bandwidth, ThinLink: bandwidth == 1}
	}
	for name, c := range map[string]struct {
		w1, w2              *api.WorkerTiming
		both, largest, want float64
		warning             string
	}{
		"noise":                 {worker(2, 8), worker(1.9, 12), 210, 0.5, 100, ""},
		"the other is slower":   {worker(2, 8), worker(6, 8), 120, 0.75, 100, ""},
		"fast cores, slow link": {worker(2, 8), worker(0.5, 1), 120, 0.5, 100, ""},
		"idle on a slow link":   {worker(2, 8), worker(0, 1), 100, 1, 100, ""},
		"slow cores":            {worker(4, 8), worker(1, 8), 120, 0.75, 1000 / 8.5, "w2 would reach about 118"},
		"slow link":             {worker(0, 1), worker(2, 16), 120, 0.5, 400, "w2 would reach about 400"},
		"impossible efficiency": {worker(2, 8), worker(2, 8), 300, 0.5, 150, "the busiest of 2 workers reached 150"},
		"one did all":           {worker(2, 8), worker(2, 8), 180, 1, 180, "the busiest of 2 workers reached 180"},
		"no survey":             {nil, nil, 180, 0.5, 100, "w1 was not compared with w2:"},
	} {
		r := calm(100, c.both)
		r.Baselines[0].measured.timings = timings{"w1": worker(2, 0)}
		r.Points[1].largestShare, r.Train = c.largest, TrainBaseline{}
		r.Baselines[0].measured.StepSeconds = 0.1
		r.survey = timings{"w1": c.w1, "w2": c.w2}
		r.unsurveyed = r.survey.unknown([]*api.WorkerStatus{{Id: "w1"}, {Id: "w2"}})
		r.compare()
		if got := r.Points[1].SpeedUp; math.Abs(got-c.both/c.want) > 1e-9 {
			t.Errorf("%s: a speed-up of %g, want %g", name, got, c.both/c.want)
		}
		if got := r.disturbances(); len(got) != min(1, len(c.warning)) || !strings.Contains(strings.Join(got, ""), c.warning) {
			t.Errorf("%s: warnings %q, want only %q", name, got, c.warning)
		}
	}
}

func TestAnExampleSleepsEquallyLongInWeakScaling(t *testing.T) {
	for _, microBatches := range []int{0, 2} {
		o := withSubject(t, "batch=16", "simulate_compute_ms=800")
		o.Mode, o.MicroBatches = Weak, microBatches
		for _, workers := range []int{1, 3, 7, 12} {
			j, err := o.trial(workers)
			if err != nil {
				t.Fatal(err)
			}
			if got := j.exampleSleep(workers); math.Abs(got-0.05) > 1e-9 {
				t.Errorf("%d workers, %d micro-batches: %g s, want 0.05", workers, j.Recipe.MicroBatches, got)
			}
		}
	}
}

func TestASleepBeyondTheLimitIsAddedToTheStep(t *testing.T) {
	o := withSubject(t, "batch=16", "micro_batches=8", "simulate_compute_ms=8000")
	o.Mode, o.Workers = Weak, []int{7, 8}
	j, err := o.trial(7)
	if err := errors.Join(err, o.Check()); err != nil {
		t.Fatal(err)
	}
	if w := o.sleepWarnings(); len(w) != 1 || !strings.Contains(w[0], "7 workers needs 14s") {
		t.Errorf("warnings %q, want one about 7 workers", w)
	}
	const batch = 7 * 16.0
	p := ScalingPoint{Workers: 7, StepSeconds: 11, ImagesPerSec: batch / 11, Communication: 1.0 / 11, largestShare: 0.25, exampleSleep: j.exampleSleep(7)}
	p.extendSleep(o)
	for _, seconds := range []float64{p.StepSeconds, batch / p.ImagesPerSec, 1 / p.Communication} {
		if math.Abs(seconds-15) > 1e-9 {
			t.Errorf("%+v, want a step of 14 s and 1 s of overhead", p)
		}
	}
}
