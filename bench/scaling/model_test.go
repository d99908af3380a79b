package scaling

import (
	"math"
	"testing"

	"convoy/gradient"
)

// toy is a step whose sums have 120 bytes, and whose 8 rows have 1 byte each.
func toy(replicas, workers int, spread bool) Step {
	form := &gradient.Form{Sums: 120, Row: 1, Products: []gradient.Product{{In: 9, Out: 10}}}
	return Step{form: form, floatBytes: 1, replicas: replicas, workers: workers, batch: 8, microBatches: 8, spread: spread}
}

func TestNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		step         Step
		all, busiest float64
	}{
		// Two of four partials pass another server. The leader serves two replicas and two workers.
		"leader": {toy(3, 4, false), 6*122 + 6*128, 4 * 128},
		// A worker sends three quarters of its sums, and a mean and two rows to six processes.
		"workers": {toy(3, 4, true), 4 * (90 + 6*32), 90 + 6*32},
		// Three workers have five nodes: [0,2); [2,4) and [4,5); [5,6) and [6,8).
		"leader, uneven":  {toy(1, 3, false), 5*120 + 8 + 3*128, 5*120 + 8},
		"workers, uneven": {toy(1, 3, true), 5*80 + 3*128, 2*80 + 3*43},
	} {
		if all, busiest := c.step.needed(); all != c.all || busiest != c.busiest {
			t.Errorf("%s: %g bytes, %g on the busiest link, want %g and %g", name, all, busiest, c.all, c.busiest)
		}
	}
}

func TestPredict(t *testing.T) {
	got := toy(3, 4, true).Predict(Host{ImagesPerSec: 2, FLOPS: 800, MessageSeconds: 0.25, Link: 8 * 94})
	want := Prediction{ComputeMS: 1000, ProductMS: 2000, LinkMS: 3000, MessagesMS: 4000, ImagesPerSec: 0.8, BusiestGradients: 282.0 / 128}
	if got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestCurves(t *testing.T) {
	free := math.Inf(1)
	for _, c := range []struct {
		model   string
		host    Host
		workers int
		cause   string
	}{
		{"nin", Host{1000, free, 0, 1e9}, 0, ""},
		// A step takes 160 ms and 0.4 ms for each worker, which is a third of it at 200.
		{"nin", Host{1000, free, 1e-4, 1e9}, 256, "messages"},
		// The leader sends 3, 3 and 4 gradients for 1, 2 and 4 workers.
		{"lenet-relu", Host{free, free, 1e-5, 1e9}, 2, "link"},
		{"alexnet", Host{1000, 1e9, 0, 1e11}, 1, "product"},
	} {
		if n, cause := network(t, c.model, "").Curve(c.host, 32).Flattens(); n != c.workers || cause != c.cause {
			t.Errorf("%s on %+v flattens at %d (%s), want %d (%s)", c.model, c.host, n, cause, c.workers, c.cause)
		}
	}
}
