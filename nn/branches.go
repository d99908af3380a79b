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

func (l Branches) String() string  { return fmt.Sprintf("Branches, %d of them", len(l)) }
func (Branches) typeName() string  { return "branches" }
func (Branches) isCompositeLayer() {}

func (l Branches) buildOp(b *opBuilder, in Shape) (operator, error) {
	return l.buildBlock(b, in, Concat{})
}

// buildBlock builds the numbered branches, and lists their concatenated output
// in the model summary as the layer shown.
func (l Branches) buildBlock(b *opBuilder, in Shape, shown Layer) (operator, error) {
	op, err := l.buildBranches(b, in, func(i int, bind func() error) error { return b.withNameScope(strconv.Itoa(i), bind) })
	if err == nil {
		b.addToSummary(shown, Info{Out: op.outShape(), Algorithm: algorithmFused})
	}
	return op, err
}

// unnumberedBranches is like Branches, but does not prefix layer names with the
// branch number, because each branch's layers are explicitly named.
type unnumberedBranches Branches

func (l unnumberedBranches) String() string  { return Branches(l).String() }
func (unnumberedBranches) typeName() string  { return "branches" }
func (unnumberedBranches) isCompositeLayer() {}

func (l unnumberedBranches) buildOp(b *opBuilder, in Shape) (operator, error) {
	return Branches(l).buildBranches(b, in, func(_ int, bind func() error) error { return bind() })
}

// buildBranches builds the operator that runs the parallel branches and
// concatenates their outputs. inBranchScope must call build within the name
// scope of branch i.
func (l Branches) buildBranches(b *opBuilder, in Shape, inBranchScope func(i int, build func() error) error) (operator, error) {
	if len(l) == 0 {
		return nil, fmt.Errorf("layer %s (%s): give it at least one branch", b.layerName(), l)
	}
	br := &concatBranchesOp{}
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
		if i > 0 && (s.H != br.outputShape.H || s.W != br.outputShape.W) {
			return nil, fmt.Errorf("layer %s (%s), input %v: branch %d ends in %v, branch 0 in %v: heights and widths must be equal",
				b.layerName(), l, in, i, s, br.branchChains[0].outShape())
		}
		br.branchChains = append(br.branchChains, chain)
		br.outputShape = Shape{br.outputShape.C + s.C, s.H, s.W}
		outputNeedsGrad = outputNeedsGrad || b.needsInputGrad
		widest = widest.union(b.receptiveField)
	}
	b.needsInputGrad, b.receptiveField = outputNeedsGrad, widest
	return br, nil
}

// concatBranchesOp runs parallel branches and concatenates their outputs without
// copying. Each branch writes directly into its range of the output's channels,
// and reads its output gradient from the same range.
type concatBranchesOp struct {
	branchChains []*opChain
	// outputShape is the shape of the concatenated output of all branches.
	outputShape Shape
}

func (b *concatBranchesOp) outShape() Shape { return b.outputShape }

func (b *concatBranchesOp) traits() opTraits {
	t := opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
	for _, c := range b.branchChains {
		t.outputNeededByBackward = max(t.outputNeededByBackward, c.traits().outputNeededByBackward)
	}
	return t
}

func (b *concatBranchesOp) forward(r *runContext, x, y kernels.Maps) {
	first := 0
	for _, c := range b.branchChains {
		c.forward(r, x, y.Window(first))
		first += c.outShape().C
	}
}

// backward runs each branch's backward pass, and sums the branches' input
// gradients into gx in branch order.
func (b *concatBranchesOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	first := 0
	for i, c := range b.branchChains {
		c.backward(r, x, y.Window(first), gy.Window(first), gx, accumulate || i > 0)
		first += c.outShape().C
	}
}
