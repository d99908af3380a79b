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

func (l Conv) kernelSize() Sides   { return l.KernelHW.orSquare(l.Kernel) }
func (l Conv) strideSize() Sides   { return l.StrideHW.orSquare(cmp.Or(l.Stride, 1)) }
func (l Conv) padSize() Sides      { return l.PadHW.orSquare(l.Pad) }
func (l Conv) dilationSize() Sides { return l.DilationHW.orSquare(l.Dilation) }

func (l Conv) String() string {
	s := fmt.Sprintf("Conv %d, kernel %s", l.Out, l.kernelSize().formatHxW())
	s += l.strideSize().formatSetting("stride", squareSides(1)) + l.padSize().formatSetting("padding", squareSides(0)) + l.dilationSize().formatSetting("dilation", squareSides(1))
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
	channelsAttribute("out", func(l *Conv) *int { return &l.Out }, "Output channels."),
	sidesAttribute("kernel", 1, func(l *Conv) (*int, *Sides) { return &l.Kernel, &l.KernelHW }, "Size of the kernel."),
	sidesAttribute("stride", 1, func(l *Conv) (*int, *Sides) { return &l.Stride, &l.StrideHW }, "Step between windows.").withDefault(func(l *Conv) { l.Stride = 1 }),
	sidesAttribute("padding", 0, func(l *Conv) (*int, *Sides) { return &l.Pad, &l.PadHW }, "Zero padding on each side.").withZeroDefault(),
	channelsAttribute("groups", func(l *Conv) *int { return &l.Groups }, "Groups of channels that are convolved separately.").withDefault(func(l *Conv) { l.Groups = 1 }),
	attributeSchema[Conv]{
		name: "table", validValuesText: "rows of X and dots with slashes between them, such as XX./.XX",
		description:  "Which input channels (rows) each output channel (column) sees; X is a connection.",
		fieldPointer: func(l *Conv) any { return &l.Table },
		validate:     func(l *Conv) error { return l.Table.checkRows(l.Out) },
	}.withZeroDefault(),
	boolAttribute("bias", func(l *Conv) *Off { return (*Off)(&l.NoBias) }, "Adds a trained bias to each channel."),
	sidesAttribute("dilation", 1, func(l *Conv) (*int, *Sides) { return &l.Dilation, &l.DilationHW }, "Distance between the kernel's taps.").withImpliedDefault("1"),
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

// convParams locates a convolution's weights and bias in the flat parameter
// vector. sparseTable is nil unless the convolution has a connection Table.
type convParams struct {
	weights, bias paramRange
	sparseTable   *sparseConnections
}

func (l Conv) addParams(b *opBuilder, in Shape) (p convParams) {
	kernel := l.kernelSize()
	k, groups := kernel.H*kernel.W, cmp.Or(l.Groups, 1)
	c, out := in.C/groups, l.Out/groups
	w, z := l.Init.initializersFor(c*k, out*k)
	if l.Table != nil {
		p.sparseTable, w = l.Table.buildConnections(l.Out, k, l.Init)
		p.weights = b.addParam("weight", gradient.Weight, w, len(p.sparseTable.connectedKernelIndices), kernel.H, kernel.W)
	} else {
		if l.Init == Identity && groups == 1 {
			w.dirac = diracInit{in.C, kernel}
		}
		dims := []int{l.Out, c, kernel.H, kernel.W}
		if l.Matrix && k == 1 {
			dims = dims[:2]
		}
		p.weights = b.addParam("weight", gradient.Weight, w, dims...)
	}
	if !l.NoBias {
		p.bias = b.addParam("bias", gradient.Bias, z, l.Out)
	}
	return p
}

// denseWeights returns the convolution's full weight tensor. If the convolution
// has a connection table, the weights of unconnected channel pairs are filled
// in as zeros.
func (p *convParams) denseWeights(params []float32) []float32 {
	w := p.weights.slice(params)
	if p.sparseTable != nil {
		return p.sparseTable.expandToDense(w)
	}
	return w
}

// weightGradBuffer returns the buffer into which the kernels write the
// convolution's weight gradient. With a connection table this is a temporary
// dense buffer, from which gatherSparseGrad then copies the connected weights'
// gradients.
func (p *convParams) weightGradBuffer(r *runContext) []float32 {
	if p.sparseTable != nil {
		p.sparseTable.denseGrad = floats.Grown(p.sparseTable.denseGrad, p.sparseTable.numDenseWeights)
		return p.sparseTable.denseGrad
	}
	return r.paramGrad(p.weights)
}

func (p *convParams) gatherSparseGrad(r *runContext) {
	if p.sparseTable != nil {
		p.sparseTable.gatherConnectedGrad(r.paramGrad(p.weights))
	}
}

// countMACs returns the convolution's multiply-adds for one example. Channel
// pairs that a connection table leaves unconnected do not count.
func (p *convParams) countMACs(s kernels.Conv) int {
	if p.sparseTable != nil {
		return p.weights.size() * s.OutH() * s.OutW()
	}
	return s.FLOPs() / 2
}

func (l Conv) buildOp(b *opBuilder, in Shape) (operator, error) {
	if err := l.checkInputShape(in); err != nil {
		return nil, err
	}
	s := l.Geometry(in)
	return &convOp{geometry: s, plan: b.options.newConvPlan(s), needsInputGrad: b.needsInputGrad, convParams: l.addParams(b, in)}, nil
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
	geometry kernels.Conv
	plan     *kernels.Convolution
	convParams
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
	fusedNeighbours
}

func (c *convOp) outShape() Shape { return Shape{c.geometry.O, c.geometry.OutH(), c.geometry.OutW()} }

func (c *convOp) kernelAndStride() (kernel, stride Sides) {
	kernel.H, kernel.W = c.geometry.Span()
	return kernel, Sides{c.geometry.StrideH, c.geometry.StrideW}
}

func (c *convOp) fillSummaryInfo(i *Info) {
	i.Conv, i.MACs, i.Algorithm, i.Sparse = &c.geometry, c.countMACs(c.geometry), c.plan.Algorithm(), c.sparseTable != nil
}

func (c *convOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return c.plan.Bytes(microBatchOffsets) + c.sparseTable.memoryBytes(), 0
}

func (c *convOp) traits() opTraits {
	t := opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
	if c.fusesReLU && !c.nextOpAppliesReLUGrad {
		t.backwardNeeds = backwardNeedsOutputSigns
	}
	return t
}

func (c *convOp) packWeights(r *runContext) {
	c.plan.Pack(r.pool, c.denseWeights(r.params), r.training && c.needsInputGrad)
}
func (c *convOp) sharePackedWeights(from weightPacker) { c.plan.Share(from.(*convOp).plan) }

func (c *convOp) forward(r *runContext, x, y kernels.Maps) {
	c.plan.ForwardStrips(r.pool, r.numExamples, deferredOrStoredMaps(c.deferredInput, x), c.bias.slice(r.params), c.fusesReLU, c.outputSink(r, y))
}

func (c *convOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	if c.fusesReLU && !c.nextOpAppliesReLUGrad {
		kernels.ReLUBackward(r.pool, r.numExamples*c.outShape().numPixels(), c.geometry.O, y, gy, gy)
	}
	var gw, gb []float32
	if !c.weights.frozen {
		gw, gb = c.weightGradBuffer(r), r.paramGrad(c.bias)
	}
	var to kernels.Sink
	if c.needsInputGrad {
		to = c.gradInputSink(r, gx)
	}
	c.plan.BackwardStrips(r.pool, deferredOrStoredMaps(c.deferredInput, x), deferredOrStoredMaps(c.deferredGradOutput, gy), r.microBatchOffsets, gw, gb, to, accumulate)
	if !c.weights.frozen {
		c.gatherSparseGrad(r)
	}
}
