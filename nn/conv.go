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

func (l Conv) kernel() Sides   { return l.KernelHW.or(l.Kernel) }
func (l Conv) stride() Sides   { return l.StrideHW.or(cmp.Or(l.Stride, 1)) }
func (l Conv) pad() Sides      { return l.PadHW.or(l.Pad) }
func (l Conv) dilation() Sides { return l.DilationHW.or(l.Dilation) }

func (l Conv) String() string {
	s := fmt.Sprintf("Conv %d, kernel %s", l.Out, l.kernel().area())
	s += l.stride().setting("stride", both(1)) + l.pad().setting("padding", both(0)) + l.dilation().setting("dilation", both(1))
	if l.Groups != 0 && l.Groups != 1 {
		s += fmt.Sprintf(", groups %d", l.Groups)
	}
	if l.Table != nil {
		s += ", by a table"
	}
	return s + without(l.NoBias, "bias")
}

func (Conv) kind() string { return "conv" }

var convForm = newForm(Conv{Out: 3, Kernel: 3}, Shape{2, 5, 4}, "2D convolution, like nn.Conv2d. It is depthwise if groups and out equal the number of input channels.",
	channels("out", func(l *Conv) *int { return &l.Out }, "Output channels."),
	sides("kernel", 1, func(l *Conv) (*int, *Sides) { return &l.Kernel, &l.KernelHW }, "Size of the kernel."),
	sides("stride", 1, func(l *Conv) (*int, *Sides) { return &l.Stride, &l.StrideHW }, "Step between windows.").or(func(l *Conv) { l.Stride = 1 }),
	sides("padding", 0, func(l *Conv) (*int, *Sides) { return &l.Pad, &l.PadHW }, "Zero padding on each side.").orZero(),
	channels("groups", func(l *Conv) *int { return &l.Groups }, "Groups of channels that are convolved separately.").or(func(l *Conv) { l.Groups = 1 }),
	attribute[Conv]{
		name: "table", want: "rows of X and dots with slashes between them, such as XX./.XX",
		meaning: "Which input channels (rows) each output channel (column) sees; X is a connection.",
		value:   func(l *Conv) any { return &l.Table },
		check:   func(l *Conv) error { return l.Table.checkRows(l.Out) },
	}.orZero(),
	truth("bias", func(l *Conv) *Off { return (*Off)(&l.NoBias) }, "Adds a trained bias to each channel."),
	sides("dilation", 1, func(l *Conv) (*int, *Sides) { return &l.Dilation, &l.DilationHW }, "Distance between the kernel's taps.").implies("1"),
)

// Geometry describes the convolution of an input to the kernels.
func (l Conv) Geometry(in Shape) kernels.Conv {
	kernel, stride, pad, dilation := l.kernel(), l.stride(), l.pad(), l.dilation()
	return kernels.Conv{
		C: in.C, H: in.H, W: in.W, O: l.Out, KH: kernel.H, KW: kernel.W,
		StrideH: stride.H, StrideW: stride.W, PadH: pad.H, PadW: pad.W, DilationH: dilation.H, DilationW: dilation.W,
		Groups: l.Groups, NoBias: l.NoBias,
	}
}

// check returns an error if the layer does not take inputs of a shape.
func (l Conv) check(in Shape) error {
	if err := l.Geometry(in).Check(); err != nil || l.Table == nil {
		return err
	}
	if cmp.Or(l.Groups, 1) != 1 {
		return fmt.Errorf("it has %d groups and a table: give one of them", l.Groups)
	}
	return l.Table.check(in.C, l.Out)
}

// convParams are the windows of the weights and the bias. table is nil unless the layer
// has a Table.
type convParams struct {
	weights, bias window
	table         *connections
}

func (l Conv) params(b *binder, in Shape) (p convParams) {
	kernel := l.kernel()
	k, groups := kernel.H*kernel.W, cmp.Or(l.Groups, 1)
	c, out := in.C/groups, l.Out/groups
	w, z := l.Init.of(c*k, out*k)
	if l.Table != nil {
		p.table, w = l.Table.connect(l.Out, k, l.Init)
		p.weights = b.param("weight", gradient.Weight, w, len(p.table.kernels), kernel.H, kernel.W)
	} else {
		if l.Init == Identity && groups == 1 {
			w.passes = passing{in.C, kernel}
		}
		dims := []int{l.Out, c, kernel.H, kernel.W}
		if l.Matrix && k == 1 {
			dims = dims[:2]
		}
		p.weights = b.param("weight", gradient.Weight, w, dims...)
	}
	if !l.NoBias {
		p.bias = b.param("bias", gradient.Bias, z, l.Out)
	}
	return p
}

// kernels returns the weights with those that a table leaves out, which are 0.
func (p *convParams) kernels(params []float32) []float32 {
	w := p.weights.of(params)
	if p.table != nil {
		return p.table.expand(w)
	}
	return w
}

// gradient returns where the kernels write the gradient of the weights. Afterwards,
// gathered copies it to its place if the layer has a table.
func (p *convParams) gradient(r *run) []float32 {
	if p.table != nil {
		p.table.grad = floats.Grown(p.table.grad, p.table.all)
		return p.table.grad
	}
	return r.gradientOf(p.weights)
}

func (p *convParams) gathered(r *run) {
	if p.table != nil {
		p.table.gather(r.gradientOf(p.weights))
	}
}

// macs is the number of multiplications, without those that a table leaves out.
func (p *convParams) macs(s kernels.Conv) int {
	if p.table != nil {
		return p.weights.size() * s.OutH() * s.OutW()
	}
	return s.FLOPs() / 2
}

func (l Conv) bind(b *binder, in Shape) (operator, error) {
	if err := l.check(in); err != nil {
		return nil, err
	}
	s := l.Geometry(in)
	return &conv{s: s, plan: b.options.convolution(s), below: b.below, convParams: l.params(b, in)}, nil
}

// convolution plans s.
func (o Options) convolution(s kernels.Conv) *kernels.Convolution {
	if o.Mixed {
		return kernels.NewMixedConvolution(s, o.Direct)
	}
	return kernels.NewConvolution(s, o.Direct)
}

type conv struct {
	s    kernels.Conv
	plan *kernels.Convolution
	convParams
	below  bool // the gradient of the input is needed
	relu   bool // a ReLU is fused
	masked bool // the next operator applies the derivative of the ReLU
	neighbours
}

func (c *conv) out() Shape { return Shape{c.s.O, c.s.OutH(), c.s.OutW()} }

func (c *conv) window() (kernel, stride Sides) {
	kernel.H, kernel.W = c.s.Span()
	return kernel, Sides{c.s.StrideH, c.s.StrideW}
}

func (c *conv) describe(i *Info) {
	i.Conv, i.MACs, i.Algorithm, i.Sparse = &c.s, c.macs(c.s), c.plan.Algorithm(), c.table != nil
}

func (c *conv) memory(cuts []int) (packed, activations int) {
	return c.plan.Bytes(cuts) + c.table.bytes(), 0
}

func (c *conv) traits() traits {
	t := traits{windows: true, adds: true}
	if c.relu && !c.masked {
		t.needs = signs
	}
	return t
}

func (c *conv) pack(r *run)       { c.plan.Pack(r.pool, c.kernels(r.params), r.training && c.below) }
func (c *conv) share(from packer) { c.plan.Share(from.(*conv).plan) }

func (c *conv) forward(r *run, x, y kernels.Maps) {
	c.plan.ForwardStrips(r.pool, r.n, source(c.supplied, x), c.bias.of(r.params), c.relu, c.output(r, y))
}

func (c *conv) backward(r *run, x, y, gy, gx kernels.Maps, add bool) {
	if c.relu && !c.masked {
		kernels.ReLUBackward(r.pool, r.n*c.out().pixels(), c.s.O, y, gy, gy)
	}
	var gw, gb []float32
	if !c.weights.frozen {
		gw, gb = c.gradient(r), r.gradientOf(c.bias)
	}
	var to kernels.Sink
	if c.below {
		to = c.inputGradient(r, gx)
	}
	c.plan.BackwardStrips(r.pool, source(c.supplied, x), source(c.received, gy), r.cuts, gw, gb, to, add)
	if !c.weights.frozen {
		c.gathered(r)
	}
}
