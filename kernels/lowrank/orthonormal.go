package lowrank

import (
	"math"

	"convoy/internal/numeric/rng"
	"convoy/kernels/internal/gemm"
)

// A column adds no direction of its own if too little of it remains after the earlier columns have
// been projected out. What remains is then mostly rounding error. Both limits apply to squared norms.
const (
	minShareOfColumn        = 1e-4
	minShareOfLargestColumn = 1e-8
)

// orthonormalise replaces the columns of x by orthonormal ones, as the Gram-Schmidt process does. It
// sets isOwn[k] to whether column k adds a direction of its own. Every other column becomes a random
// direction, so that a basis never loses its rank, whatever the gradients were.
//
// The method is Cholesky QR, applied twice (Fukaya, Nakatsukasa, Yanagisawa and Yamamoto, "CholeskyQR2",
// 2014). It needs only matrix products, and a small computation in float64.
func (w workspace) orthonormalise(x gemm.Matrix, isOwn []bool) {
	once := w.allocate(x.Rows)
	order := make([]int, w.rank)
	for k := range order {
		order[k] = k
	}
	if !w.choleskyQR(once, x, order, isOwn) {
		clear(once.V)
	}
	// The random columns come last, so that they do not change the others.
	order = order[:0]
	for k, own := range isOwn {
		if own {
			order = append(order, k)
		}
	}
	for k, own := range isOwn {
		if !own {
			order = append(order, k)
			randomiseColumn(once, k)
		}
	}
	w.choleskyQR(x, once, order, make([]bool, w.rank))
}

// randomiseColumn fills column k with numbers from −0.5 to 0.5, which depend only on k and on the number of rows.
func randomiseColumn(m gemm.Matrix, k int) {
	stream := rng.At(0, rng.Basis, uint64(m.Rows), uint64(k))
	var buffer [256]uint32
	for first := 0; first < m.Rows; first += len(buffer) {
		words := buffer[:min(len(buffer), m.Rows-first)]
		stream.Fill(words)
		for i, word := range words {
			m.V[(first+i)*m.Pitch+k] = float32(int32(word>>8)-1<<23) / (1 << 24)
		}
	}
}

// choleskyQR orthonormalises the columns of x in the given order, and writes them to dst. A column that
// adds no direction becomes zero, and its isOwn is false. choleskyQR reports whether the squares of x
// are finite. If they are not, no column counts as a direction, and dst is undefined.
func (w workspace) choleskyQR(dst, x gemm.Matrix, order []int, isOwn []bool) (finite bool) {
	clear(isOwn)
	gram := w.innerProducts(x, x)
	largest := 0.0
	for k := range w.rank {
		largest = max(largest, float64(gram.V[k*gram.Pitch+k]))
	}
	if math.IsNaN(largest) || math.IsInf(largest, 0) {
		return false
	}
	// Column k of dst is x·coefficients[k].
	coefficients := make([]float64, w.rank*w.rank)
	transform := w.zeros(w.rank)
	for position, k := range order {
		products, own := gram.V[k*gram.Pitch:][:w.rank], coefficients[k*w.rank:][:w.rank]
		own[k] = 1
		remainder := float64(products[k])
		for _, j := range order[:position] {
			if isOwn[j] {
				overlap := subtractProjection(own, coefficients[j*w.rank:][:w.rank], products)
				remainder -= float64(overlap * overlap)
			}
		}
		isOwn[k] = remainder > max(minShareOfColumn*float64(products[k]), minShareOfLargestColumn*largest)
		if !isOwn[k] {
			continue
		}
		norm := math.Sqrt(remainder)
		for i := range own {
			own[i] /= norm
			transform.V[i*transform.Pitch+k] = float32(own[i])
		}
	}
	w.combineColumns(dst, x, transform, false)
	return true
}

// subtractProjection removes from a column its projection on a unit vector, and returns the length of
// that projection. column and unit are combinations of the original columns. products holds the inner
// products of the original column with all original columns.
func subtractProjection(column, unit []float64, products []float32) (overlap float64) {
	for i, u := range unit {
		overlap += float64(u * float64(products[i]))
	}
	for i, u := range unit {
		column[i] -= float64(overlap * u)
	}
	return overlap
}
