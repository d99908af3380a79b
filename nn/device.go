package nn

import (
	"sync"

	"convoy/kernels"
)

// This file is the boundary between a network and a device that computes in place of the CPU. The files
// gpu*.go implement it. It consists of interfaces, so that a program that never calls NewGPU does not link
// the GPU's kernels.

// A Device computes the passes of networks in place of the CPU, with bit-identical results. NewGPU returns
// one. Goroutines may share a Device, and then take turns.
type Device interface {
	// ID returns the value of the flag --device that selects the device, and Name its name for display.
	ID() string
	Name() string
	newAccelerator(n *Net) accelerator
}

// On returns a copy of the network whose Passes and Inferences compute on device, or on the CPU if device
// is nil. The results of Freeze and WithLayout keep the device.
//
// The device never changes a result, and never makes a call fail. If it lacks a layer, differs from the
// CPU, has too little memory or fails, then the network calls note once with the reason, and computes on
// the CPU from then on. So the caller must still allow for the CPU's memory.
func (n *Net) On(device Device, note func(message string)) *Net {
	placed := *n
	placed.placement = nil
	if device != nil {
		placed.placement = &placement{device: device, note: note}
	}
	return &placed
}

// Device returns the device on which the network computes. It is nil for the CPU, also once the network
// has left its device.
func (n *Net) Device() Device {
	if p := n.placement; p != nil && !p.hasLeft() {
		return p.device
	}
	return nil
}

// A placement is the device of a network and of the network's frozen variants.
type placement struct {
	device Device
	note   func(message string)

	mu sync.Mutex
	// left is true once the networks compute on the CPU.
	left bool
}

func (p *placement) hasLeft() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.left
}

// leave moves the networks to the CPU for good, and reports why.
func (p *placement) leave(reason error) {
	p.mu.Lock()
	first := !p.left
	p.left = true
	p.mu.Unlock()
	if first {
		p.note("computing on the CPU instead of " + p.device.ID() + ", with the same results: " + reason.Error())
	}
}

// An accelerator computes the calls of one Pass on a Device. The Pass computes on the CPU whatever the
// accelerator leaves undone.
type accelerator interface {
	// invalidateWeights says that the parameters of a top-level node, or the mode, may have changed.
	invalidateWeights(node int)
	// gradient computes a batch that is not empty. ok is false if it has left that to the CPU.
	gradient(p *Pass, b Batch, grad []float32) (sums Sums, ok bool)
	// forEachSubBatch is like Pass.forEachSubBatch, but may stop early. It returns how many of the first
	// examples it has computed.
	forEachSubBatch(p *Pass, numExamples, firstNode, endNode int, compute func(team *Pass, low, high int)) (numComputed int)
}

// deviceSubBatchSize is the number of examples that a forward-only pass computes at a time on a device. A
// GPU needs many examples to keep its cores busy.
const deviceSubBatchSize = 64

// A deviceMemory holds the feature maps and gradients of a pass whose operators run on a device. Its slices
// are device slices: the CPU may slice them, but not access their elements.
type deviceMemory interface {
	// grow sets *buffer to a device slice of n undefined elements, and returns it.
	grow(buffer *[]float32, n int) []float32
	// upload copies values into the device slice *buffer, which it grows.
	upload(buffer *[]float32, values []float32) []float32
	// download copies a device slice into the CPU's memory. The result is valid until the next download.
	download(values []float32) []float32
	copyMaps(pixels, c int, x, y kernels.Maps)
	addMaps(pixels, c int, x, sum kernels.Maps)
	nchwToMaps(n, c, pixels int, x []float32, y kernels.Maps)
	mapsToNCHW(n, c, pixels int, x kernels.Maps, y []float32)
}

// The operators that only move values or run other operators work on both the CPU and a device. They reach
// their feature maps only through the following methods, and through mapsInBuffer.

// growBuffer sets *buffer to n undefined elements in the memory of the pass's operators, and returns them.
func (r *runContext) growBuffer(buffer *[]float32, n int) []float32 {
	if r.device != nil {
		return r.device.grow(buffer, n)
	}
	if cap(*buffer) < n {
		*buffer = kernels.Floats(n)
	}
	return (*buffer)[:n]
}

// toOperatorMemory returns values from the CPU's memory in the memory of the pass's operators. It uses
// *buffer if that needs a copy.
func (r *runContext) toOperatorMemory(buffer *[]float32, values []float32) []float32 {
	if r.device != nil {
		return r.device.upload(buffer, values)
	}
	return values
}

// toCPUMemory returns an operator's output in the CPU's memory. The result is valid until the next call.
func (r *runContext) toCPUMemory(values []float32) []float32 {
	if r.device != nil {
		return r.device.download(values)
	}
	return values
}

// copyMaps copies the feature maps x of all examples to y. Each example has the shape s.
func (r *runContext) copyMaps(s Shape, x, y kernels.Maps) {
	if pixels := r.numExamples * s.numPixels(); r.device != nil {
		r.device.copyMaps(pixels, s.C, x, y)
	} else {
		kernels.CopyMaps(r.pool, pixels, s.C, x, y)
	}
}

// addMaps adds the feature maps x of all examples to sum. Each example has the shape s.
func (r *runContext) addMaps(s Shape, x, sum kernels.Maps) {
	if pixels := r.numExamples * s.numPixels(); r.device != nil {
		r.device.addMaps(pixels, s.C, x, sum)
	} else {
		kernels.AddMaps(r.pool, pixels, s.C, x, sum)
	}
}

// nchwToMaps converts all examples from NCHW order in x to NHWC order in y. Each example has the shape s.
func (r *runContext) nchwToMaps(s Shape, x []float32, y kernels.Maps) {
	if r.device != nil {
		r.device.nchwToMaps(r.numExamples, s.C, s.numPixels(), x, y)
	} else {
		kernels.NCHWToMaps(r.pool, r.numExamples, s.C, s.numPixels(), x, y)
	}
}

// mapsToNCHW is the inverse of nchwToMaps.
func (r *runContext) mapsToNCHW(s Shape, x kernels.Maps, y []float32) {
	if r.device != nil {
		r.device.mapsToNCHW(r.numExamples, s.C, s.numPixels(), x, y)
	} else {
		kernels.MapsToNCHW(r.pool, r.numExamples, s.C, s.numPixels(), x, y)
	}
}
