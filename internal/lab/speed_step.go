package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"time"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/threads"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// StepOptions are the settings of Step.
type StepOptions struct {
	Model        string
	Direct       bool          // only use the direct algorithm for convolutions
	Precision    string        // job.PrecisionMixed, or else float32
	Batch        int           // examples
	MicroBatches int           // a power of two
	Threads      int           // goroutines of the kernels
	Time         time.Duration // for all measurements; each takes at least one step
	Net          *nn.Net       // a job's network, which Model, Direct and Precision then only describe; or nil
	LayerTimes   bool          // also time each operator, which takes Time again
	Device       nn.Device     // computes the gradient in place of the CPU; or nil
}

// Check returns an error for the first invalid option, including the model's name.
func (o StepOptions) Check() error {
	if _, err := models.Lookup(o.Model); err != nil && o.Net == nil {
		return err
	}
	switch {
	case o.LayerTimes && o.Device != nil:
		return errors.New("only layers on the CPU can be timed: leave out --layer-times or --device")
	case o.Batch < 1 || o.Batch > maxBatch:
		return errBatch(o.Batch)
	case o.MicroBatches < 1 || o.MicroBatches > 1024 || o.MicroBatches&(o.MicroBatches-1) != 0:
		return fmt.Errorf("%d micro-batches: want a power of two, 1 to 1024", o.MicroBatches)
	}
	return checkRun(o.Threads, o.Time)
}

const maxBatch = 1 << 20

func errBatch(n int) error { return fmt.Errorf("batch %d: want 1 to %d examples", n, maxBatch) }

// checkRun checks the options that all measurements share.
func checkRun(threads int, length time.Duration) error {
	switch {
	case threads < 1 || threads > 1024:
		return fmt.Errorf("%d threads: want 1 to 1024", threads)
	case length <= 0 || length > time.Hour:
		return fmt.Errorf("a measurement of %v: want more than nothing and at most an hour", length)
	}
	return nil
}

// StepResult is the result of Step.
type StepResult struct {
	Model          string  `json:"model"`
	Algorithm      string  `json:"algorithm"` // auto or direct
	Batch          int     `json:"batch"`
	MicroBatches   int     `json:"micro_batches"`
	Threads        int     `json:"threads"`
	Implementation string  `json:"implementation"`        // of the CPU's kernels
	Device         string  `json:"device"`                // the name of the GPU that computed all measured steps, or cpu
	DeviceNote     string  `json:"device_note,omitempty"` // why the CPU computed in place of StepOptions.Device
	Precision      string  `json:"arithmetic"`            // fp32 or mixed
	ImagesPerSec   float64 `json:"images_per_second"`     // median
	Min            float64 `json:"min_images_per_second"` // images/s
	Max            float64 `json:"max_images_per_second"`
	GFLOPS         float64 `json:"gflops"`       // of the median
	Seconds        float64 `json:"step_seconds"` // a step
	Loss           float64 `json:"train_loss"`   // of the last step

	LayerTimes *LayerTimes `json:"layer_times,omitempty"`
}

// Step measures a worker's training step without the network: the gradient (with packing,
// dropout and the sum over micro-batches), its division by the number of examples, its
// digest, the update, and the digest of the state in the steps in which a job needs it.
// Images and labels are random and always the same. A built-in model has ten classes.
func Step(ctx context.Context, o StepOptions) (StepResult, error) {
	if err := o.Check(); err != nil {
		return StepResult{}, err
	}
	net, _, err := o.network()
	if err != nil {
		return StepResult{}, err
	}
	r, err := o.measure(ctx, net)
	if err != nil || !o.LayerTimes {
		return r, err
	}
	runtime.GC() // the second stepper reuses the first one's memory
	pool := threads.NewTimedPool(threads.Usable(o.Threads))
	times, err := timeParts(ctx, pool, o.Time, newStepper(net, (*kernels.Pool)(pool), o).step)
	r.LayerTimes = times.byOperator(net, net.Plan().Training)
	return r, err
}

// measure times whole steps of a network.
func (o StepOptions) measure(ctx context.Context, net *nn.Net) (StepResult, error) {
	pool := kernels.NewPool(threads.Usable(o.Threads)) // as in a worker
	defer pool.Close()
	var deviceNote string
	net = net.On(o.Device, func(message string) { deviceNote = message })
	s := newStepper(net, pool, o)
	s.step() // all buffers grow, and a GPU compiles its kernels and runs its self-check
	device := deviceName(net)
	seconds, err := sample(ctx, o.Time, s.step)
	if err != nil {
		return StepResult{}, err
	}
	if deviceName(net) != device {
		return StepResult{}, fmt.Errorf("the GPU failed during the measurement: %s", deviceNote)
	}
	if math.IsNaN(s.loss) || math.IsInf(s.loss, 0) {
		return StepResult{}, errors.New("the loss is NaN: the kernels compute wrongly, or the learning rate of the measurement is too high")
	}
	images := float64(o.Batch)
	median := Median(seconds)
	return StepResult{
		Model: o.Model, Algorithm: algorithm(o.Direct), Batch: o.Batch, MicroBatches: o.MicroBatches, Threads: o.Threads,
		Precision: cmp.Or(o.Precision, job.PrecisionFloat32), Implementation: kernels.Implementation(), Device: device, DeviceNote: deviceNote,
		ImagesPerSec: images / median, Min: images / seconds[len(seconds)-1], Max: images / seconds[0],
		GFLOPS:  float64(stepFLOPs(net)) * images / median / 1e9,
		Seconds: median, Loss: s.loss,
	}, nil
}

// deviceName returns the name of the device on which a network computes at present.
func deviceName(net *nn.Net) string {
	if device := net.Device(); device != nil {
		return device.Name()
	}
	return "cpu"
}

// network returns the network and the memory of its step, unless that does not fit.
func (o StepOptions) network() (net *nn.Net, _ nn.Memory, err error) {
	if net = o.Net; net == nil {
		net, err = build(o.Model, nn.Options{Direct: o.Direct, Mixed: o.Precision == job.PrecisionMixed})
	}
	if err != nil {
		return nil, nn.Memory{}, err
	}
	m := net.Memory(o.Batch, o.MicroBatches) // the optimizer's velocity and work space come on top
	return net, m, afford(o.Model, o.Batch, (m.Total()+m.Parameters)/5*6)
}

// afford returns an error if a measurement of the given size does not fit into memory, beside
// what the process holds for another one.
func afford(model string, batch, bytes int) error {
	var held runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&held)
	bytes += int(held.HeapAlloc)
	return host.Afford(fmt.Sprintf("measuring %s with %d examples", model, batch), int64(bytes), "take a smaller batch or model")
}

// Built-in models have these classes, and all measurements use this seed.
const (
	classes = 10
	seed    = 1
)

// build returns the model for ten classes and images of its usual size. They are grey for the
// networks from before batch normalisation, as in the course that compares those. Among the
// later ones, only ConvNeXt has no batch normalisation, and so no size of micro-batches.
func build(name string, o nn.Options) (*nn.Net, error) {
	model, err := models.Lookup(name)
	if err != nil {
		return nil, err
	}
	input := model.Input
	if job.DefaultsFor(name, job.Data{}).MicroBatch == 0 && !strings.HasPrefix(name, "convnext") {
		input.C = 1
	}
	return model.Build(classes, input, o)
}

// algorithm returns the job file's name of a choice.
func algorithm(direct bool) string {
	if direct {
		return "direct"
	}
	return "auto"
}

// stepFLOPs returns the operations of a training step for one example: the forward pass and
// both gradients of each layer, without the gradient of the network's input.
func stepFLOPs(net *nn.Net) int {
	first := 0
	for _, l := range net.Layers() {
		first = cmp.Or(first, l.MACs)
	}
	return 2 * (3*net.MACs() - first)
}

// A stepper takes step after step on the same examples.
type stepper struct {
	pool       *threads.Pool
	trainState *state.TrainState
	pass       *nn.Pass
	batch      nn.Batch
	grad       []float32
	loss       float64 // mean of the last step
}

// steadyState is the state to start measuring from, because a job computes the digests of
// its first states more often.
const steadyState = 16

func newStepper(net *nn.Net, pool *kernels.Pool, o StepOptions) *stepper {
	j := state.NewJob("bench", job.Recipe{
		Model:  o.Model,
		Data:   job.Data{Name: "random", Train: o.Batch << 20, Test: 1, Classes: net.Classes()},
		Epochs: 1, Batch: o.Batch, MicroBatches: o.MicroBatches, Seed: seed, Algorithm: algorithm(o.Direct),
		Optimizer: job.Optimizer{LR: 0.001},
		Wire:      job.WireFloat32, ArithmeticVersion: job.ArithmeticVersion,
	}.WithFactors(net.Layout()))
	initial := models.Zeros(net, j.UpdateRule)
	net.Init(seed, initial.Params)
	s := &stepper{
		pool:       (*threads.Pool)(pool),
		trainState: state.NewTrainState(j, initial, steadyState, digest.Sum{}),
		pass:       net.NewPass(pool),
		batch:      randomBatch(net, o.Batch, o.MicroBatches),
	}
	s.batch.Form = s.trainState.GradientLayout()
	s.grad = make([]float32, s.trainState.GradientLen(steadyState))
	s.trainState.UseThreads(pool)
	return s
}

// randomBatch returns n examples in m micro-batches, with normally distributed pixels and
// uniformly distributed labels.
func randomBatch(net *nn.Net, n, m int) nn.Batch {
	b := nn.Batch{
		Images: noise(n * net.Input().Len()), Labels: make([]int32, n),
		Cuts: tree.Cuts(n, m), Seed: seed,
	}
	r := rand.New(rand.NewPCG(seed, 0))
	for i := range b.Labels {
		b.Labels[i] = r.Int32N(int32(net.Classes()))
	}
	return b
}

func (s *stepper) step() {
	s.batch.Step = s.trainState.Step()
	sums := s.pass.Gradient(s.trainState.State().Params, s.batch, s.grad)
	s.pool.Begin("mean and digest of the gradient", "")
	row, _ := s.trainState.AverageGradient(s.grad, nil, digest.Sums(sums))
	s.pool.Begin("update", "")
	s.trainState.Apply(&state.Gradient{LedgerRow: row, Data: s.grad})
	s.trainState.DropLedgerRowsBefore(s.trainState.Step())
	s.loss = sums.Loss / float64(sums.Examples)
}
