package lab

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"convoy/kernels"
	"convoy/nn"
)

// KernelOptions are the settings of Kernels.
type KernelOptions struct {
	Model   string // "" for all
	Direct  bool
	Mixed   bool
	Batch   int // 0 for each model's DefaultBatch
	Threads int
	Time    time.Duration // of each direction of each layer
}

func (o KernelOptions) network() nn.Options { return nn.Options{Direct: o.Direct, Mixed: o.Mixed} }

// Peak is the highest speed of the machine.
type Peak struct {
	Implementation string  `json:"implementation"`
	Threads        int     `json:"threads"`
	GFLOPS         float64 `json:"peak_gflops"`       // of all threads
	IntegerGOPS    float64 `json:"peak_integer_gops"` // of 16-bit integers
	GHz            float64 `json:"gigahertz"`         // 0 if it cannot be measured
	BytesPerSecond float64 `json:"bytes_per_second"`  // reading MemoryBytes; 0 if they do not fit
}

// KernelRate is the result for one direction of a layer.
type KernelRate struct {
	Seconds    float64 `json:"seconds"` // median
	MinSeconds float64 `json:"min_seconds"`
	MaxSeconds float64 `json:"max_seconds"`
	GFLOPS     float64 `json:"gflops"` // of the direct algorithm, over the median
	PeakShare  float64 `json:"peak_share"`
	Limit      *Limit  `json:"limit,omitempty"` // only of a layer
}

// LayerResult is the result for one layer. Layers that run in the lanes compute both gradients
// together: BackwardWeights has their time, BackwardData none.
type LayerResult struct {
	Layer
	Algorithm       string     `json:"algorithm"`
	PackSeconds     float64    `json:"pack_seconds"` // once a step, for all directions
	Forward         KernelRate `json:"forward"`
	BackwardData    KernelRate `json:"backward_data"`
	BackwardWeights KernelRate `json:"backward_weights"` // bias included
}

// NetworkResult is the result for a whole network.
type NetworkResult struct {
	Model   string     `json:"model"`
	Batch   int        `json:"batch"`
	Forward KernelRate `json:"forward"` // including loss and packing
	// TrainingLimit is the throughput, in images per second, of a step in which each layer
	// reaches its limits, and nothing else takes time.
	TrainingLimit float64 `json:"limit_images_per_second"`
}

// KernelsResult is the result of Kernels.
type KernelsResult struct {
	Peak
	Layers   []LayerResult   `json:"layers"`
	Networks []NetworkResult `json:"networks"`
}

// A KernelsReport receives each result of Kernels when it is ready.
type KernelsReport interface {
	Peak(Peak) error
	Layer(LayerResult) error
	Network(NetworkResult) error
}

// Check returns an error for the first invalid option.
func (o KernelOptions) Check() error {
	if o.Batch < 0 || o.Batch > maxBatch {
		return errBatch(o.Batch)
	}
	if _, err := Layers(o.Model, o.Batch); err != nil {
		return err
	}
	return checkRun(o.Threads, o.Time)
}

// Kernels measures the peak and the memory, then each layer, then the networks' forward passes.
func Kernels(ctx context.Context, o KernelOptions, report KernelsReport) error {
	if err := o.Check(); err != nil {
		return err
	}
	for _, name := range names(o.Model) { // a step has all that its layers have
		net, err := build(name, o.network())
		if batch := cmp.Or(o.Batch, DefaultBatch(name)); err == nil {
			err = afford(name, batch, net.Memory(batch, 1).Total())
		}
		if err != nil {
			return err
		}
	}
	p := Peak{Implementation: kernels.Implementation(), Threads: o.Threads}
	p.GFLOPS, p.GHz = kernels.Peak(o.Threads, 800*time.Millisecond)
	p.IntegerGOPS = kernels.IntegerPeak(o.Threads, 400*time.Millisecond)
	pool := kernels.NewPool(o.Threads)
	defer pool.Close()
	var err error
	if p.BytesPerSecond, err = memoryBandwidth(ctx, pool); err != nil {
		return err
	}
	if err := report.Peak(p); err != nil {
		return err
	}
	list, err := Layers(o.Model, o.Batch)
	if err != nil {
		return err
	}
	measured := limits{}
	for _, l := range list {
		r, err := measure(ctx, pool, l, o, p)
		if err != nil {
			return err
		}
		measured[l.geometry()] = r
		if err := report.Layer(r); err != nil {
			return err
		}
	}
	for _, name := range names(o.Model) {
		r, err := measureNetwork(ctx, pool, name, o, p, measured)
		if err != nil {
			return err
		}
		if err := report.Network(r); err != nil {
			return err
		}
	}
	return nil
}

// measureNetwork measures the forward pass of a whole network.
func measureNetwork(ctx context.Context, pool *kernels.Pool, name string, o KernelOptions, p Peak, measured limits) (NetworkResult, error) {
	r := NetworkResult{Model: name, Batch: cmp.Or(o.Batch, DefaultBatch(name))}
	net, err := build(name, o.network())
	if err != nil {
		return r, err
	}
	params := make([]float32, net.NumParams())
	net.Init(seed, params)
	pass, batch := net.NewPass(pool), randomBatch(net, r.Batch, 1)
	seconds, err := sample(ctx, o.Time, func() { pass.Evaluate(params, batch) })
	if err != nil {
		return r, err
	}
	r.Forward = rate(seconds, 2*r.Batch*net.MACs(), p)
	r.TrainingLimit = measured.training(layersOf(net, name, r.Batch))
	return r, nil
}

// The directions of a layer.
const (
	pack = iota
	forward
	backwardData
	backwardWeights
	directions
)

// measure measures all directions of one layer.
func measure(ctx context.Context, pool *kernels.Pool, l Layer, o KernelOptions, p Peak) (LayerResult, error) {
	r := LayerResult{Layer: l, Algorithm: l.ChosenAlgorithm(o)}
	var rates [directions]KernelRate
	for i, c := range l.calls(pool, o) {
		if c.run == nil {
			continue
		}
		seconds, err := sample(ctx, o.Time, c.run)
		if err != nil {
			return r, err
		}
		rates[i] = rate(seconds, l.flops(i), p)
		if i == pack {
			continue
		}
		bandwidth, err := c.bandwidth(ctx, pool, o.Time/5)
		if err != nil {
			return r, err
		}
		peak := p.GFLOPS
		if c.integers {
			peak = p.IntegerGOPS
		}
		rates[i].Limit = newLimit(c.operations, c.bytes(), peak, bandwidth, rates[i].Seconds)
	}
	r.PackSeconds = rates[pack].Seconds
	r.Forward, r.BackwardData, r.BackwardWeights = rates[forward], rates[backwardData], rates[backwardWeights]
	return r, nil
}

func rate(seconds []float64, flops int, p Peak) KernelRate {
	median := Median(seconds)
	gflops := float64(flops) / median / 1e9
	return KernelRate{
		Seconds: median, MinSeconds: seconds[0], MaxSeconds: seconds[len(seconds)-1],
		GFLOPS: gflops, PeakShare: gflops / p.GFLOPS,
	}
}

// noise returns n normally distributed numbers. Long slices repeat the same ones.
func noise(n int) []float32 {
	const distinct = 1 << 16
	r := rand.New(rand.NewPCG(seed, uint64(n)))
	v := kernels.Floats(n)
	for i := range min(n, distinct) {
		v[i] = float32(r.NormFloat64())
	}
	for i := distinct; i < n; i += distinct {
		copy(v[i:], v[:distinct])
	}
	return v
}

// activations returns noise after a ReLU.
func activations(n int) []float32 {
	v := noise(n)
	for i, x := range v {
		v[i] = max(x, 0)
	}
	return v
}
