package kernels

import (
	"cmp"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/remap"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A dilatedConvolution computes a dilated convolution by space-to-batch. The pixels that lie one dilation
// apart form a sub-image, called a phase, in which the kernel's taps are adjacent. Each phase becomes one
// example of an undilated convolution. That convolution may use any other algorithm, which then
// determines the rounding.
type dilatedConvolution struct {
	algorithm                     // the undilated convolution that runs on the sub-images
	shape                         Conv
	inputToPhases, outputToPhases remap.PixelMap // space-to-batch copies for the layer's input and output
	// inputPhases and outputPhases are scratch memory for the space-to-batch
	// sub-images of the dilated convolution's input and output, or for their
	// gradients.
	inputPhases, outputPhases []float32
	phaseCutsBuffer           []int
}

// dilationPhases describes, along one axis, how space-to-batch splits a dilated convolution into
// sub-images (phases). Output position o belongs to phase o mod outputPeriod. All phases have the size of
// the first phase. So a later phase may end with an unused output, whose gradient is zero.
type dilationPhases struct {
	outputPeriod, numPhases int
	inputSize, stride, pad  int // geometry of the undilated convolution that runs on each sub-image
	outputSize              int // output positions of each sub-image
}

func (a convAxis) dilationPhases() (p dilationPhases) {
	gcd := a.stride
	for rest := a.dilation; rest > 0; {
		gcd, rest = rest, gcd%rest
	}
	p.outputPeriod, p.stride = a.dilation/gcd, a.stride/gcd
	p.numPhases, p.outputSize = min(p.outputPeriod, a.outputSize()), (a.outputSize()+p.outputPeriod-1)/p.outputPeriod
	padded := (p.outputSize-1)*p.stride + a.kernelSize
	// Zero padding that all sub-images have at both ends is not copied. It becomes the padding of the
	// undilated convolution, which computes no gradient for it.
	leading := (a.pad - (p.numPhases-1)*a.stride + a.dilation - 1) / a.dilation
	trailing := padded - (a.pad+a.inputSize+a.dilation-1)/a.dilation
	p.pad = max(0, min(leading, trailing, (padded-1)/2))
	p.inputSize = padded - 2*p.pad
	return p
}

// phaseRemapAxes returns, for one axis, the positions of the input and of the output that each
// space-to-batch sub-image (phase) is copied from.
func (a convAxis) phaseRemapAxes() (in, out remap.Axis) {
	p := a.dilationPhases()
	in = remap.Axis{SrcSize: a.inputSize, DstSize: p.inputSize, SrcStride: a.dilation}
	out = remap.Axis{SrcSize: a.outputSize(), DstSize: p.outputSize, SrcStride: p.outputPeriod}
	for i := range p.numPhases {
		in.RunsByCopy = append(in.RunsByCopy, in.ClippedRun(i*a.stride-a.pad+p.pad*a.dilation))
		out.RunsByCopy = append(out.RunsByCopy, out.ClippedRun(i))
	}
	return in, out
}

// checkDilationPhaseSizes returns an error if the space-to-batch copies of one example's input or output
// would exceed maxExampleValues.
func (s Conv) checkDilationPhaseSizes() error {
	const remedy = "take smaller images, fewer channels or a smaller dilation"
	v, h := s.verticalAxis().dilationPhases(), s.horizontalAxis().dilationPhases()
	return cmp.Or(
		checkSizeLimit(maxExampleValues, "its input in phases", remedy, s.C, v.numPhases*(v.inputSize+2*v.pad), h.numPhases*(h.inputSize+2*h.pad)),
		checkSizeLimit(maxExampleValues, "its output in phases", remedy, s.O, v.numPhases*v.outputSize, h.numPhases*h.outputSize))
}

func newDilatedConvolution(s Conv, onlyDirect, mixed bool) *dilatedConvolution {
	phase, v, h := s.toInternal(), s.verticalAxis().dilationPhases(), s.horizontalAxis().dilationPhases()
	phase.H, phase.StrideH, phase.PadH = v.inputSize, v.stride, v.pad
	phase.W, phase.StrideW, phase.PadW = h.inputSize, h.stride, h.pad
	d := &dilatedConvolution{algorithm: chooseAlgorithm(phase, onlyDirect, mixed), shape: s, inputToPhases: remap.PixelMap{Channels: s.C}, outputToPhases: remap.PixelMap{Channels: s.O}}
	d.inputToPhases.Rows, d.outputToPhases.Rows = s.verticalAxis().phaseRemapAxes()
	d.inputToPhases.Columns, d.outputToPhases.Columns = s.horizontalAxis().phaseRemapAxes()
	return d
}

func (*dilatedConvolution) SupportsStripFusion() bool            { return false }
func (*dilatedConvolution) CanFuseEpilogue(tensor.Epilogue) bool { return false }
func (d *dilatedConvolution) ShareWeights(from any) {
	d.algorithm.ShareWeights(from.(*dilatedConvolution).algorithm)
}

func (d *dilatedConvolution) MultiplyAddsPerExample() (int, int, int) {
	forward, data, weights := d.algorithm.MultiplyAddsPerExample()
	return d.inputToPhases.NumCopies() * forward, d.inputToPhases.NumCopies() * data, d.inputToPhases.NumCopies() * weights
}

func (d *dilatedConvolution) MemoryBytes(cuts []int) int {
	return d.algorithm.MemoryBytes(d.phaseCuts(cuts)) + 4*cuts[len(cuts)-1]*(d.inputToPhases.FloatsPerExample()+d.outputToPhases.FloatsPerExample())
}

// phaseCuts converts micro-batch boundaries from examples to space-to-batch sub-images (phases). The
// result is valid until the next call.
func (d *dilatedConvolution) phaseCuts(cuts []int) []int {
	d.phaseCutsBuffer = d.phaseCutsBuffer[:0]
	for _, cut := range cuts {
		d.phaseCutsBuffer = append(d.phaseCutsBuffer, cut*d.inputToPhases.NumCopies())
	}
	return d.phaseCutsBuffer
}

// phaseBuffers returns scratch memory for the space-to-batch copies of n examples' input and output.
func (d *dilatedConvolution) phaseBuffers(n int) (x, y tensor.Maps) {
	d.inputPhases, d.outputPhases = floats.GrownAligned(d.inputPhases, n*d.inputToPhases.FloatsPerExample()), floats.GrownAligned(d.outputPhases, n*d.outputToPhases.FloatsPerExample())
	return tensor.Maps{V: d.inputPhases, Pitch: d.shape.C}, tensor.Maps{V: d.outputPhases, Pitch: d.shape.O}
}

// maxForwardPhaseFloats limits the space-to-batch copies that a dilated forward pass holds at a time,
// unless one example needs more. The limit keeps the copies in the cache, and keeps the larger batches of
// evaluations from needing much more memory than training. A lower limit means more, smaller passes.
const maxForwardPhaseFloats = 1 << 20

func (d *dilatedConvolution) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	examplesPerPass := max(1, maxForwardPhaseFloats/(d.inputToPhases.FloatsPerExample()+d.outputToPhases.FloatsPerExample()))
	for first := 0; first < n; first += examplesPerPass {
		count := min(examplesPerPass, n-first)
		in, out := d.phaseBuffers(count)
		d.inputToPhases.Gather(p, count, x.Maps.FromPixel(first*d.shape.H*d.shape.W), in)
		d.algorithm.Forward(p, count*d.inputToPhases.NumCopies(), strips.Input{Maps: in}, e, strips.Sink{Maps: out})
		d.outputToPhases.Scatter(p, count, out, y.Maps.FromPixel(first*d.shape.OutH()*d.shape.OutW()), false)
	}
}

// Backward computes the weight gradient before the input gradient, so that the space-to-batch copies of
// x and of gx can share one buffer.
func (d *dilatedConvolution) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
	in, out := d.phaseBuffers(n)
	d.outputToPhases.Gather(p, n, gy.Maps, out)
	if gw != nil {
		d.inputToPhases.Gather(p, n, x.Maps, in)
		d.algorithm.Backward(p, n*d.inputToPhases.NumCopies(), strips.Input{Maps: in}, strips.Input{Maps: out}, d.phaseCuts(cuts), gw, gb, strips.Sink{}, false)
	}
	if gx.V != nil {
		d.algorithm.Backward(p, n*d.inputToPhases.NumCopies(), strips.Input{}, strips.Input{Maps: out}, nil, nil, nil, strips.Sink{Maps: in}, false)
		d.inputToPhases.Scatter(p, n, in, gx.Maps, add)
	}
}
