package muon

import (
	"math"

	"convoy/kernels"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/tensor"
)

// The coefficients of Muon's Newton-Schulz polynomial p. The iteration stores the scaled Gram matrix
// S = sqrtQuadraticCoefficient·R instead of R, so that evaluating p needs no pass that scales a matrix:
//
//	p(R) = newtonSchulzConstantTerm·I + (S + scaledLinearCoefficient·I)·S
const (
	newtonSchulzConstantTerm = 3.4445
	sqrtQuadraticCoefficient = 1.4253069844773791 // √2.0315, the root of the polynomial's quadratic coefficient
	scaledLinearCoefficient  = -4.775 / sqrtQuadraticCoefficient
)

// normEpsilon is added to the norm of the momentum matrix, so that normalising never divides by zero.
const normEpsilon = 1e-7

// newSquareMatrix allocates an n × n matrix in the workspace. The row stride is an odd number of cache
// lines, which spreads the rows over the cache's sets.
func newSquareMatrix(w *gemm.Workspace, n int) gemm.Matrix {
	return w.NewMatrix(n, n|tensor.MaxVectorFloats)
}

// orthogonalisingFactor runs the Newton-Schulz iteration on s, the Gram matrix of the momentum X, and
// overwrites s. It returns the matrix Q for which Q·X ÷ norm is nearly orthogonal. ok is false if the
// trace of s is not finite.
func orthogonalisingFactor(w *gemm.Workspace, s gemm.Matrix, iterations int) (q gemm.Matrix, norm float64, ok bool) {
	n, trace := s.Rows, 0.0
	for i := range n {
		trace += float64(s.V[i*s.Pitch+i])
	}
	if !(trace <= math.MaxFloat32) {
		return q, 1, false
	}
	norm = math.Sqrt(trace) + normEpsilon
	for i := range n {
		row := s.FromPixel(i).V[:n]
		kernels.Divide(row, row, float32(norm*norm/sqrtQuadraticCoefficient))
	}
	q, z, spare := newSquareMatrix(w, n), newSquareMatrix(w, n), newSquareMatrix(w, n)
	for i := range iterations {
		evalNewtonSchulzPolynomial(*w, z, s, spare)
		w := *w
		factor := w.PackPanels(z.Maps, n, n)
		if i == 0 {
			q, z = z, q
		} else {
			multiplyWithSymmetricResult(w, spare, q, factor)
			q, spare = spare, q
		}
		if i < iterations-1 {
			multiplyWithSymmetricResult(w, spare, s, factor)
			multiplyWithSymmetricResult(w, s, spare, factor)
		}
	}
	return q, norm, true
}

// evalNewtonSchulzPolynomial writes the Newton-Schulz polynomial of the scaled Gram matrix s to z. It
// overwrites spare.
func evalNewtonSchulzPolynomial(w gemm.Workspace, z, s, spare gemm.Matrix) {
	copy(spare.V, s.V)
	addDiagonal(spare, scaledLinearCoefficient)
	panels := w.PackPanels(s.Maps, s.Rows, s.Rows)
	multiplyWithSymmetricResult(w, z, spare, panels)
	addDiagonal(z, newtonSchulzConstantTerm)
}

// multiplyWithSymmetricResult computes the symmetric matrix c = a·b.
func multiplyWithSymmetricResult(w gemm.Workspace, c, a gemm.Matrix, b gemm.PackedPanels) {
	w.MultiplyUpperTriangle(c, a, b, false)
	w.MirrorUpper(c)
}

func addDiagonal(m gemm.Matrix, v float32) {
	for i := range m.Rows {
		m.V[i*m.Pitch+i] += v
	}
}
