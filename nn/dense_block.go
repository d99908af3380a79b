package nn

import (
	"fmt"
	"slices"

	"convoy/kernels"
)

// DenseBlock is the block of Huang, Liu, van der Maaten and Weinberger, "Densely connected
// convolutional networks", 2017. Each of Layers, usually a Block, sees the input and the
// outputs of all layers before it, concatenated by channels. The output is all of them.
type DenseBlock struct{ Layers Chain }

func (DenseBlock) String() string { return "Dense block" }
func (DenseBlock) kind() string   { return "dense_block" }
func (DenseBlock) composite()     {}

var denseForm = newForm(DenseBlock{Chain{Linear{Out: 2}, Block{Chain{SiLU{}, Linear{Out: 3}}}}}, Shape{3, 1, 1}, "DenseNet's block, which concatenates its input and the outputs of all its layers.",
	layers("layers", func(l *DenseBlock) *Chain { return &l.Layers }, "The layers, usually blocks. Each receives the input and all earlier outputs."),
)

func (l DenseBlock) initialised(i Init) Layer { return DenseBlock{l.Layers.Initialised(i)} }

func (l DenseBlock) bind(b *binder, in Shape) (operator, error) {
	d := &dense{in: in, shape: in, written: func(*run, kernels.Maps, int, int) {}}
	for _, member := range l.Layers.members() {
		c, err := Chain{member}.chain(b, d.shape)
		if err != nil {
			return nil, err
		}
		if _, ok := c.links[0].op.(finisher); !ok { // other operators take no window
			c.links = slices.Insert(c.links, 0, b.identity("copy", d.shape))
		}
		s := c.out()
		if s.H != in.H || s.W != in.W {
			return nil, fmt.Errorf("layer %s (%s), input %v: its layer %s ends in %v: height and width must stay, so pad its convolutions", b.name(), l, in, member.Name, s)
		}
		if d.shape.C += s.C; d.shape.C > maxChannels {
			return nil, fmt.Errorf("layer %s (%s), input %v: more than %d channels after its layer %s: group each convolution and the layers before it in a block", b.name(), l, in, maxChannels, member.Name)
		}
		d.chains = append(d.chains, c)
	}
	b.list(l, Info{Out: d.shape, Algorithm: fused})
	return d, nil
}

// dense copies at most its input. Each chain reads the first channels of the output and writes the
// next ones (Pleiss et al., "Memory-efficient implementation of DenseNets", 2017).
type dense struct {
	chains    []*chain
	in, shape Shape
	written   func(r *run, y kernels.Maps, first, end int) // sees each new range of channels
}

func (d *dense) out() Shape     { return d.shape }
func (d *dense) traits() traits { return traits{windows: true, needs: values} }

func (d *dense) forward(r *run, x, y kernels.Maps) {
	if !same(x, y) {
		kernels.CopyMaps(r.pool, r.n*d.in.pixels(), d.in.C, x, y)
	}
	d.written(r, y, 0, d.in.C)
	for _, c := range d.chains {
		first := c.links[0].in.C
		c.forward(r, y, y.Window(first))
		d.written(r, y, first, first+c.out().C)
	}
}

func (d *dense) backward(r *run, _, y, gy, gx kernels.Maps, _ bool) {
	for _, c := range slices.Backward(d.chains) {
		first := c.links[0].in.C
		c.backward(r, y, y.Window(first), gy.Window(first), gy, true)
	}
	if gx.V != nil && !same(gy, gx) {
		kernels.CopyMaps(r.pool, r.n*d.in.pixels(), d.in.C, gy, gx)
	}
}
