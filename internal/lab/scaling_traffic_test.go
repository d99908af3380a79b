//go:build long

package lab

import (
	"testing"

	"convoy/internal/lab/local"
)

const lenetFloats = 61706 // parameters, and so elements of a gradient

func network(t *testing.T, model, wire string) Network {
	t.Helper()
	j, err := DigitsJob{Model: model, Batch: 256, MicroBatches: 8, Workers: 1, Wire: wire}.trial()
	if err != nil {
		t.Fatal(err)
	}
	n, err := networkOf(j.Recipe)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestTraffic(t *testing.T) {
	const gradient = 4 * lenetFloats
	before := map[string]local.Traffic{"r1": {Sent: 7, Received: 5}, "w2": {}, "w10": {}}
	after := map[string]local.Traffic{
		"r1":  {Sent: 7 + 10*gradient, Received: 5 + 60*gradient},
		"w10": {Sent: 30 * gradient, Received: 10 * gradient},
		"w2":  {Sent: 50 * gradient, Headers: 15 * gradient},
	}
	p := ScalingPoint{Replicas: 2, Workers: 2, Batch: 256, MicroBatches: 8, Steps: 10}
	got := network(t, "lenet-relu", "").StepOf(p).traffic(before, after, p.Steps)
	if got.GradientBytes != gradient || got.BusiestLink != "r1 in" || got.BusiestGradients != 6 {
		t.Errorf("%+v", got)
	}
	// The gradient goes to r2, w1 and w2. The partial of w1 takes one link, that of w2 two.
	if got.CarriedBytes != 9*gradient || got.NeededBytes != 6*gradient || got.CarriedNeeded != 1.5 || got.PayloadNeeded != 1.25 {
		t.Errorf("carried %g, needed %g bytes, ratios %g and %g", got.CarriedBytes, got.NeededBytes, got.CarriedNeeded, got.PayloadNeeded)
	}
	if l := got.Links; len(l) != 3 || l[0] != (Link{"r1", 6 * gradient, gradient}) || l[1].Name != "w2" || l[2].Name != "w10" {
		t.Errorf("links %+v", l)
	}
	if half := network(t, "lenet-relu", "bf16").StepOf(p).bytes(p.Batch); half != gradient/2 {
		t.Errorf("a gradient of %g bytes in bfloat16", half)
	}
}
