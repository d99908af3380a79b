// Package muon computes Muon's update of one matrix (Jordan and others, "Muon: an optimizer for hidden
// layers in neural networks", 2024). It is deterministic, like package kernels.
//
// Muon replaces the momentum X by a nearly orthogonal matrix. The usual Newton-Schulz iteration is
//
//	X = X ÷ (‖X‖ + 10⁻⁷)
//	X = p(X·Xᵀ)·X, several times, with p(R) = 3.4445·I − 4.775·R + 2.0315·R²
//
// A convolution's X has about nine times as many columns as rows. So this package iterates on the small
// Gram matrix R = X·Xᵀ, collects the factors in Q, and multiplies X only once:
//
//	Z = p(R), Q = Z·Q, R = Z·R·Z, several times
//	X = Q·X
//
// All these matrices are polynomials of the first R, so their products are symmetric, and only one half
// is computed. They must stay exactly symmetric, or the iteration is unstable for a momentum of low rank.
// Rounding gives R small negative eigenvalues, which each iteration multiplies by 12. That is harmless
// in float32 for up to six iterations.
//
// Start with Settings.Update in muon.go. The iteration is in iteration.go.
package muon

import (
	"math"
	"sync"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/tensor"
)

// Settings are the hyperparameters of Muon that stay the same in all steps.
type Settings struct {
	Momentum   float32
	Nesterov   bool
	Iterations int // number of Newton-Schulz iterations, from 1 to 6
}

// A Shape is the size of a matrix of weights, which has a row for each output.
type Shape struct{ Rows, Columns int }

func (s Shape) isTall() bool { return s.Rows > s.Columns }

// paddedShortSide returns the matrix's shorter side, rounded up to a multiple of 16. It is the size of
// the Gram matrix.
func (s Shape) paddedShortSide() int { return tensor.RoundUp16(min(s.Rows, s.Columns)) }

func (s Shape) longSide() int { return max(s.Rows, s.Columns) }

// longSideStripLength is how many rows or columns along a matrix's long side Muon processes at a time, so
// that they stay in the L2 cache. It sets the summation order of the Gram matrix, so changing it changes
// the results.
const longSideStripLength = 192

// ScratchFloats returns how many floats of scratch memory Settings.Update needs for a matrix of this
// shape.
func (s Shape) ScratchFloats() int {
	n := s.paddedShortSide()
	return n*tensor.RoundUp16(s.longSide()) + 5*n*(n+tensor.MaxVectorFloats) + 2*n*longSideStripLength
}

// MACs returns about how many multiply-adds Update takes.
func (s Shape) MACs(iterations int) int64 {
	n, long := int64(s.paddedShortSide()), int64(s.longSide())
	upper := n * min(n, n/2+tensor.MaxVectorFloats)
	return (upper+n*n)*long + int64(4*iterations-3)*upper*n
}

// Update applies one Muon step to the weight matrix p and its velocity v, on the caller's goroutine. With
// g = Scale·grad, it computes
//
//	v = Momentum·v + g
//	X = v                    or, with Nesterov's, g + Momentum·v
//	p = p − LR·(√max(1, Rows ÷ Columns)·orthogonalised(X) + Decay·p)
//
// So each row of p moves by about LR. If the squares of X overflow, p stays as it is.
func (m Settings) Update(s Shape, scalars kernels.Scalars, p, v, grad []float32) {
	tensor.CheckLength("muon.Update", "p", len(p), s.Rows*s.Columns)
	tensor.CheckLength("muon.Update", "v", len(v), len(p))
	tensor.CheckLength("muon.Update", "grad", len(grad), len(p))
	u := matrixUpdateScratchPool.Get().(*matrixUpdateScratch)
	defer matrixUpdateScratchPool.Put(u)
	u.Settings, u.Shape, u.scalars = m, s, scalars
	u.scratchOnlyThreadPool.Reserve(s.ScratchFloats())
	w := gemm.NewWorkspace(u.scratchOnlyThreadPool.Caller(), gemm.Active(), s.ScratchFloats())
	u.momentumStrips = w.NewMatrix(s.paddedShortSide(), tensor.RoundUp16(s.longSide())).V
	gram := newSquareMatrix(&w, s.paddedShortSide())
	for first := 0; first < s.longSide(); first += longSideStripLength {
		strip := u.stripAt(first)
		u.updateVelocity(strip, v, grad)
		u.accumulateGram(w, gram, strip)
	}
	w.MirrorUpper(gram)
	q, norm, ok := orthogonalisingFactor(&w, gram, m.Iterations)
	scale := float32(math.Sqrt(max(1, float64(s.Rows)/float64(s.Columns))) / norm)
	for first := 0; ok && first < s.longSide(); first += longSideStripLength {
		u.applyOrthogonalisedMomentum(w, q, u.stripAt(first), p, scale)
	}
	u.loopArgs = elementwise.Rows{}
}

// A matrixUpdateScratch holds the arguments and the scratch memory of one call of Settings.Update. The call
// takes it from matrixUpdateScratchPool, and owns it until the call returns.
type matrixUpdateScratch struct {
	Settings
	Shape
	scalars               kernels.Scalars
	momentumStrips        []float32     // the matrix X to orthogonalise, stored strip after strip
	scratchOnlyThreadPool *threads.Pool // a one-thread pool, used only for its scratch memory
	loopArgs              elementwise.Rows
}

var matrixUpdateScratchPool = sync.Pool{New: func() any { return &matrixUpdateScratch{scratchOnlyThreadPool: threads.NewPoolOnDemand(1)} }}

// A weightMatrixStrip is a slice of up to longSideStripLength rows or columns along the long side of a
// weight matrix.
type weightMatrixStrip struct {
	Shape
	elementOffset int         // index of the strip's first element in the weights, velocity and gradient
	momentum      gemm.Matrix // the strip's part of the matrix X to orthogonalise, padded with zeros
}

// stripAt returns the strip of the weight matrix that begins at index first of the matrix's long side.
func (u *matrixUpdateScratch) stripAt(first int) weightMatrixStrip {
	n, length := u.paddedShortSide(), min(longSideStripLength, u.longSide()-first)
	p := weightMatrixStrip{Shape: Shape{u.Rows, length}, elementOffset: first}
	p.momentum.Rows, p.momentum.Pitch = n, tensor.RoundUp16(length)
	if u.isTall() {
		p = weightMatrixStrip{Shape: Shape{length, u.Columns}, elementOffset: first * u.Columns}
		p.momentum.Rows, p.momentum.Pitch = length, n
	}
	p.momentum.V = u.momentumStrips[first*n:][:p.momentum.Rows*p.momentum.Pitch]
	return p
}

// stripView returns a view of the strip p within all, which is the weights, the velocity or the gradient.
func (u *matrixUpdateScratch) stripView(all []float32, p weightMatrixStrip) tensor.Maps {
	return tensor.Maps{V: all[p.elementOffset:], Pitch: u.Columns}
}

// runElementwise runs the elementwise loop op on the strip p, with the inputs x and g and the output y.
func (u *matrixUpdateScratch) runElementwise(op elementwise.Op, p weightMatrixStrip, x, g, y tensor.Maps, scalars [4]float32) {
	u.loopArgs = elementwise.Rows{
		X: unsafe.Pointer(&x.V[0]), XRowStride: uintptr(4 * x.Pitch),
		G: unsafe.Pointer(&g.V[0]), GRowStride: uintptr(4 * g.Pitch),
		Y: unsafe.Pointer(&y.V[0]), YRowStride: uintptr(4 * y.Pitch),
		NumRows: uintptr(p.Rows), RowLength: uintptr(p.Columns), Scalars: scalars,
	}
	u.loopArgs.Apply(op)
}

// updateVelocity updates the velocity of the strip p, and writes the strip's part of the matrix X to
// orthogonalise. It reuses the SGD loop: a step from zero parameters with a learning rate of −1 yields X.
func (u *matrixUpdateScratch) updateVelocity(p weightMatrixStrip, v, grad []float32) {
	op, velocity := elementwise.OpUpdateMomentum, u.stripView(v, p)
	if u.Nesterov {
		op = elementwise.OpUpdateNesterov
	}
	clear(p.momentum.V)
	u.runElementwise(op, p, velocity, u.stripView(grad, p), p.momentum.Maps, [4]float32{-1, 0, u.Momentum, u.scalars.Scale})
	// The velocity of a dead unit would decay into subnormal numbers, which some processors multiply 100
	// times as slowly. Adding and then subtracting 2⁻³⁰ rounds the velocity to a multiple of 2⁻⁵⁴.
	for i := range subnormalFlushAddends {
		u.runElementwise(elementwise.OpAdd, p, tensor.Maps{V: subnormalFlushAddends[i][:p.Columns]}, velocity, velocity, [4]float32{})
	}
}

// MaxShortSide is the largest supported length of a weight matrix's shorter side.
const MaxShortSide = 1024

// subnormalFlushAddends are a row of +2⁻³⁰ and a row of −2⁻³⁰. Adding both flushes tiny velocities to zero.
var subnormalFlushAddends = func() (rows [2][MaxShortSide]float32) {
	for i := range MaxShortSide {
		rows[0][i], rows[1][i] = 0x1p-30, -0x1p-30
	}
	return rows
}()

// accumulateGram adds the contribution of the strip p to the upper triangle of the momentum's Gram
// matrix.
func (u *matrixUpdateScratch) accumulateGram(w gemm.Workspace, gram gemm.Matrix, p weightMatrixStrip) {
	if n := gram.Rows; u.isTall() {
		w.MultiplyUpperTriangle(gram, p.momentum.Transposed(n), w.PackPanels(p.momentum.Maps, p.Rows, n), p.elementOffset > 0)
	} else {
		w.MultiplyUpperTriangle(gram, p.momentum, w.PackTransposedPanels(p.momentum.Maps, n, p.momentum.Pitch), p.elementOffset > 0)
	}
}

// applyOrthogonalisedMomentum updates one strip of the weights with the orthogonalised momentum, scale·Q·X,
// and applies the weight decay.
func (u *matrixUpdateScratch) applyOrthogonalisedMomentum(w gemm.Workspace, q gemm.Matrix, p weightMatrixStrip, params []float32, scale float32) {
	var direction gemm.Matrix
	if n := q.Rows; u.isTall() {
		direction = w.Product(p.momentum, w.PackPanels(q.Maps, n, n))
	} else {
		direction = w.Product(q, w.PackPanels(p.momentum.Maps, n, p.momentum.Pitch))
	}
	y := u.stripView(params, p)
	u.runElementwise(elementwise.OpUpdateDecay, p, y, direction.Maps, y, [4]float32{u.scalars.LR, u.scalars.Decay, 0, scale})
}
