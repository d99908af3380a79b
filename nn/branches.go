package nn

import (
	"fmt"
	"strconv"

	"convoy/kernels"
)

// Branches feeds one input to several chains and concatenates their outputs by
// channels, as Inception does. The outputs must have the same height and width. Layer
// j of branch i is named i.j.
type Branches []Chain

func (l Branches) String() string { return fmt.Sprintf("Branches, %d of them", len(l)) }
func (Branches) kind() string     { return "branches" }
func (Branches) composite()       {}

func (l Branches) bind(b *binder, in Shape) (operator, error) {
	return l.concatenate(b, in, func(i int, bind func() error) error { return b.within(strconv.Itoa(i), bind) })
}

// namedBranches are Branches whose layers have names of their own.
type namedBranches Branches

func (l namedBranches) String() string { return Branches(l).String() }
func (namedBranches) kind() string     { return "branches" }
func (namedBranches) composite()       {}

func (l namedBranches) bind(b *binder, in Shape) (operator, error) {
	return Branches(l).concatenate(b, in, func(_ int, bind func() error) error { return bind() })
}

// concatenate binds the branches. within calls bind with the name of branch i.
func (l Branches) concatenate(b *binder, in Shape, within func(i int, bind func() error) error) (operator, error) {
	if len(l) == 0 {
		return nil, fmt.Errorf("layer %s (%s): give it at least one branch", b.name(), l)
	}
	br := &branches{}
	below, field := b.below, b.field // of the input
	learned, widest := below, field
	for i, c := range l {
		b.below, b.field = below, field
		var chain *chain
		err := within(i, func() (err error) { chain, err = c.chain(b, in); return err })
		if err != nil {
			return nil, err
		}
		s := chain.out()
		if i > 0 && (s.H != br.shape.H || s.W != br.shape.W) {
			return nil, fmt.Errorf("layer %s (%s), input %v: branch %d ends in %v, branch 0 in %v: heights and widths must be equal",
				b.name(), l, in, i, s, br.chains[0].out())
		}
		br.chains = append(br.chains, chain)
		br.shape = Shape{br.shape.C + s.C, s.H, s.W}
		learned = learned || b.below
		widest = widest.wider(b.field)
	}
	b.below, b.field = learned, widest
	return br, nil
}

// branches copies nothing: each branch writes into its window of the output's
// channels and reads its gradient from there.
type branches struct {
	chains []*chain
	shape  Shape // the output's shape
}

func (b *branches) out() Shape { return b.shape }

func (b *branches) traits() traits {
	t := traits{windows: true, adds: true}
	for _, c := range b.chains {
		t.needs = max(t.needs, c.traits().needs)
	}
	return t
}

func (b *branches) forward(r *run, x, y kernels.Maps) {
	first := 0
	for _, c := range b.chains {
		c.forward(r, x, y.Window(first))
		first += c.out().C
	}
}

// backward adds the branches' gradients of the input in the order of the branches.
func (b *branches) backward(r *run, x, y, gy, gx kernels.Maps, add bool) {
	first := 0
	for i, c := range b.chains {
		c.backward(r, x, y.Window(first), gy.Window(first), gx, add || i > 0)
		first += c.out().C
	}
}
