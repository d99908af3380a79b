package lab

import (
	"convoy/kernels"
	"convoy/nn"
)

// Work is a computation that is measured again and again.
type Work struct {
	Call func()
	// Bytes is what a call moves at least between the cores and the memory, if no cache holds a layer's
	// maps or weights until the next layer or call.
	Bytes int
}

// StepWork returns the step that Step measures, on a pool.
func StepWork(o StepOptions, pool *kernels.Pool) (Work, error) {
	net, m, err := o.network()
	if err != nil {
		return Work{}, err
	}
	// Maps are written, and read by the next layer and by the backward pass. Their gradients are written
	// and read. Packed weights are too. The update reads and writes parameters, velocity and gradient.
	return Work{newStepper(net, pool, o).step, 5*m.Activations + 2*m.Packed + 4*m.Parameters + 4*m.Gradient}, nil
}

// PredictionWork returns the prediction of a batch of prepared images by the network of Infer.
func PredictionWork(o StepOptions, pool *kernels.Pool) (Work, error) {
	_, net, params, err := Untrained(o.Model, o.Direct)
	if err != nil {
		return Work{}, err
	}
	m := net.Memory(1, 1)
	if err := afford(o.Model, o.Batch, 4*o.Batch*(net.Input().Len()+net.Classes())+pool.Threads()*m.Activations); err != nil {
		return Work{}, err
	}
	run := net.NewInference(params, nn.Views{}).NewRun(pool)
	images, scores := noise(o.Batch*net.Input().Len()), make([]float32, o.Batch*net.Classes())
	return Work{func() { run.Scores(images, scores) }, 2*o.Batch*m.Activations + m.Parameters}, nil
}
