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
func (Branches) typeName() string { return "branches" }
func (Branches) markComposite()   {}

func (l Branches) buildOp(b *opBuilder, in Shape) (operator, error) {
	return l.buildBranches(b, in, func(i int, bind func() error) error { return b.withNameScope(strconv.Itoa(i), bind) })
}

// namedBranches is like Branches, but does not prefix layer names with the
// branch number, because each branch's layers are explicitly named.
type namedBranches Branches

func (l namedBranches) String() string { return Branches(l).String() }
func (namedBranches) typeName() string { return "branches" }
func (namedBranches) markComposite()   {}

func (l namedBranches) buildOp(b *opBuilder, in Shape) (operator, error) {
	return Branches(l).buildBranches(b, in, func(_ int, bind func() error) error { return bind() })
}

// buildBranches builds the operator that runs the parallel branches and
// concatenates their outputs. inBranchScope must call build within the name
// scope of branch i.
func (l Branches) buildBranches(b *opBuilder, in Shape, inBranchScope func(i int, build func() error) error) (operator, error) {
	if len(l) == 0 {
		return nil, fmt.Errorf("layer %s (%s): give it at least one branch", b.layerName(), l)
	}
	br := &branchesOp{}
	// Every branch starts from the same input, so save the builder's state
	// for that input.
	inputNeedsGrad, field := b.needsInputGrad, b.receptiveField
	outputNeedsGrad, widest := inputNeedsGrad, field
	for i, c := range l {
		b.needsInputGrad, b.receptiveField = inputNeedsGrad, field
		var chain *opChain
		err := inBranchScope(i, func() (err error) { chain, err = c.buildChain(b, in); return err })
		if err != nil {
			return nil, err
		}
		s := chain.outShape()
		if i > 0 && (s.H != br.shape.H || s.W != br.shape.W) {
			return nil, fmt.Errorf("layer %s (%s), input %v: branch %d ends in %v, branch 0 in %v: heights and widths must be equal",
				b.layerName(), l, in, i, s, br.chains[0].outShape())
		}
		br.chains = append(br.chains, chain)
		br.shape = Shape{br.shape.C + s.C, s.H, s.W}
		outputNeedsGrad = outputNeedsGrad || b.needsInputGrad
		widest = widest.union(b.receptiveField)
	}
	b.needsInputGrad, b.receptiveField = outputNeedsGrad, widest
	return br, nil
}

// branchesOp runs parallel branches and concatenates their outputs without
// copying. Each branch writes directly into its range of the output's channels,
// and reads its output gradient from the same range.
type branchesOp struct {
	chains []*opChain
	// shape is the shape of the concatenated output of all branches.
	shape Shape
}

func (b *branchesOp) outShape() Shape { return b.shape }

func (b *branchesOp) traits() opTraits {
	t := opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
	for _, c := range b.chains {
		t.backwardNeeds = max(t.backwardNeeds, c.traits().backwardNeeds)
	}
	return t
}

func (b *branchesOp) forward(r *runContext, x, y kernels.Maps) {
	first := 0
	for _, c := range b.chains {
		c.forward(r, x, y.Window(first))
		first += c.outShape().C
	}
}

// backward runs each branch's backward pass, and sums the branches' input
// gradients into gx in branch order.
func (b *branchesOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	first := 0
	for i, c := range b.chains {
		c.backward(r, x, y.Window(first), gy.Window(first), gx, accumulate || i > 0)
		first += c.outShape().C
	}
}
