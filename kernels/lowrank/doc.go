// Package lowrank trains a layer from a low-rank sketch of its weight gradient. It is deterministic,
// like package kernels.
//
// The weights W and their gradient G are matrices with a row for each output. Two orthonormal bases
// belong to the optimizer's state: P has Rank columns, and Q has Rank rows. The sketch is
//
//	Y = G·Qᵀ and Z = Pᵀ·G
//
// Both products are linear in G, so the sketches of micro-batches add up like any other gradient, and
// a worker keeps no error feedback. Most compressors carry such a private residual from step to step, so
// their result depends on which worker computed what. Sketches are audited and replayed like any other
// gradient. A [Sketcher] computes them without ever forming G.
//
// The momentum is P·M, where M has Rank rows. A step adds the part of G that the sketch determines,
// and then makes one step of subspace iteration towards the momentum's largest singular vectors:
//
//	N = β·P·M + P·Z + (I − P·Pᵀ)·Y·Q
//	P = N·Qᵀ, with its columns orthonormalised
//	M = Pᵀ·N
//	Q = M, with its rows orthonormalised
//	W = W − rate·P·Q
//
// So the weights move by the orthogonalised momentum, as in Muon. N is never formed either. The bases
// keep turning, so the sum of all steps is not limited to the rank, as it is in LoRA. The sketch is
// that of MoFaSGD (Mahdavinia and Mahdavi, "Low-rank momentum factorization for memory efficient
// training", 2025), and the iteration is that of Dion (Ahn, Xu and others, "Dion: distributed
// orthonormalized updates", 2025).
//
// sketcher.go has the workers' part, update.go the step, and orthonormal.go the orthonormalisation.
package lowrank

// A Shape is the size of a matrix of weights, and the rank of its sketch. The rank must be less than
// half of the rows, and less than half of the columns.
type Shape struct{ Rows, Columns, Rank int }

// Len returns the number of floats in a sketch, which holds Y and then Z. The bases have the same
// length and layout, and hold P and then Q. All four matrices are stored row by row.
func (s Shape) Len() int { return s.Rank * (s.Rows + s.Columns) }

// split divides a sketch into Y and Z, or the bases into P and Q.
func (s Shape) split(v []float32) (left, right []float32) {
	return v[:s.Rows*s.Rank], v[s.Rows*s.Rank : s.Len()]
}
