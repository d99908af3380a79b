package models

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"convoy/internal/numeric/rng"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/kernels"
	"convoy/nn"
)

// A step is a training step of a model as it is measured: a batch of 8
// micro-batches of random grey images, and what computing its gradient takes.
// All parameters are 0.
type step struct {
	net          *nn.Net
	pass         *nn.Pass
	params, grad []float32
	batch        nn.Batch
}

// assisted stands behind the name of a model that is to have its auxiliary
// classifiers.
const assisted = ", auxiliary classifiers"

func newStep(t testing.TB, name string, side, examples, threads int) *step {
	name, auxiliary := strings.CutSuffix(name, assisted)
	model, err := Lookup(name)
	if err != nil {
		t.Fatal(err)
	}
	layers := model.Layers
	if auxiliary {
		layers = model.Auxiliary
	}
	net, err := nn.Build(layers(10), nn.Shape{C: 1, H: side, W: side}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pool := kernels.NewPool(threads)
	t.Cleanup(pool.Close)
	form := net.Form(examples)
	s := &step{
		net: net, pass: net.NewPass(pool),
		params: kernels.Floats(net.NumParams()), grad: kernels.Floats(form.Len(examples)),
		batch: nn.Batch{Images: make([]float32, examples*side*side), Labels: make([]int32, examples), Seed: 1, Form: form},
	}
	random := rng.At(5, rng.Digits, 0, 0)
	for i := range s.batch.Images {
		s.batch.Images[i] = random.Float32()
	}
	for i := range s.batch.Labels {
		s.batch.Labels[i] = int32(i % 10)
	}
	for m := 0; m <= microBatches; m++ {
		s.batch.Cuts = append(s.batch.Cuts, m*examples/microBatches)
	}
	return s
}

func (s *step) take() {
	s.batch.Step++
	s.pass.Gradient(s.params, s.batch, s.grad)
}

// measured are the sizes of the models' benchmarks, and the side of small images
// that serve for tests.
var measured = []struct {
	name                   string
	side, examples, little int
}{
	{"lenet", 28, 256, 28},
	{"lenet-relu", 28, 256, 28},
	{"lenet5", 32, 256, 32},
	{"alexnet", 224, 32, 67},
	{"alexnet-2012", 227, 32, 67},
	{"vgg11/4", 224, 32, 32},
	{"vgg11", 224, 8, 32},
	{"nin", 224, 32, 67},
	{"googlenet", 96, 32, 32},
	{"googlenet" + assisted, 96, 32, 80},
	{"resnet20", 32, 128, 16},
	{"densenet-d2l", 32, 32, 32},
	{"mobilenet-v2", 64, 32, 40},
	{"convnext-atto", 64, 32, 32},
}

// light reports whether a model of measured is cheap on small images. The others have millions of
// parameters at any size of the input.
func light(name string) bool {
	return !slices.ContainsFunc([]string{"alexnet", "vgg", "nin", "googlenet", "convnext"}, func(family string) bool { return strings.HasPrefix(name, family) })
}

// TestStepAllocatesNothing, once the buffers have grown.
func TestStepAllocatesNothing(t *testing.T) {
	skip.Under(t, skip.Emulation, "memory is allocated alike everywhere")
	for _, m := range measured {
		examples := min(m.examples, 9)
		for _, side := range slices.Compact([]int{m.little, m.side}) {
			if m.name == "vgg11" && side == m.little {
				continue // twice 500 MB, and vgg11/4 has the same layers
			}
			t.Run(fmt.Sprintf("%s, %d examples of %d×%d", m.name, examples, side, side), func(t *testing.T) {
				skip.Case(t, light(m.name) && side == m.little)
				s := newStep(t, m.name, side, examples, 2)
				s.take()
				if n := testenv.FewAllocs(s.take); n != 0 && !skip.Race.On() {
					t.Errorf("%d allocations in a step, want none", n)
				}
			})
		}
	}
}

// TestMemory holds what Net.Memory tells against the heap after a step.
func TestMemory(t *testing.T) {
	skip.Under(t, skip.Emulation, "memory is allocated alike everywhere")
	for _, m := range measured {
		if m.name == "vgg11" {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			skip.Case(t, light(m.name))
			before := heap()
			s := newStep(t, m.name, m.little, 9, 1)
			s.take()
			got, want := heap()-before, s.net.Memory(9, microBatches)
			runtime.KeepAlive(s)
			// The work space, which the pool keeps, tables and rounding up come on top.
			workSpace := heap() - before
			parameters := want.Parameters + want.Gradient
			rest := want.Total() - parameters
			if low, high := parameters+rest*98/100, parameters+rest*105/100+workSpace+slack; got < low || got > high {
				t.Errorf("the heap grows by %d bytes, want between %d and %d: %+v", got, low, high, want)
			}
		})
	}
}

// TestSplitMemory: teams hold no more than Memory and SplitMemory say, also for a worker with an uneven
// share, whose nodes differ.
func TestSplitMemory(t *testing.T) {
	skip.Under(t, skip.Emulation, "memory is allocated alike everywhere")
	const examples, threads = 64, microBatches
	s := newStep(t, "resnet20", 32, examples, threads)
	m := s.net.Memory(examples, microBatches)
	low, workSpace := m.Packed+m.Activations+m.Gradients, threads*int(memoryEstimator{net: s.net}.scratchBytesPerThread())
	before := heap()
	// A team allocates when it first gets a block, and on a busy machine the other teams may take all blocks.
	for steps := 0; steps < 50 && heap()-before <= low; steps++ {
		s.take()
	}
	s.batch = s.batch.Slice(0, examples/2)
	s.batch.Cuts = s.batch.Cuts[:microBatches/2+1]
	s.take()
	got := heap() - before
	runtime.KeepAlive(s)
	if high := low + s.net.SplitMemory(examples, microBatches, threads) + workSpace; got <= low || got > high {
		t.Errorf("the heap grows by %d bytes, want between %d and %d", got, low, high)
	}
}

const slack = 1 << 20

func heap() int {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}
