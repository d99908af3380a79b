package weights

import (
	"cmp"
	"math"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/nn"
)

const (
	whiteningImages  = 5000
	whiteningEpsilon = 5e-4    // is added to variances, so that noise is not amplified
	whiteningWork    = 1 << 33 // products; large images or patches use fewer images
)

// whiten writes kernels [2·C·k²][C][k][k] that decorrelate the k×k patches of the training
// images: the eigenvectors of the patches' second moments, scaled to outputs of variance 1, by
// falling eigenvalue. The same kernels follow with the other sign.
func whiten(kernels []float32, k int, in nn.Shape, r job.Recipe, set *data.Set) error {
	n := in.C * k * k
	p, err := plainPreparation(r, set)
	if err != nil {
		return err
	}
	moments := secondMoments(p, set.Train, k, in)
	if err := set.Err(); err != nil {
		return err
	}
	vectors := diagonalise(moments)
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(moments[b][b], moments[a][a]) })
	for o, e := range order {
		// An eigenvector has no sign of its own: make its largest element positive.
		largest := slices.MaxFunc(vectors[e], func(a, b float64) int { return cmp.Compare(math.Abs(a), math.Abs(b)) })
		deviation := math.Copysign(math.Sqrt(max(moments[e][e], 0)+whiteningEpsilon), largest)
		for i, v := range vectors[e] {
			kernels[o*n+i], kernels[(n+o)*n+i] = float32(v/deviation), float32(-v/deviation)
		}
	}
	return nil
}

// secondMoments returns the mean of x·xᵀ over the patches x of evenly spread examples.
func secondMoments(p *data.Preparation, examples core.Split, k int, in nn.Shape) [][]float64 {
	n, rows, columns := in.C*k*k, in.H-k+1, in.W-k+1
	images := max(1, min(examples.Len(), whiteningImages, whiteningWork/(rows*columns*n*n)))
	offsets := make([]int, n)
	for i := range offsets {
		offsets[i] = (i/(k*k)*in.H+i/k%k)*in.W + i%k
	}
	sums, image, patch := square(n), make([]float32, in.Len()), make([]float64, n)
	for e := range images {
		p.Evaluate(examples, []int{e * examples.Len() / images}, image, []int32{0})
		for at := range rows * columns {
			corner := image[at/columns*in.W+at%columns:]
			for i, row := range sums {
				x := float64(corner[offsets[i]])
				patch[i] = x
				for j, y := range patch[:i+1] {
					row[j] += float64(x * y)
				}
			}
		}
	}
	for i := range n {
		for j := range i + 1 {
			sums[i][j] /= float64(images * rows * columns)
			sums[j][i] = sums[i][j]
		}
	}
	return sums
}
