package muon

import (
	"math"

	"convoy/kernels"
	"convoy/kernels/internal/matrix"
	"convoy/kernels/internal/tensor"
)

// The iteration holds S = root·R, so that the polynomial needs no pass that scales a matrix:
//
//	p(R) = constant·I + (S + shift·I)·S
const (
	constant = 3.4445
	root     = 1.4253069844773791 // √2.0315
	shift    = -4.775 / root
)

// epsilon is added to the norm of X.
const epsilon = 1e-7

// square returns an n × n matrix. Its pitch is an odd number of cache lines, which spreads its rows over
// the sets of the cache.
func square(w *matrix.Workspace, n int) matrix.Matrix { return w.Matrix(n, n|tensor.VectorGroup) }

// orthogonaliser returns the Q for which Q·X ÷ norm is nearly orthogonal. s is the Gram matrix of X, and
// is overwritten. ok is false if that is not finite.
func orthogonaliser(w *matrix.Workspace, s matrix.Matrix, iterations int) (q matrix.Matrix, norm float64, ok bool) {
	n, trace := s.Rows, 0.0
	for i := range n {
		trace += float64(s.V[i*s.Pitch+i])
	}
	if !(trace <= math.MaxFloat32) {
		return q, 1, false
	}
	norm = math.Sqrt(trace) + epsilon
	for i := range n {
		row := s.From(i).V[:n]
		kernels.Divide(row, row, float32(norm*norm/root))
	}
	q, z, spare := square(w, n), square(w, n), square(w, n)
	for i := range iterations {
		evaluate(*w, z, s, spare)
		w := *w
		factor := w.Panels(z.Maps, n, n)
		if i == 0 {
			q, z = z, q
		} else {
			multiply(w, spare, q, factor)
			q, spare = spare, q
		}
		if i < iterations-1 {
			multiply(w, spare, s, factor)
			multiply(w, s, spare, factor)
		}
	}
	return q, norm, true
}

// evaluate writes the polynomial of s to z.
func evaluate(w matrix.Workspace, z, s, spare matrix.Matrix) {
	copy(spare.V, s.V)
	addDiagonal(spare, shift)
	panels := w.Panels(s.Maps, s.Rows, s.Rows)
	multiply(w, z, spare, panels)
	addDiagonal(z, constant)
}

// multiply computes the symmetric matrix c = a·b.
func multiply(w matrix.Workspace, c, a matrix.Matrix, b matrix.Panels) {
	w.MultiplyUpper(c, a, b, false)
	w.Mirror(c)
}

func addDiagonal(m matrix.Matrix, v float32) {
	for i := range m.Rows {
		m.V[i*m.Pitch+i] += v
	}
}
