package nn

import (
	"fmt"
	"slices"
	"strconv"

	"convoy/gradient"
	"convoy/kernels"
)

// Chain runs layers one after another. They are numbered from 0, as in
// torch.nn.Sequential, unless they are Named. The layers of a Chain in a Chain are
// numbered as if they were written in the outer one.
type Chain []Layer

func (l Chain) String() string {
	layers, _ := l.flat()
	return fmt.Sprintf("Chain of %d layers", len(layers))
}

func (Chain) kind() string { return "chain" }

// members returns the layers with their names, those of inner chains included.
func (l Chain) members() (members []Named) {
	l.each("", func(layer Layer, name string) {
		if name == "" {
			name = strconv.Itoa(len(members))
		}
		members = append(members, Named{name, layer})
	})
	return members
}

// flat returns the members and their names, with each Block replaced by its layers.
func (l Chain) flat() (layers []Layer, names []string) {
	for _, m := range l.members() {
		block, ok := m.Layer.(Block)
		if !ok {
			layers, names = append(layers, m.Layer), append(names, m.Name)
			continue
		}
		inner, innerNames := block.Layers.flat()
		for i, name := range innerNames {
			layers, names = append(layers, inner[i]), append(names, m.Name+"."+name)
		}
	}
	return layers, names
}

// A sequence is a layer that stands for several layers of a chain.
type sequence interface {
	// each calls f with each layer and its name. A layer without a name of its own gets
	// the given one.
	each(name string, f func(l Layer, name string))
}

func (l Chain) each(name string, f func(l Layer, name string)) {
	for _, layer := range l {
		if s, ok := layer.(sequence); ok {
			s.each(name, f)
		} else {
			f(layer, name)
		}
	}
}

func (l Chain) bind(b *binder, in Shape) (operator, error) { return l.chain(b, in) }

func (l Chain) chain(b *binder, in Shape) (*chain, error) {
	c, err := l.unplanned(b, in)
	if err == nil {
		c.plan(b)
	}
	return c, err
}

// unplanned binds the layers. The caller may add links, and then calls plan.
func (l Chain) unplanned(b *binder, in Shape) (*chain, error) {
	layers, names := l.flat()
	if len(layers) == 0 {
		where := "network"
		if len(b.path) > 0 {
			where = "branch " + b.name()
		}
		return nil, fmt.Errorf("the %s has no layers: give it at least one", where)
	}
	c := &chain{depth: b.depth, wantsInput: b.below}
	b.depth++
	defer func() { b.depth-- }()
	i, err := c.bindLanes(b, layers, names, in)
	if err != nil {
		return nil, err
	}
	for ; i < len(layers); i++ {
		err := b.within(names[i], func() error { return c.append(b, layers[i], in) })
		if err != nil {
			return nil, err
		}
	}
	return c, nil
}

// A chain runs operators one after another and owns the memory between them. Each
// operator's output has a buffer, because backward needs it. The gradients alternate
// between two buffers, which all chains of one depth share.
type chain struct {
	links      []link
	depth      int
	wantsInput bool // the gradient of the chain's input is needed
	start      int  // forward begins here, with x as this operator's input
	first      int  // backward ends here: no operator before it is trained
}

// A link is an operator at its place in a chain.
type link struct {
	op      operator
	name    string // the layer's name; for fused layers, that of the first
	traits  traits
	in, out Shape
	learns  bool
	first   int  // the offset of its first parameter in the flat vector
	over    bool // its output overwrites its input, or is not stored
	side    int  // which of the two buffers (0 or 1) gets its input's gradient, or inPlace

	packer int  // the index of its first packer in run.packers
	macs   int  // multiply-adds of one example's forward pass
	random bool // it draws random numbers in training, as dropout does
	weighs bool // it has weights, not only scales and biases

	x, y   kernels.Maps // input and output; set by forward and read by backward
	buffer *[]float32   // for y; an Inference shares it among links
}

// append binds a layer to the end of the chain.
func (c *chain) append(b *binder, l Layer, in Shape) error {
	before, trained, packers, drops, infos := b.params, b.trained, len(b.packers), b.drops, len(b.infos)
	tensors := len(b.tensors)
	var previous operator
	if n := len(c.links); n > 0 {
		previous, in = c.links[n-1].op, c.links[n-1].out
	}
	if f, ok := previous.(fuser); ok && !b.apart && f.fuse(l) {
		b.list(l, Info{Out: in, Algorithm: "fused"})
		return nil
	}
	op, err := b.layer(l, in)
	if err != nil {
		return err
	}
	if f, ok := op.(follower); ok {
		f.follow(previous)
	}
	c.links = append(c.links, link{
		op: op, name: b.name(), in: in, out: op.out(), learns: b.trained > trained, first: before,
		packer: packers, macs: macsOf(b.infos[infos:]), random: b.drops > drops,
		weighs: slices.ContainsFunc(b.tensors[tensors:], func(p parameter) bool { return p.Role == gradient.Weight }),
	})
	c.poolFirst(b)
	return nil
}

// A fuser is an operator that can also compute the next layer. fuse reports whether it
// will.
type fuser interface{ fuse(l Layer) bool }

// A follower is an operator that can take over work from the previous one, which is
// nil at the start of a chain.
type follower interface{ follow(previous operator) }

// plan decides which operators work in place, where backward ends, and which buffers
// the gradients use.
func (c *chain) plan(b *binder) {
	for i := range c.links {
		c.links[i].traits = c.links[i].op.traits()
		c.links[i].over = c.overwrites(i)
		c.links[i].buffer = new([]float32)
	}
	if !c.wantsInput {
		for c.first < len(c.links) && !c.links[c.first].learns {
			c.first++
		}
	}
	if c.first < len(c.links) {
		c.planGradients(b)
	}
	if !b.apart && !b.stores {
		c.join()
	}
}

// inPlace is the side of a gradient that overwrites the gradient it is computed from.
const inPlace = -1

func (c *chain) planGradients(b *binder) {
	side, window := 0, c.depth > 0 // window: the present gradient may be a window of channels
	take := func(s Shape) (taken int) {
		b.side(c.depth, side, s.Len())
		side, window = side^1, false
		return side ^ 1
	}
	if c.copies() {
		take(c.out())
	}
	for i := len(c.links) - 1; i >= c.first; i-- {
		l := &c.links[i]
		dense := i > 0 && window && !c.links[i-1].traits.windows
		switch {
		case i == c.first && !c.wantsInput:
		case l.traits.view, l.traits.inPlace && !dense, l.traits.overGradient && !window:
			l.side = inPlace
		case i == 0 && (l.traits.adds || c.depth == 0):
		default:
			l.side = take(l.in)
		}
	}
}

// overwrites reports whether operator i may write over its input. It may if an operator
// of this chain wrote the input and backward does not need it.
func (c *chain) overwrites(i int) bool {
	t := c.links[i].traits
	if t.view {
		return true
	}
	for i--; t.inPlace && i >= 0; i-- {
		if need := c.links[i].traits.needs; need == values || need == signs && !t.keepsSigns {
			return false
		}
		if !c.links[i].over {
			return true
		}
	}
	return false
}

// copies reports whether the chain's output and its gradient must be copied if they are
// a window of other maps.
func (c *chain) copies() bool {
	return c.depth > 0 && !c.links[len(c.links)-1].traits.windows
}

// buffers reports whether operator i's output has memory of its own.
func (c *chain) buffers(i int) bool {
	if l := c.links[i]; i < len(c.links)-1 || l.traits.view {
		return !l.over
	}
	return c.copies()
}

func (c *chain) out() Shape { return c.links[len(c.links)-1].out }

// last is the operator whose output is the chain's.
func (c *chain) last() operator { return c.links[len(c.links)-1].op }

func (c *chain) traits() traits {
	t := traits{windows: true, adds: true}
	for i := len(c.links) - 1; i >= 0; i-- {
		t.needs = max(t.needs, c.links[i].traits.needs)
		if !c.links[i].over {
			break
		}
	}
	return t
}

func (c *chain) forward(r *run, x, y kernels.Maps) {
	if x, ok := c.forwardPart(c.start, len(c.links), r, x, y); ok && !same(x, y) {
		kernels.CopyMaps(r.pool, r.n*c.out().pixels(), c.out().C, x, y)
	}
}

// forwardPart runs operators [first, end) and returns their output, unless the pass is abandoned.
// Only the chain's last operator uses y.
func (c *chain) forwardPart(first, end int, r *run, x, y kernels.Maps) (_ kernels.Maps, ok bool) {
	last := len(c.links) - 1
	for i := first; i < end; i++ {
		if c.depth == 0 && r.abandoned() {
			return x, false
		}
		l := &c.links[i]
		l.x = x
		switch {
		case i == last && (l.traits.windows || y.Pitch == l.out.C):
			l.y = y
		case c.buffers(i):
			l.y = r.maps(l.buffer, l.out)
		default:
			l.y = kernels.Maps{V: x.V, Pitch: l.out.C}
		}
		l.op.forward(r, l.x, l.y)
		if r.observe != nil {
			r.observe(l.name, l.out, l.y)
		}
		x = l.y
	}
	return x, true
}

func (c *chain) backward(r *run, _, _, gy, gx kernels.Maps, add bool) {
	if c.first == len(c.links) {
		return
	}
	if out := c.out(); c.copies() && gy.Pitch != out.C {
		window := gy
		gy = r.gradient(c.depth, 0, out)
		kernels.CopyMaps(r.pool, r.n*out.pixels(), out.C, window, gy)
	}
	for i := len(c.links) - 1; i >= c.first; i-- {
		if c.depth == 0 && r.abandoned() {
			return
		}
		l := &c.links[i]
		to, adds := kernels.Maps{}, false
		switch {
		case i == c.first && !c.wantsInput:
		case i == 0 && (l.traits.adds || !add):
			to, adds = gx, add
		case l.traits.view:
			to = kernels.Maps{V: gy.V, Pitch: l.in.C}
		case l.side == inPlace:
			to = gy
		default:
			to = r.gradient(c.depth, l.side, l.in)
		}
		l.op.backward(r, l.x, l.y, gy, to, adds)
		if c.depth == 0 && l.learns {
			r.computed(l.first)
		}
		if i == 0 && add && !adds && c.wantsInput {
			kernels.AddMaps(r.pool, r.n*l.in.pixels(), l.in.C, to, gx)
		}
		gy = to
	}
}
