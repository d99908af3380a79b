package lab

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// InferOptions are the settings of Infer.
type InferOptions struct {
	Model      string
	Direct     bool          // only use the direct algorithm for convolutions
	Precision  string        // job.PrecisionInt16 for nn.Options.Mixed, or else float32
	Batch      int           // images of a thread's call, if there are many
	Threads    int           // goroutines of the kernels
	Time       time.Duration // for each of the two figures
	Net        *nn.Net       // a job's network, which Model, Direct and Precision then only describe; or nil
	LayerTimes bool          // also time each operator, which takes Time again
}

// Check returns an error for the first invalid option, including the model's name.
func (o InferOptions) Check() error {
	if _, err := models.Lookup(o.Model); err != nil && o.Net == nil {
		return err
	}
	if err := checkRun(o.Threads, o.Time); err != nil {
		return err
	}
	if o.Batch < 1 || o.Batch > maxBatch {
		return errBatch(o.Batch)
	}
	return nil
}

// InferResult is the result of Infer.
type InferResult struct {
	Model          string  `json:"model"`
	Algorithm      string  `json:"algorithm"` // auto or direct
	Input          [3]int  `json:"input"`
	Classes        int     `json:"classes"`
	Batch          int     `json:"batch"`
	Threads        int     `json:"threads"`
	Implementation string  `json:"implementation"`
	Precision      string  `json:"arithmetic"`        // fp32 or int16
	ImagesPerSec   float64 `json:"images_per_second"` // median
	Min            float64 `json:"min_images_per_second"`
	Max            float64 `json:"max_images_per_second"`
	Latency        float64 `json:"latency_seconds"` // median of the calls with one image

	LayerTimes *LayerTimes `json:"layer_times,omitempty"`
}

// Untrained returns the network that Infer measures, with its layers and its initial parameters. It
// takes the images of its paper. If these are photos, it has ImageNet's thousand classes.
func Untrained(name string, direct bool) (nn.Chain, *nn.Net, []float32, error) {
	return untrained(name, nn.Options{Direct: direct})
}

func untrained(name string, o nn.Options) (nn.Chain, *nn.Net, []float32, error) {
	model, err := models.Lookup(name)
	if err != nil {
		return nil, nil, nil, err
	}
	outputs := classes
	if model.Input.H >= 224 {
		outputs = 1000
	}
	net, err := model.Build(outputs, model.Input, o)
	if err != nil {
		return nil, nil, nil, err
	}
	params, err := initialParams(name, net)
	return model.Layers(outputs), net, params, err
}

// initialParams returns a network's initial parameters, unless they do not fit into memory.
func initialParams(name string, net *nn.Net) ([]float32, error) {
	m := net.Memory(1, 1)
	if err := host.Afford("measuring "+name, int64(m.Parameters+m.Packed+m.Activations), "take a smaller model"); err != nil {
		return nil, err
	}
	params := make([]float32, net.NumParams())
	net.Init(seed, params)
	return params, nil
}

// network returns the network to measure, and its parameters.
func (o InferOptions) network() (*nn.Net, []float32, error) {
	if o.Net != nil {
		params, err := initialParams(o.Model, o.Net)
		return o.Net, params, err
	}
	_, net, params, err := untrained(o.Model, nn.Options{Direct: o.Direct, Mixed: o.Precision == job.PrecisionInt16})
	return net, params, err
}

// Infer measures how fast a network answers, from prepared images to scores: many images, and a
// single one on all threads.
func Infer(ctx context.Context, o InferOptions) (InferResult, error) {
	if err := o.Check(); err != nil {
		return InferResult{}, err
	}
	net, params, err := o.network()
	if err != nil {
		return InferResult{}, err
	}
	in := net.Input()
	if err := afford(o.Model, o.Batch, 4*o.Batch*(in.Len()+o.Threads*net.Classes())); err != nil {
		return InferResult{}, err
	}
	r := InferResult{
		Model: o.Model, Algorithm: algorithm(o.Direct), Input: [3]int{in.C, in.H, in.W}, Classes: net.Classes(),
		Precision: cmp.Or(o.Precision, job.PrecisionFloat32), Batch: o.Batch, Threads: o.Threads, Implementation: kernels.Implementation(),
	}
	pool := kernels.NewPool(o.Threads)
	defer pool.Close()
	network, images := net.NewInference(params, nn.Views{}), noise(o.Batch*in.Len())
	run, scores := network.NewRun(pool), make([]float32, net.Classes())
	run.AbandonWhen(ctx.Done())
	single := Alternation{Calls: []func(){func() { run.Scores(images[:in.Len()], scores) }}}
	single.Seconds(ctx, 0) // buffers grow
	r.Latency = single.Seconds(ctx, o.Time)[0]
	if err := r.measureStreams(ctx, network, images, o.Time); err != nil {
		return InferResult{}, fmt.Errorf("measure %s: %w", o.Model, err)
	}
	if !o.LayerTimes {
		return r, nil
	}
	timed := threads.NewTimedPool(1) // as each stream has
	run, scores = network.NewRun((*kernels.Pool)(timed)), make([]float32, o.Batch*net.Classes())
	run.AbandonWhen(ctx.Done())
	times, err := timeParts(ctx, timed, o.Time, func() { run.Scores(images, scores) })
	r.LayerTimes = times.byOperator(net, net.Plan().Inference)
	return r, err
}

// measureStreams adds up the speeds of threads that each take batch after batch and wait for no
// other, as those of package infer do.
func (r *InferResult) measureStreams(ctx context.Context, network *nn.Inference, images []float32, total time.Duration) error {
	var group errgroup.Group
	streams := make([][]float64, r.Threads)
	for i := range streams {
		run, scores := network.NewRun(kernels.NewPool(1)), make([]float32, r.Batch*r.Classes) // the pool starts no goroutine
		run.AbandonWhen(ctx.Done())
		group.Go(func() (err error) {
			streams[i], err = sample(ctx, total, func() { run.Scores(images, scores) })
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	n := float64(r.Batch)
	for _, seconds := range streams {
		r.ImagesPerSec += n / Median(seconds)
		r.Min += n / seconds[len(seconds)-1]
		r.Max += n / seconds[0]
	}
	return nil
}
