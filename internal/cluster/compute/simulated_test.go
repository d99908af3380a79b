package compute

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failpoint"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

func TestReleasesAreThoseOfARealPass(t *testing.T) {
	pool := kernels.NewPool(1)
	defer pool.Close()
	for _, name := range []string{"lenet-relu", "resnet20", "mobilenet-v2"} {
		model, err := models.Lookup(name)
		if err != nil {
			t.Fatal(err)
		}
		net, err := nn.Build(model.Layers(3), nn.Shape{C: model.Input.C, H: 32, W: 32}, nn.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var want []int
		b := nn.Batch{Images: make([]float32, 2*net.Input().Len()), Labels: make([]int32, 2), Cuts: []int{0, 2}}
		b.Final = func(from int) { want = append(want, from) }
		net.NewPass(pool).Gradient(make([]float32, net.NumParams()), b, make([]float32, net.NumParams()))

		releases := gradientReadyPointsOf(net)
		if got := lists.Map(releases, func(r gradientReadyPoint) int { return r.gradientFinalFromOffset }); !slices.Equal(got, want) {
			t.Errorf("%s: final from %v, but in a real pass from %v", name, got, want)
		}
		shares := lists.Map(releases, func(r gradientReadyPoint) float64 { return r.timeFraction })
		if !slices.IsSorted(shares) || shares[0] < 1.0/3 || shares[len(shares)-1] >= 1 {
			t.Errorf("%s: releases at %v, want them in order within the backward pass", name, shares)
		}
	}
}

// simulateNode computes the four micro-batches of a job's first step on a fake clock. It returns
// when the gradient's parts were final, and last the end.
func simulateNode(t *testing.T, late time.Duration, change func(*job.Recipe)) (moments []time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		pool := kernels.NewPool(1)
		defer pool.Close()
		j := testJob()
		j.Recipe.Layers = job.List(nn.Chain{nn.Flatten{}, nn.Linear{Out: 64}, nn.Linear{Out: 64}, nn.Linear{Out: 2}})
		j.Recipe.SimulateComputeMS = 1000
		change(&j.Recipe)
		net, err := models.ForRecipe(j.Recipe)
		if err != nil {
			t.Fatal(err)
		}
		set := &core.Set{Manifest: core.Manifest{Classes: 2, Channels: 1, Height: 1, Width: 1, Train: 37, Test: 3}, Train: indexed(37), Test: indexed(3)}
		c, err := New(t.Context(), j, net, set, nil, pool)
		if err != nil {
			t.Fatal(err)
		}
		defer c.StopDataLoader()
		c.simulation.clock.cpuTimePerCore = nil // it reads a real clock
		block, began := tree.Node{Low: 0, High: 4}, time.Now()
		grad := slices.Repeat([]float32{1}, c.GradientLen(0, block))
		c.SetSimulatedTiming(0, late)
		c.Schedule(0, []tree.Node{block})
		sums := c.ComputeBlock(nil, 0, block, grad, func(from int) {
			if moments = append(moments, time.Since(began)); slices.Contains(grad[from:], 1) {
				t.Errorf("the gradient is not final from %d on", from)
			}
		})
		if moments = append(moments, time.Since(began)); sums.Examples != 10 || slices.Contains(grad, 1) {
			t.Errorf("%+v, want 10 examples and zeros", sums)
		}
	})
	return moments
}

func TestSimulatedPassReleasesLayers(t *testing.T) {
	const ms = time.Millisecond
	same := func(*job.Recipe) {}
	inUnits := func(r *job.Recipe) { r.Wire, r.WireUnit = job.WireBFloat16, 1 }
	for _, speed := range []string{"", "speed:1ms:100ms"} {
		if err := failpoint.Arm(speed); err != nil {
			t.Fatal(err)
		}
		whole, late, rounded := simulateNode(t, 0, same), simulateNode(t, 200*ms, same), simulateNode(t, 0, inUnits)
		if err := failpoint.Arm(""); err != nil {
			t.Fatal(err)
		}
		if len(whole) != 3 || whole[0] < 333*ms || whole[1] <= whole[0] || whole[1] >= whole[2] || whole[2] != 1000*ms {
			t.Errorf("%q: moments %v, want two in the backward pass and the end after 1s", speed, whole)
		}
		if want := lists.Map(whole, func(at time.Duration) time.Duration { return at - 200*ms }); !slices.Equal(late, want) {
			t.Errorf("%q: moments %v after waiting 200ms for a core, want %v", speed, late, want)
		}
		if len(rounded) != 3 || rounded[0] < 750*ms || rounded[2] != 1000*ms {
			t.Errorf("%q: moments %v with four units, want all in the last one", speed, rounded)
		}
	}
}

func TestAShortBatchSleepsLess(t *testing.T) {
	moments := simulateNode(t, 0, func(r *job.Recipe) { r.Batch = 40 }) // the step keeps its ten examples
	if end := moments[len(moments)-1]; end != 250*time.Millisecond {
		t.Errorf("a quarter of a batch takes %v, want a quarter of 1s", end)
	}
}

func TestOtherWorkLengthensASleep(t *testing.T) {
	const s = time.Second
	for work, want := range map[time.Duration]time.Duration{0: 4 * s, s: 5 * s, 9 * s: 8 * s} {
		synctest.Test(t, func(t *testing.T) {
			worked, began := time.Minute, time.Now()
			c := simulatedClock{cpuTimePerCore: func() time.Duration { return worked }}
			defer c.startComputation(nil)()
			worked += work
			if c.sleep(4 * s); time.Since(began) != want {
				t.Errorf("4s beside %v of other work take %v, want %v", work, time.Since(began), want)
			}
		})
	}
}
