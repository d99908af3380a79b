package gradient

import "sort"

// A Sketch describes a matrix of weights whose gradient G is sent as two thin
// products, G·Qᵀ and Pᵀ·G. P and Q are part of the optimizer's state, and have
// Rank columns and Rank rows. Package kernels/lowrank has the method.
type Sketch struct {
	// First is the offset of the weights [Rows][Columns] in the parameter vector.
	First               int
	Rows, Columns, Rank int
}

// End returns the offset behind the weights in the parameter vector.
func (s Sketch) End() int { return s.First + s.Rows*s.Columns }

// Len returns the number of floats that the sketch takes in a gradient vector.
func (s Sketch) Len() int { return s.Rank * (s.Rows + s.Columns) }

// minDenseToSketchSizeRatio is how many times smaller than the dense gradient a
// sketch must be. A smaller saving is not worth the loss of the other directions.
const minDenseToSketchSizeRatio = 2

// MaxRank returns the largest rank at which LowRank sketches a tensor of the
// layout. It returns 0 if LowRank sketches none at any rank.
func MaxRank(layout []Tensor) (rank int) {
	for _, t := range backboneTensors(layout) {
		rank = max(rank, t.maxRank())
	}
	return rank
}

func (t Tensor) maxRank() int {
	if !t.Sketchable || t.Frozen {
		return 0
	}
	return t.Len() / (t.Dims[0] + t.Len()/t.Dims[0]) / minDenseToSketchSizeRatio
}

// LowRank returns a gradient layout in which a sketch of the given rank replaces
// the gradient of each sketchable tensor that it at least halves. The network's
// head keeps its dense gradient, and no layer is sent as per-example factors.
// The rank must be positive.
func LowRank(layout []Tensor, rank int) *Form {
	return newForm(layout, rank, func(Tensor) bool { return false })
}

// SketchAt returns the index in Sketches of the weights that begin at
// firstParam. found is false if their gradient is not sent as a sketch.
func (f *Form) SketchAt(firstParam int) (index int, found bool) {
	return sort.Find(len(f.Sketches), func(i int) int { return firstParam - f.Sketches[i].First })
}
