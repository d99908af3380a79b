package nn

import (
	"cmp"
	"fmt"

	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Conv is a two-dimensional convolution (cross-correlation). Its weights are
// [Out][C/Groups][height][width], or [connections][height][width] if it has a
// connection Table. A ReLU that follows is fused with the convolution.
type Conv struct {
	// Out is the number of the convolution's output channels.
	Out int
	// Kernel is the height and width of the convolution's kernel.
	Kernel int
	// Stride is the convolution's stride in both directions. Zero means 1.
	Stride int
	// Pad is the number of rows or columns of zeros added on every side of the
	// input.
	Pad int
	// Groups divides the input and output channels into this many groups. Each
	// output group reads only the corresponding input group (Krizhevsky et al.,
	// 2012, section 3.5). Zero means 1.
	Groups int
	// Table says which input channels each output channel is connected to, as
	// in LeNet-5. Nil connects all channels.
	Table Table
	// NoBias omits the convolution's bias, as is usual before a normalisation
	// layer.
	NoBias bool
	// Init selects the convolution's weight initialisation. The zero value is
	// Xavier.
	Init Init
	// Matrix stores the weights of a 1×1 convolution with the dimensions
	// [Out][C/Groups], as in a torch.nn.Linear that is applied to each pixel.
	Matrix bool
	// Dilation is the distance in pixels between the taps of the convolution's
	// kernel. Zero means 1.
	Dilation int

	// KernelHW, StrideHW, PadHW and DilationHW give separate values for height
	// and width. If nonzero, they override Kernel, Stride, Pad and Dilation.
	KernelHW, StrideHW, PadHW, DilationHW Sides
}

func (l Conv) kernelSize() Sides   { return l.KernelHW.orSquareIfZero(l.Kernel) }
func (l Conv) strideSize() Sides   { return l.StrideHW.orSquareIfZero(cmp.Or(l.Stride, 1)) }
func (l Conv) padSize() Sides      { return l.PadHW.orSquareIfZero(l.Pad) }
func (l Conv) dilationSize() Sides { return l.DilationHW.orSquareIfZero(l.Dilation) }

func (l Conv) String() string {
	s := fmt.Sprintf("Conv %d, kernel %s", l.Out, l.kernelSize().formatHxW())
	s += l.strideSize().formatUnlessDefault("stride", squareSides(1)) + l.padSize().formatUnlessDefault("padding", squareSides(0)) + l.dilationSize().formatUnlessDefault("dilation", squareSides(1))
	if l.Groups != 0 && l.Groups != 1 {
		s += fmt.Sprintf(", groups %d", l.Groups)
	}
	if l.Table != nil {
		s += ", by a table"
	}
	return s + formatOmittedPart(l.NoBias, "bias")
}

func (Conv) typeName() string { return "conv" }

var convSchema = newLayerSchema(Conv{Out: 3, Kernel: 3}, Shape{2, 5, 4}, "2D convolution, like nn.Conv2d. It is depthwise if groups and out equal the number of input channels.",
	channelCountAttribute("out", func(l *Conv) *int { return &l.Out }, "Output channels."),
	heightWidthAttribute("kernel", 1, func(l *Conv) (*int, *Sides) { return &l.Kernel, &l.KernelHW }, "Size of the kernel."),
	heightWidthAttribute("stride", 1, func(l *Conv) (*int, *Sides) { return &l.Stride, &l.StrideHW }, "Step between windows.").withDefault(func(l *Conv) { l.Stride = 1 }),
	heightWidthAttribute("padding", 0, func(l *Conv) (*int, *Sides) { return &l.Pad, &l.PadHW }, "Zero padding on each side.").withZeroDefault(),
	channelCountAttribute("groups", func(l *Conv) *int { return &l.Groups }, "Groups of channels that are convolved separately.").withDefault(func(l *Conv) { l.Groups = 1 }),
	attributeSchema[Conv]{
		name: "table", validValuesText: "rows of X and dots with slashes between them, such as XX./.XX",
		description:  "Which input channels (rows) each output channel (column) sees; X is a connection.",
		fieldPointer: func(l *Conv) any { return &l.Table },
		validate:     func(l *Conv) error { return l.Table.checkRowSyntax(l.Out) },
	}.withZeroDefault(),
	boolAttribute("bias", func(l *Conv) *Off { return (*Off)(&l.NoBias) }, "Adds a trained bias to each channel."),
	heightWidthAttribute("dilation", 1, func(l *Conv) (*int, *Sides) { return &l.Dilation, &l.DilationHW }, "Distance between the kernel's taps.").withDefaultOmittedOnWrite("1"),
)

// Geometry returns the convolution's dimensions for an input of shape in, in
// the form that package kernels takes.
func (l Conv) Geometry(in Shape) kernels.Conv {
	kernel, stride, pad, dilation := l.kernelSize(), l.strideSize(), l.padSize(), l.dilationSize()
	return kernels.Conv{
		C: in.C, H: in.H, W: in.W, O: l.Out, KH: kernel.H, KW: kernel.W,
		StrideH: stride.H, StrideW: stride.W, PadH: pad.H, PadW: pad.W, DilationH: dilation.H, DilationW: dilation.W,
		Groups: l.Groups, NoBias: l.NoBias,
	}
}

// checkInputShape returns an error if the convolution's settings or its
// connection table do not fit an input of shape in.
func (l Conv) checkInputShape(in Shape) error {
	if err := l.Geometry(in).Check(); err != nil || l.Table == nil {
		return err
	}
	if cmp.Or(l.Groups, 1) != 1 {
		return fmt.Errorf("it has %d groups and a table: give one of them", l.Groups)
	}
	return l.Table.checkChannelCounts(in.C, l.Out)
}

// convParamRanges locates a convolution's weights and bias in the flat parameter
// vector. sparseConnections is nil unless the convolution has a connection Table.
type convParamRanges struct {
	weights, bias     paramRange
	sparseConnections *sparseConvConnections
}

func (l Conv) allocateParamRanges(b *opBuilder, in Shape) (p convParamRanges) {
	kernel := l.kernelSize()
	k, groups := kernel.H*kernel.W, cmp.Or(l.Groups, 1)
	c, out := in.C/groups, l.Out/groups
	w, z := l.Init.initializersFor(c*k, out*k)
	if l.Table != nil {
		p.sparseConnections, w = l.Table.buildConnections(l.Out, k, l.Init)
		p.weights = b.addParamTensor("weight", gradient.Weight, w, len(p.sparseConnections.connectedKernelIndices), kernel.H, kernel.W)
	} else {
		if l.Init == Identity && groups == 1 {
			w.dirac = diracInit{in.C, kernel}
		}
		dims := []int{l.Out, c, kernel.H, kernel.W}
		if l.Matrix && k == 1 {
			dims = dims[:2]
		}
		p.weights = b.addParamTensor("weight", gradient.Weight, w, dims...)
		if l.isSketchable(in) {
			b.markSketchable()
		}
	}
	if !l.NoBias {
		p.bias = b.addParamTensor("bias", gradient.Bias, z, l.Out)
	}
	return p
}

// denseWeights returns the convolution's full weight tensor. If the convolution
// has a connection table, the weights of unconnected channel pairs are filled
// in as zeros.
func (p *convParamRanges) denseWeights(params []float32) []float32 {
	w := p.weights.slice(params)
	if p.sparseConnections != nil {
		return p.sparseConnections.expandToDense(w)
	}
	return w
}

// weightGradBuffer returns the buffer into which the kernels write the
// convolution's weight gradient. With a connection table this is a temporary
// dense buffer, from which gatherConnectedWeightGrads then copies the connected weights'
// gradients.
func (p *convParamRanges) weightGradBuffer(r *runContext) []float32 {
	if p.sparseConnections != nil {
		p.sparseConnections.denseGrad = floats.Grown(p.sparseConnections.denseGrad, p.sparseConnections.numDenseWeights)
		return p.sparseConnections.denseGrad
	}
	return r.paramGrad(p.weights)
}

func (p *convParamRanges) gatherConnectedWeightGrads(r *runContext) {
	if p.sparseConnections != nil {
		p.sparseConnections.gatherConnectedGrad(r.paramGrad(p.weights))
	}
}

// countMACs returns the convolution's multiply-adds for one example. Channel
// pairs that a connection table leaves unconnected do not count.
func (p *convParamRanges) countMACs(s kernels.Conv) int {
	if p.sparseConnections != nil {
		return p.weights.size() * s.OutH() * s.OutW()
	}
	return s.FLOPs() / 2
}

func (l Conv) buildOp(b *opBuilder, in Shape) (operator, error) {
	if err := l.checkInputShape(in); err != nil {
		return nil, err
	}
	s := l.Geometry(in)
	return &convOp{geometry: s, kernelPlan: b.options.newConvPlan(s), needsInputGrad: b.needsInputGrad, convParamRanges: l.allocateParamRanges(b, in)}, nil
}

// newConvPlan chooses the kernels for the convolution s, according to the
// options Mixed and Direct.
func (o Options) newConvPlan(s kernels.Conv) *kernels.Convolution {
	if o.Mixed {
		return kernels.NewMixedConvolution(s, o.Direct)
	}
	return kernels.NewConvolution(s, o.Direct)
}

// convOp is the operator of a Conv layer. Graph rewrites can fuse a ReLU and
// the work of neighbouring operators into it.
type convOp struct {
	geometry   kernels.Conv
	kernelPlan *kernels.Convolution
	convParamRanges
	// needsInputGrad is true if the convolution's backward pass must compute
	// the input gradient.
	needsInputGrad bool
	// fusesReLU is true if the convolution's kernel also applies the ReLU that
	// follows it.
	fusesReLU bool
	// nextOpAppliesReLUGrad is true if the following max pooling applies the
	// derivative of the fused ReLU, so that the convolution's backward pass
	// skips it.
	nextOpAppliesReLUGrad bool
	convFusedNeighbours
	sketcher weightSketcher
}

func (c *convOp) outShape() Shape { return Shape{c.geometry.O, c.geometry.OutH(), c.geometry.OutW()} }

func (c *convOp) receptiveWindowAndStride() (kernel, stride Sides) {
	kernel.H, kernel.W = c.geometry.Span()
	return kernel, Sides{c.geometry.StrideH, c.geometry.StrideW}
}

func (c *convOp) fillSummaryInfo(i *Info) {
	i.Conv, i.MACs, i.Algorithm, i.Sparse = &c.geometry, c.countMACs(c.geometry), c.kernelPlan.Algorithm(), c.sparseConnections != nil
}

func (c *convOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return c.kernelPlan.Bytes(microBatchOffsets) + c.sparseConnections.memoryBytes(), 0
}

func (c *convOp) traits() opTraits {
	t := opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
	if c.fusesReLU && !c.nextOpAppliesReLUGrad {
		t.outputNeededByBackward = backwardNeedsOutputSigns
	}
	return t
}

func (c *convOp) prepareWeights(r *runContext) {
	c.kernelPlan.Pack(r.pool, c.denseWeights(r.params), r.training && c.needsInputGrad)
}

func (c *convOp) sharePackedWeights(from weightPacker) { c.kernelPlan.Share(from.(*convOp).kernelPlan) }

func (c *convOp) forward(r *runContext, x, y kernels.Maps) {
	c.kernelPlan.ForwardStrips(r.pool, r.numExamples, deferredOrStoredMaps(c.deferredInput, x), c.bias.slice(r.params), c.fusesReLU, c.outputSink(r, y))
}

func (c *convOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	if c.fusesReLU && !c.nextOpAppliesReLUGrad {
		kernels.ReLUBackward(r.pool, r.numExamples*c.outShape().numPixels(), c.geometry.O, y, gy, gy)
	}
	input, gradOutput := deferredOrStoredMaps(c.deferredInput, x), deferredOrStoredMaps(c.deferredGradOutput, gy)
	var gw, gb []float32
	switch {
	case r.isSketched(c.weights):
		gradOutput = gradOutput.StoredGradient(r.pool) // the sketch reads it twice
		c.sketcher.write(r, sketchedLayer{c.geometry, c.kernelPlan.Direct(), c.weights, c.bias}, input, gradOutput.Maps)
		if !c.needsInputGrad {
			return
		}
	case !c.weights.frozen:
		gw, gb = c.weightGradBuffer(r), r.paramGrad(c.bias)
	}
	var to kernels.Sink
	if c.needsInputGrad {
		to = c.gradInputSink(r, gx)
	}
	c.kernelPlan.BackwardStrips(r.pool, input, gradOutput, r.microBatchOffsets, gw, gb, to, accumulate)
	if !c.weights.frozen {
		c.gatherConnectedWeightGrads(r)
	}
}
