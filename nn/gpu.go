package nn

import (
	"errors"
	"fmt"
	"runtime"
	"sync"

	"convoy/kernels/gpu"
)

// A network runs on a GPU with the same chains of operators, graph rewrites and plan of buffers as on the
// CPU. Only the operators of single layers are replaced (gpu_operators.go). So both add their gradients in
// the same order. Losses and metrics are computed on the CPU, from the logits.
//
// This file decides whether a call runs on the GPU, and handles failures. gpu_pass.go computes the calls,
// and gpu_check.go compares the GPU with the CPU.

// NewGPU returns the Device of a GPU. It needs exclusive use of the driver.
func NewGPU(driver gpu.Driver) Device {
	return &gpuDevice{driver: driver, passByStream: map[*gpu.Stream]*gpuPass{}}
}

type gpuDevice struct {
	// mu is held during each call that computes on the GPU. It guards the driver and passByStream.
	mu     sync.Mutex
	driver gpu.Driver
	// passByStream holds the GPU's copy of each Pass that has memory on it, by that Pass's stream.
	passByStream map[*gpu.Stream]*gpuPass
}

func (d *gpuDevice) ID() string   { return d.driver.ID() }
func (d *gpuDevice) Name() string { return d.driver.Name() }

func (d *gpuDevice) newAccelerator(n *Net) accelerator {
	a := &gpuAccelerator{device: d, net: n, stream: gpu.NewStream(d.driver), checked: map[selfCheck]bool{}, maxExamples: deviceSubBatchSize}
	// A Pass has no method Close. Its memory is freed when it becomes garbage, or when another Pass needs it.
	runtime.AddCleanup(a, func(s *gpu.Stream) {
		go func() { // cleanups must not wait
			d.mu.Lock()
			defer d.mu.Unlock()
			d.release(s)
		}()
	}, a.stream)
	return a
}

// release frees the GPU memory of one Pass. The Pass builds its operators again if it computes again.
func (d *gpuDevice) release(s *gpu.Stream) {
	s.Release()
	delete(d.passByStream, s)
}

// releaseAll frees the GPU memory of all Passes, and reports whether there were any.
func (d *gpuDevice) releaseAll() bool {
	n := len(d.passByStream)
	for s := range d.passByStream {
		d.release(s)
	}
	return n > 0
}

// A gpuAccelerator computes the calls of one Pass on a GPU.
type gpuAccelerator struct {
	device *gpuDevice
	net    *Net
	stream *gpu.Stream
	// checked holds the kinds of call in which the GPU has reproduced the CPU's result.
	checked map[selfCheck]bool
	// maxMicroBatches limits the micro-batches that a gradient computes at a time, unless it is 0.
	// maxExamples limits the examples of a forward-only pass. Both shrink when memory runs out.
	maxMicroBatches, maxExamples int
}

// errNotFinite ends a call whose outputs are infinite or NaN. The CPU repeats that call, because the bits of
// a NaN depend on the processor that made it.
var errNotFinite = errors.New("an output is not finite")

// run calls compute with the GPU's copy of the Pass p, and reports whether it has succeeded. First it runs
// the self-check, unless that has passed before. If memory runs out, it frees that of other Passes, and then
// calls shrink, which reports whether compute will need less. After any other failure, the network leaves
// the GPU.
func (a *gpuAccelerator) run(p *Pass, check selfCheck, compute func(g *gpuPass), shrink func() bool) bool {
	if a.net.Device() == nil {
		return false
	}
	d := a.device
	d.mu.Lock()
	defer d.mu.Unlock()
	for {
		hadBuffers, wasChecked := d.passByStream[a.stream] != nil, a.checked[check]
		err := a.tryToRun(p, check, compute)
		if err == nil || errors.Is(err, errNotFinite) {
			return err == nil
		}
		d.release(a.stream)
		// Buffers of other calls and of the self-check were in the way, so the same call may fit without them.
		hasMoreRoom := d.releaseAll() || hadBuffers || a.checked[check] != wasChecked
		if errors.Is(err, gpu.ErrOutOfMemory) && (hasMoreRoom || wasChecked && shrink()) {
			continue
		}
		a.net.placement.leave(err)
		return false
	}
}

func (a *gpuAccelerator) tryToRun(p *Pass, check selfCheck, compute func(g *gpuPass)) (err error) {
	g := a.device.passByStream[a.stream]
	if g == nil {
		if g, err = newGPUPass(a.net, a.stream); err != nil {
			return err
		}
		a.device.passByStream[a.stream] = g
	}
	if !a.checked[check] {
		if err := check.run(p, g); err != nil {
			return err
		}
		a.checked[check] = true
	}
	return g.computeFor(p, func() { compute(g) })
}

func (a *gpuAccelerator) invalidateWeights(node int) {
	a.device.mu.Lock()
	defer a.device.mu.Unlock()
	if g := a.device.passByStream[a.stream]; g != nil {
		g.hasWeightsByNode[node] = false
	}
}

func (a *gpuAccelerator) gradient(p *Pass, b Batch, grad []float32) (sums Sums, ok bool) {
	if b.Form != nil && len(b.Form.Sketches) > 0 {
		a.net.placement.leave(fmt.Errorf("%w for low-rank gradients", errNoGPUKernels))
	}
	b.waitUntilExamplesLoaded(p.pool)
	b.Ready = nil
	check := selfCheck{training: true, backward: true, form: b.Form, firstNode: p.ops.forwardStartNodeIndex, endNode: len(p.ops.nodes)}
	ok = a.run(p, check, func(g *gpuPass) { sums = g.gradient(b, grad, a.maxMicroBatches) }, func() bool {
		if n := len(b.Cuts) - 1; a.maxMicroBatches == 0 || n < a.maxMicroBatches {
			a.maxMicroBatches = n
		}
		a.maxMicroBatches /= 2
		return a.maxMicroBatches > 0
	})
	return sums, ok
}

func (a *gpuAccelerator) forEachSubBatch(p *Pass, numExamples, firstNode, endNode int, compute func(team *Pass, low, high int)) (numComputed int) {
	check := selfCheck{training: p.run.training, firstNode: firstNode, endNode: endNode}
	a.run(p, check, func(g *gpuPass) {
		g.prepareWeights(firstNode, endNode)
		for numComputed < numExamples {
			left := numExamples - numComputed
			end := numComputed + left/((left+a.maxExamples-1)/a.maxExamples)
			compute(g.Pass, numComputed, end)
			numComputed = end
		}
	}, func() bool {
		a.maxExamples = min(a.maxExamples, numExamples) / 2
		return a.maxExamples > 0
	})
	return numComputed
}
