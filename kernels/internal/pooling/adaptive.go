package pooling

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// AdaptiveShape describes an adaptive max or average pooling of one example, from
// H×W to OutH×OutW pixels. It has the same fields as kernels.AdaptivePool2D,
// which documents them.
type AdaptiveShape struct {
	C, H, W, OutH, OutW int
	Max                 bool
}

// AdaptiveWindow returns the input positions [low, high) that adaptive pooling
// combines into output i along one axis. inputs and outputs are the lengths of
// that axis.
func AdaptiveWindow(i, inputs, outputs int) (low, high int) {
	return i * inputs / outputs, ((i+1)*inputs + outputs - 1) / outputs
}

func (s AdaptiveShape) ArgmaxBytesPerExample() int {
	if s.Max {
		return wideArgmaxBytes * s.C * s.OutH * s.OutW
	}
	return 0
}

// An adaptiveJob is the thread pool job of adaptive pooling's forward or
// backward pass. The pooling windows may overlap, so the tasks do not divide
// the pixels: each task computes a range of channels of one whole example.
type adaptiveJob struct {
	AdaptiveShape
	// in and out are the adaptive pooling's input and output feature maps. In
	// the backward pass they are the gradients of the input and of the output.
	in, out  tensor.Maps
	argmax   []uint8
	backward bool
}

const maxChannelsPerAdaptiveTask = 128

var adaptiveJobByThread = threads.NewLocal[adaptiveJob]()

// Run computes the adaptive pooling of numExamples examples from in to out. If
// backward is true, it instead reads the output gradient from out, and writes
// the input gradient to in. argmax holds the positions of the maxima, and may
// be nil if no backward pass of max pooling needs them.
func (s AdaptiveShape) Run(p *threads.Pool, numExamples int, in, out tensor.Maps, argmax []uint8, backward bool) {
	j := adaptiveJobByThread.Of(p.Caller())
	*j = adaptiveJob{s, in, out, argmax, backward}
	p.Run(numExamples*j.tasksPerExample(), j)
	*j = adaptiveJob{}
}

func (j *adaptiveJob) tasksPerExample() int {
	return (j.C + maxChannelsPerAdaptiveTask - 1) / maxChannelsPerAdaptiveTask
}

func (j *adaptiveJob) chooseLoop() (Op, loopVariant) {
	switch {
	case j.Max && j.backward:
		return MaxSpread, wide
	case j.Max && j.argmax != nil:
		return MaxArg, wide
	case j.Max:
		return Max, plain
	case j.backward:
		return AvgSpread, plain
	}
	return Avg, plain
}

func (j *adaptiveJob) Do(th *threads.Thread, task int) {
	example, first := task/j.tasksPerExample(), task%j.tasksPerExample()*maxChannelsPerAdaptiveTask
	in, channels := j.in.FromPixel(example*j.H*j.W).ChannelWindow(first), min(maxChannelsPerAdaptiveTask, j.C-first)
	if j.backward {
		in.ClearPixels(0, j.H*j.W, channels)
	}
	op, v := j.chooseLoop()
	a := &scratchByThread.Of(th).loopArgs
	for oh := range j.OutH {
		h0, h1 := AdaptiveWindow(oh, j.H, j.OutH)
		for ow := range j.OutW {
			w0, w1 := AdaptiveWindow(ow, j.W, j.OutW)
			pixel := (example*j.OutH+oh)*j.OutW + ow
			*a = windows{
				x: in.Address(h0*j.W+w0, 0), xColumnStride: uintptr(4 * in.Pitch), xWindowRowSkipBytes: uintptr(4 * in.Pitch * (j.W - w1 + w0)),
				y: j.out.Address(pixel, first), windowHeight: h1 - h0, windowWidth: w1 - w0, numWindows: 1, numChannels: channels,
				argmaxIndexColumnStep: 1, avgPoolDivisor: float32((h1 - h0) * (w1 - w0)), addsToInputGrad: isa.BoolToUintptr(j.backward),
			}
			if v == wide {
				a.argmax = unsafe.Pointer(&j.argmax[wideArgmaxBytes*(pixel*j.C+first)])
			}
			a.runLoop(op, v)
		}
	}
}
