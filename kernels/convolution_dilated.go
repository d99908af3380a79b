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
	convAlgorithm                         // the undilated convolution that runs on the sub-images
	shape                                 Conv
	inputSpaceToBatch, outputSpaceToBatch remap.PixelMap // space-to-batch copies for the layer's input and output
	// inputSubImages and outputSubImages are scratch memory for the space-to-batch
	// sub-images of the dilated convolution's input and output, or for their
	// gradients.
	inputSubImages, outputSubImages []float32
	subImageMicroBatchCutsBuffer    []int
}

// spaceToBatchAxis describes, along one axis, how space-to-batch splits a dilated convolution into
// sub-images (phases). Output position o belongs to phase o mod outputPeriod. All phases have the size of
// the first phase. So a later phase may end with an unused output, whose gradient is zero.
type spaceToBatchAxis struct {
	outputPeriod, numSubImages                             int
	subImageInputSize, subImageConvStride, subImageConvPad int // geometry of the undilated convolution that runs on each sub-image
	subImageOutputSize                                     int // output positions of each sub-image
}

func (a convAxis) spaceToBatchAxis() (p spaceToBatchAxis) {
	gcd := a.stride
	for rest := a.dilation; rest > 0; {
		gcd, rest = rest, gcd%rest
	}
	p.outputPeriod, p.subImageConvStride = a.dilation/gcd, a.stride/gcd
	p.numSubImages, p.subImageOutputSize = min(p.outputPeriod, a.outputSize()), (a.outputSize()+p.outputPeriod-1)/p.outputPeriod
	padded := (p.subImageOutputSize-1)*p.subImageConvStride + a.kernelSize
	// Zero padding that all sub-images have at both ends is not copied. It becomes the padding of the
	// undilated convolution, which computes no gradient for it.
	leading := (a.pad - (p.numSubImages-1)*a.stride + a.dilation - 1) / a.dilation
	trailing := padded - (a.pad+a.inputSize+a.dilation-1)/a.dilation
	p.subImageConvPad = max(0, min(leading, trailing, (padded-1)/2))
	p.subImageInputSize = padded - 2*p.subImageConvPad
	return p
}

// spaceToBatchRemapAxes returns, for one axis, the positions of the input and of the output that each
// space-to-batch sub-image (phase) is copied from.
func (a convAxis) spaceToBatchRemapAxes() (in, out remap.Axis) {
	p := a.spaceToBatchAxis()
	in = remap.Axis{SrcSize: a.inputSize, DstSize: p.subImageInputSize, SrcStride: a.dilation}
	out = remap.Axis{SrcSize: a.outputSize(), DstSize: p.subImageOutputSize, SrcStride: p.outputPeriod}
	for i := range p.numSubImages {
		in.RunsByOutputImage = append(in.RunsByOutputImage, in.ClippedRun(i*a.stride-a.pad+p.subImageConvPad*a.dilation))
		out.RunsByOutputImage = append(out.RunsByOutputImage, out.ClippedRun(i))
	}
	return in, out
}

// checkSpaceToBatchSizes returns an error if the space-to-batch copies of one example's input or output
// would exceed maxElementsPerExample.
func (s Conv) checkSpaceToBatchSizes() error {
	const remedy = "take smaller images, fewer channels or a smaller dilation"
	v, h := s.verticalAxis().spaceToBatchAxis(), s.horizontalAxis().spaceToBatchAxis()
	return cmp.Or(
		checkSizeLimit(maxElementsPerExample, "its input in phases", remedy, s.C, v.numSubImages*(v.subImageInputSize+2*v.subImageConvPad), h.numSubImages*(h.subImageInputSize+2*h.subImageConvPad)),
		checkSizeLimit(maxElementsPerExample, "its output in phases", remedy, s.O, v.numSubImages*v.subImageOutputSize, h.numSubImages*h.subImageOutputSize))
}

func newDilatedConvolution(s Conv, onlyDirect, mixedPrecision bool) *dilatedConvolution {
	phase, v, h := s.toInternal(), s.verticalAxis().spaceToBatchAxis(), s.horizontalAxis().spaceToBatchAxis()
	phase.H, phase.StrideH, phase.PadH = v.subImageInputSize, v.subImageConvStride, v.subImageConvPad
	phase.W, phase.StrideW, phase.PadW = h.subImageInputSize, h.subImageConvStride, h.subImageConvPad
	d := &dilatedConvolution{convAlgorithm: chooseConvAlgorithm(phase, onlyDirect, mixedPrecision), shape: s, inputSpaceToBatch: remap.PixelMap{Channels: s.C}, outputSpaceToBatch: remap.PixelMap{Channels: s.O}}
	d.inputSpaceToBatch.Rows, d.outputSpaceToBatch.Rows = s.verticalAxis().spaceToBatchRemapAxes()
	d.inputSpaceToBatch.Columns, d.outputSpaceToBatch.Columns = s.horizontalAxis().spaceToBatchRemapAxes()
	return d
}

func (*dilatedConvolution) SupportsStripFusion() bool            { return false }
func (*dilatedConvolution) CanFuseEpilogue(tensor.Epilogue) bool { return false }
func (d *dilatedConvolution) ShareWeights(from any) {
	d.convAlgorithm.ShareWeights(from.(*dilatedConvolution).convAlgorithm)
}

func (d *dilatedConvolution) MultiplyAddsPerExample() (int, int, int) {
	forward, data, weights := d.convAlgorithm.MultiplyAddsPerExample()
	return d.inputSpaceToBatch.OutputImagesPerExample() * forward, d.inputSpaceToBatch.OutputImagesPerExample() * data, d.inputSpaceToBatch.OutputImagesPerExample() * weights
}

func (d *dilatedConvolution) MemoryBytes(cuts []int) int {
	return d.convAlgorithm.MemoryBytes(d.microBatchCutsInSubImages(cuts)) + 4*cuts[len(cuts)-1]*(d.inputSpaceToBatch.OutputFloatsPerExample()+d.outputSpaceToBatch.OutputFloatsPerExample())
}

// microBatchCutsInSubImages converts micro-batch boundaries from examples to space-to-batch sub-images
// (phases). The result is valid until the next call.
func (d *dilatedConvolution) microBatchCutsInSubImages(cuts []int) []int {
	d.subImageMicroBatchCutsBuffer = d.subImageMicroBatchCutsBuffer[:0]
	for _, cut := range cuts {
		d.subImageMicroBatchCutsBuffer = append(d.subImageMicroBatchCutsBuffer, cut*d.inputSpaceToBatch.OutputImagesPerExample())
	}
	return d.subImageMicroBatchCutsBuffer
}

// spaceToBatchBuffers returns scratch memory for the space-to-batch copies of n examples' input and output.
func (d *dilatedConvolution) spaceToBatchBuffers(n int) (x, y tensor.Maps) {
	d.inputSubImages, d.outputSubImages = floats.GrownAligned(d.inputSubImages, n*d.inputSpaceToBatch.OutputFloatsPerExample()), floats.GrownAligned(d.outputSubImages, n*d.outputSpaceToBatch.OutputFloatsPerExample())
	return tensor.Maps{V: d.inputSubImages, Pitch: d.shape.C}, tensor.Maps{V: d.outputSubImages, Pitch: d.shape.O}
}

// maxForwardSpaceToBatchFloats limits the space-to-batch copies that a dilated forward pass holds at a time,
// unless one example needs more. The limit keeps the copies in the cache, and keeps the larger batches of
// evaluations from needing much more memory than training. A lower limit means more, smaller passes.
const maxForwardSpaceToBatchFloats = 1 << 20

func (d *dilatedConvolution) Forward(p *threads.Pool, n int, x strips.ConvInput, e tensor.Epilogue, y strips.ConvOutput) {
	examplesPerPass := max(1, maxForwardSpaceToBatchFloats/(d.inputSpaceToBatch.OutputFloatsPerExample()+d.outputSpaceToBatch.OutputFloatsPerExample()))
	for first := 0; first < n; first += examplesPerPass {
		count := min(examplesPerPass, n-first)
		in, out := d.spaceToBatchBuffers(count)
		d.inputSpaceToBatch.Gather(p, count, x.Maps.FromPixel(first*d.shape.H*d.shape.W), in)
		d.convAlgorithm.Forward(p, count*d.inputSpaceToBatch.OutputImagesPerExample(), strips.ConvInput{Maps: in}, e, strips.ConvOutput{Maps: out})
		d.outputSpaceToBatch.ScatterSum(p, count, out, y.Maps.FromPixel(first*d.shape.OutH()*d.shape.OutW()), false)
	}
}

// Backward computes the weight gradient before the input gradient, so that the space-to-batch copies of
// x and of gx can share one buffer.
func (d *dilatedConvolution) Backward(p *threads.Pool, n int, x, gy strips.ConvInput, cuts []int, gw, gb []float32, gx strips.ConvOutput, add bool) {
	in, out := d.spaceToBatchBuffers(n)
	d.outputSpaceToBatch.Gather(p, n, gy.Maps, out)
	if gw != nil {
		d.inputSpaceToBatch.Gather(p, n, x.Maps, in)
		d.convAlgorithm.Backward(p, n*d.inputSpaceToBatch.OutputImagesPerExample(), strips.ConvInput{Maps: in}, strips.ConvInput{Maps: out}, d.microBatchCutsInSubImages(cuts), gw, gb, strips.ConvOutput{}, false)
	}
	if gx.V != nil {
		d.convAlgorithm.Backward(p, n*d.inputSpaceToBatch.OutputImagesPerExample(), strips.ConvInput{}, strips.ConvInput{Maps: out}, nil, nil, nil, strips.ConvOutput{Maps: in}, false)
		d.inputSpaceToBatch.ScatterSum(p, n, in, gx.Maps, add)
	}
}
