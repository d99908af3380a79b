package optim

import (
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
)

// A rule that clips needs the products of the factors twice: for the gradient's norm, and then for
// the update. Their work grows with the batch, and so with the cluster. An optimizer that has the
// memory computes them once and keeps them, and can begin while the sums still arrive.

// keepFrom is the smallest batch whose products are kept. Below it, computing them again takes
// about as long as writing and reading them.
const keepFrom = 256

// kept are the products of one gradient.
type kept struct {
	allowed  bool
	rows     *float32  // the first factor of that gradient; nil: there is none
	whole    bool      // all tasks are done, and the next gradient may have the same address
	done     []bool    // by task: its products are here, and its squares are summed
	first    int       // the parameter that products[0] belongs to
	products []float32 // from the first product to the last
}

// KeepProducts lets the optimizer use KeptFloats more memory to save time. No bit changes. Apply
// must then follow Gradient or Mean of the same gradient.
func (o *Optimizer) KeepProducts() { o.kept.allowed = true }

// KeptFloats is the memory that KeepProducts takes for a batch.
func KeptFloats(r Rule, f *gradient.Form, batch int) int {
	if r.MaxNorm() == 0 || len(f.Products) == 0 || batch < keepFrom {
		return 0
	}
	last := f.Products[len(f.Products)-1]
	return last.First + last.Len() - f.Products[0].First
}

// keeps reports whether the products of g are to be kept.
func (o *Optimizer) keeps(g gradient.Vector) bool {
	return o.kept.allowed && KeptFloats(o.rule, g.Form, g.Examples()) > 0
}

// of reports whether these are the products of g.
func (k *kept) of(g gradient.Vector) bool { return len(g.Data) > g.Sums && k.rows == &g.Data[g.Sums] }

// window returns the gradient of parameters [low, high).
func (k *kept) window(low, high int) []float32 { return k.products[low-k.first : high-k.first] }

// beginSquares prepares the tasks that sum the squares of g, unless squareAhead has.
func (o *Optimizer) beginSquares(g gradient.Vector) {
	k := &o.kept
	if k.of(g) && !k.whole {
		return
	}
	o.factors.take(g)
	o.squares = floats.Grown(o.squares, digest.Leaves(g.Params))
	k.rows, k.whole = nil, false
	if !o.keeps(g) {
		return
	}
	if n := KeptFloats(o.rule, g.Form, g.Examples()); len(k.products) < n {
		k.products = floats.Make(n)
	}
	k.rows, k.first, k.done = &g.Data[g.Sums], g.Products[0].First, o.noneDone(k.done)
}

// squareAhead is Ahead for a rule that clips. It does not change s.
func (o *Optimizer) squareAhead(s *State, g gradient.Vector, have func(first, end int) bool) (more bool) {
	if !o.keeps(g) || !have(g.Sums, len(g.Data)) {
		return false
	}
	o.state, o.grad = s, g
	defer o.end()
	o.beginSquares(g)
	more = o.chooseSlice(o.kept.done, have, true)
	o.run(len(o.ahead.slice)*o.factors.span(), o.factors.span(), func(i int) { o.squareLeaves(o.ahead.slice[i]) })
	return more
}
