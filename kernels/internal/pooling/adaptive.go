package pooling

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// Adaptive is the shape of an adaptive pooling, as kernels.AdaptivePool2D describes it.
type Adaptive struct {
	C, H, W, OutH, OutW int
	Max                 bool
}

// AdaptiveWindow returns the inputs [low, high) of output i along an axis.
func AdaptiveWindow(i, inputs, outputs int) (low, high int) {
	return i * inputs / outputs, ((i+1)*inputs + outputs - 1) / outputs
}

func (s Adaptive) ArgBytes() int {
	if s.Max {
		return wideArg * s.C * s.OutH * s.OutW
	}
	return 0
}

// adaptiveJob is the job of both directions. Windows overlap, so a task is some channels of a whole example.
type adaptiveJob struct {
	Adaptive
	in, out  tensor.Maps // the pooling's input and output, or their gradients
	arg      []uint8
	backward bool
}

const taskChannels = 128

var adaptiveJobs = threads.NewLocal[adaptiveJob]()

// Run computes out from in for n examples. Backward, it computes in from out, and both are gradients.
func (s Adaptive) Run(p *threads.Pool, n int, in, out tensor.Maps, arg []uint8, backward bool) {
	j := adaptiveJobs.Of(p.Caller())
	*j = adaptiveJob{s, in, out, arg, backward}
	p.Run(n*j.tasksPerExample(), j)
	*j = adaptiveJob{}
}

func (j *adaptiveJob) tasksPerExample() int { return (j.C + taskChannels - 1) / taskChannels }

func (j *adaptiveJob) loop() (Op, variant) {
	switch {
	case j.Max && j.backward:
		return MaxSpread, wide
	case j.Max && j.arg != nil:
		return MaxArg, wide
	case j.Max:
		return Max, plain
	case j.backward:
		return AvgSpread, plain
	}
	return Avg, plain
}

func (j *adaptiveJob) Do(th *threads.Thread, task int) {
	example, first := task/j.tasksPerExample(), task%j.tasksPerExample()*taskChannels
	in, channels := j.in.From(example*j.H*j.W).Window(first), min(taskChannels, j.C-first)
	if j.backward {
		in.Clear(0, j.H*j.W, channels)
	}
	op, v := j.loop()
	a := &spaces.Of(th).windows
	for oh := range j.OutH {
		h0, h1 := AdaptiveWindow(oh, j.H, j.OutH)
		for ow := range j.OutW {
			w0, w1 := AdaptiveWindow(ow, j.W, j.OutW)
			pixel := (example*j.OutH+oh)*j.OutW + ow
			*a = windows{
				x: in.At(h0*j.W+w0, 0), xCol: uintptr(4 * in.Pitch), xSeg: uintptr(4 * in.Pitch * (j.W - w1 + w0)),
				y: j.out.At(pixel, first), rows: h1 - h0, cols: w1 - w0, pixels: 1, n: channels,
				kCol: 1, count: float32((h1 - h0) * (w1 - w0)), add: isa.Flag(j.backward),
			}
			if v == wide {
				a.arg = unsafe.Pointer(&j.arg[wideArg*(pixel*j.C+first)])
			}
			a.apply(op, v)
		}
	}
}
