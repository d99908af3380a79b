package optim

import (
	"cmp"
	"slices"

	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
	"convoy/kernels/muon"
)

// A block is some rows of a matrix, which Muon updates together. Blocks are updated before all other
// parameters, each by one thread. They follow from the recipe, so threads change no bit.
type block struct {
	muon.Shape
	low, high int // its parameters
	scalars   kernels.Scalars
}

// addBlocks lists the blocks of a matrix that begins at a parameter.
func (o *Optimizer) addBlocks(t Tensor, low int, scalars kernels.Scalars) {
	o.muon.cut(shapeOf(t), func(row int, s muon.Shape) {
		o.blocks = append(o.blocks, block{s, low + row*s.Columns, low + (row+s.Rows)*s.Columns, scalars})
	})
}

// sortBlocks puts the largest blocks first, so that the threads end together.
func (o *Optimizer) sortBlocks() {
	slices.SortStableFunc(o.blocks, func(a, b block) int { return cmp.Compare(b.high-b.low, a.high-a.low) })
}

// runBlocks calls task for some blocks. Each of them is worth a thread.
func (o *Optimizer) runBlocks(count int, task func(int)) {
	o.run(count*sharedLeaves, sharedLeaves, task)
}

// updateBlock updates block i, unless Ahead has.
func (o *Optimizer) updateBlock(i int) {
	if o.ahead.did(i) {
		return
	}
	b, s := &o.blocks[i], o.state
	for leaf := b.low / digest.LeafFloats; leaf < digest.Leaves(b.high); leaf++ {
		s.keep(leaf)
	}
	var grad []float32
	switch _, product := o.factors.next(b.low, b.high); {
	case product == nil:
		first, last := o.grad.Window(b.low, b.high)
		grad = o.grad.Data[first:last]
	case o.kept.rows != nil:
		grad = o.kept.window(b.low, b.high)
	default:
		v := written.Get().(*[]float32)
		defer written.Put(v)
		*v = floats.Grown(*v, b.high-b.low)
		grad = *v
		product.Write(grad, b.low-product.first)
	}
	o.averaging.before(s, b.low, b.high)
	o.muon.matrices.Update(b.Shape, b.scalars, s.window(0, b.low, b.high), s.window(1, b.low, b.high), grad)
	o.averaging.after(s, b.low, b.high)
}
