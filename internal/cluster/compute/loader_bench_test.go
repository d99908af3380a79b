package compute

import (
	"testing"

	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/optim"
)

// BenchmarkFeed is a step of LeNet of 256 images on one thread: of 56×56 as they
// are, which is little but arithmetic, and of 28×28, changed and resized to 56×56,
// prepared while the worker waits for the leader, and in the background on another core.
func BenchmarkFeed(b *testing.B) {
	large := job.Input{Height: 56, Width: 56, Normalize: job.NormalizeUnit}
	changes := job.Augment{Shift: 2, Brightness: 0.2, Contrast: 0.2}
	for _, c := range []struct {
		name   string
		of     core.Manifest
		in     job.Input
		a      job.Augment
		beside bool
	}{
		{"56 as they are", core.Manifest{Channels: 1, Height: 56, Width: 56}, job.Input{Normalize: job.NormalizeUnit}, job.Augment{}, false},
		{"28 to 56, changed, in turn", core.Manifest{Channels: 1, Height: 28, Width: 28}, large, changes, false},
		{"28 to 56, changed, beside", core.Manifest{Channels: 1, Height: 28, Width: 28}, large, changes, true},
	} {
		b.Run(c.name, func(b *testing.B) { benchmarkFeed(b, c.of, c.in, c.a, c.beside) })
	}
}

func benchmarkFeed(b *testing.B, of core.Manifest, in job.Input, a job.Augment, beside bool) {
	d := of.ForRecipe()
	d.Name, d.Train, d.Test, d.Classes = "still", 1<<20, 1, 10
	r := job.Recipe{Model: "lenet-relu", Data: d, Input: in, Augment: a, Epochs: 1, Batch: 256, MicroBatches: 8}
	net, err := models.ForRecipe(r)
	if err != nil {
		b.Fatal(err)
	}
	prepared, err := core.NewPreparation(of, in, a, 1)
	if err != nil {
		b.Fatal(err)
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	j := state.NewJob("bench", r)
	c := newComputer(j, net, &core.Set{Manifest: core.Manifest{Train: d.Train}, Train: still{}, Test: still{}}, prepared, pool)
	if !beside {
		c.loader.hasIdleCores, c.loader.nextBatch = false, c.loader.currentBatch
	}
	all := tree.Node{Low: 0, High: 8}
	params := models.Zeros(net, j.UpdateRule).Params
	for t := 0; b.Loop(); t++ {
		c.Schedule(t, []tree.Node{all})
		c.ComputeBlock(&optim.State{Params: params}, t, all, make([]float32, len(params)), nil) // as a worker, which sends it
		c.PrefetchWhileIdle(neverStop)
	}
	c.StopDataLoader()
}

// still is one black image at every index.
type still struct{}

func (still) Len() int { return 1 << 20 }

func (still) Example(i int, pixels []byte) int {
	clear(pixels)
	return i % 10
}
