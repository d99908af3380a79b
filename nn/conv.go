package nn

import (
	"cmp"
	"fmt"

	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Conv is a two-dimensional convolution (cross-correlation) with weights
// [Out][C/Groups][height][width], or with a Table
// [connections][height][width]. A ReLU that follows is fused with it.
type Conv struct {
	Out    int // output channels
	Kernel int // height and width
	Stride int // unset: 1
	Pad    int // zeros added on every side
	// Groups divides the channels of input and output into groups. Each group of the
	// output sees only its own group of the input (Krizhevsky et al., 2012, section
	// 3.5). Unset: 1.
	Groups int
	// Table says which channels of the input each output sees. Unset: all.
	Table  Table
	NoBias bool // as usual before a normalisation
	Init   Init // unset: Xavier
	// Matrix gives the weights of a 1×1 kernel the dimensions [Out][C/Groups], as in a
	// torch.nn.Linear that is applied to each pixel.
	Matrix bool
	// Dilation is the distance between the kernel's taps. Unset: 1.
	Dilation int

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

// Geometry describes the convolution of an input to the kernels.
func (l Conv) Geometry(in Shape) kernels.Conv {
	kernel, stride, pad, dilation := l.kernelSize(), l.strideSize(), l.padSize(), l.dilationSize()
	return kernels.Conv{
		C: in.C, H: in.H, W: in.W, O: l.Out, KH: kernel.H, KW: kernel.W,
		StrideH: stride.H, StrideW: stride.W, PadH: pad.H, PadW: pad.W, DilationH: dilation.H, DilationW: dilation.W,
		Groups: l.Groups, NoBias: l.NoBias,
	}
}

// checkInputShape returns an error if the layer does not take inputs of a shape.
func (l Conv) checkInputShape(in Shape) error {
	if err := l.Geometry(in).Check(); err != nil || l.Table == nil {
		return err
	}
	if cmp.Or(l.Groups, 1) != 1 {
		return fmt.Errorf("it has %d groups and a table: give one of them", l.Groups)
	}
	return l.Table.checkChannelCounts(in.C, l.Out)
}

// convParams are the windows of the weights and the bias. table is nil unless the layer
// has a Table.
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

// denseWeights returns the weights with those that a table leaves out, which are 0.
func (p *convParams) denseWeights(params []float32) []float32 {
	w := p.weights.slice(params)
	if p.sparseTable != nil {
		return p.sparseTable.expandToDense(w)
	}
	return w
}

// weightGradBuffer returns where the kernels write the gradient of the weights. Afterwards,
// gathered copies it to its place if the layer has a table.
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

// countMACs is the number of multiplications, without those that a table leaves out.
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

// newConvPlan plans s.
func (o Options) newConvPlan(s kernels.Conv) *kernels.Convolution {
	if o.Mixed {
		return kernels.NewMixedConvolution(s, o.Direct)
	}
	return kernels.NewConvolution(s, o.Direct)
}

type convOp struct {
	geometry kernels.Conv
	plan     *kernels.Convolution
	convParams
	needsInputGrad        bool // the gradient of the input is needed
	fusesReLU             bool // a ReLU is fused
	nextOpAppliesReLUGrad bool // the next operator applies the derivative of the ReLU
	fusedNeighbours
}

func (c *convOp) outShape() Shape { return Shape{c.geometry.O, c.geometry.OutH(), c.geometry.OutW()} }

func (c *convOp) kernelAndStride() (kernel, stride Sides) {
	kernel.H, kernel.W = c.geometry.Span()
	return kernel, Sides{c.geometry.StrideH, c.geometry.StrideW}
}

func (c *convOp) fillInfo(i *Info) {
	i.Conv, i.MACs, i.Algorithm, i.Sparse = &c.geometry, c.countMACs(c.geometry), c.plan.Algorithm(), c.sparseTable != nil
}

func (c *convOp) memoryBytes(cuts []int) (packed, activations int) {
	return c.plan.Bytes(cuts) + c.sparseTable.memoryBytes(), 0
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

func (c *convOp) backward(r *runContext, x, y, gy, gx kernels.Maps, add bool) {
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
	c.plan.BackwardStrips(r.pool, deferredOrStoredMaps(c.deferredInput, x), deferredOrStoredMaps(c.deferredGradOutput, gy), r.microBatchCuts, gw, gb, to, add)
	if !c.weights.frozen {
		c.gatherSparseGrad(r)
	}
}
