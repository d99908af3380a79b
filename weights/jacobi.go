package weights

import "math"

// maxSweeps bounds diagonalise, which needs about ten.
const maxSweeps = 64

// diagonalise rotates a symmetric matrix until its diagonal has the eigenvalues, and returns the
// eigenvectors as rows. It is Jacobi's cyclic method. Unlike a library's, its operations are
// exactly rounded and have a fixed order, so the bits are the same on every machine.
func diagonalise(a [][]float64) [][]float64 {
	vectors, trace := square(len(a)), 0.
	for i := range a {
		vectors[i][i] = 1
		trace += math.Abs(a[i][i])
	}
	for sweep, done := 0, false; !done && sweep < maxSweeps; sweep++ {
		done = true
		for p := range a {
			for q := p + 1; q < len(a); q++ {
				if math.Abs(a[p][q]) > trace*0x1p-60 {
					rotate(a, vectors, p, q)
					done = false
				}
			}
		}
	}
	return vectors
}

// rotate makes a[p][q] zero.
func rotate(a, vectors [][]float64, p, q int) {
	theta := (a[q][q] - a[p][p]) / (2 * a[p][q])
	tan := math.Copysign(1, theta) / (math.Abs(theta) + math.Sqrt(float64(theta*theta)+1))
	cos := 1 / math.Sqrt(float64(tan*tan)+1)
	sin := tan * cos
	turn := func(x, y *float64) {
		u, v := *x, *y
		*x, *y = float64(cos*u)-float64(sin*v), float64(sin*u)+float64(cos*v)
	}
	for i := range a {
		turn(&a[i][p], &a[i][q])
	}
	for i := range a {
		turn(&a[p][i], &a[q][i])
		turn(&vectors[p][i], &vectors[q][i])
	}
	a[p][q], a[q][p] = 0, 0
}

// square returns an n×n matrix of zeros.
func square(n int) [][]float64 {
	m := make([][]float64, n)
	for i := range m {
		m[i] = make([]float64, n)
	}
	return m
}
