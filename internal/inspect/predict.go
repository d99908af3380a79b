package inspect

import (
	"slices"

	"convoy/internal/numeric/fmath"
	"convoy/kernels"
)

// Prediction is a class with its probability.
type Prediction struct {
	Class       int
	Name        string
	Probability float64
}

// Predict returns the at most n most probable classes of each picture, the most probable
// first and of equals the first class: the softmax of the scores (see nn.Pass.Examine).
func (t *Trained) Predict(pool *kernels.Pool, pictures []*Image, n int) [][]Prediction {
	classes, block := t.Net.Classes(), t.atOnce(len(pictures))
	images, scores := make([]float32, 0, block*t.Net.Input().Len()), make([]float32, block*classes)
	viewer := t.viewer(pool)
	all := make([][]Prediction, 0, len(pictures))
	for some := range slices.Chunk(pictures, block) {
		images = images[:0]
		for _, p := range some {
			images = append(images, p.values()...)
		}
		viewer.Examine(t.Params, images, nil, nil, scores[:len(some)*classes])
		for row := range slices.Chunk(scores[:len(some)*classes], classes) {
			probabilities := softmax(row)
			var best []Prediction
			for _, c := range greatest(probabilities, n) {
				best = append(best, Prediction{c, t.names[c], probabilities[c]})
			}
			all = append(all, best)
		}
	}
	return all
}

// softmax returns exp(x[i]) ÷ Σ exp(x[j]). It subtracts the largest score first, to avoid
// overflow.
func softmax(scores []float32) []float64 {
	top := slices.Max(scores)
	p := make([]float64, len(scores))
	sum := 0.0
	for i, x := range scores {
		p[i] = fmath.Exp(float64(x) - float64(top))
		sum += p[i]
	}
	for i := range p {
		p[i] /= sum
	}
	return p
}

// greatest returns the indices of the n largest values in descending order.
func greatest(values []float64, n int) []int {
	order := make([]int, len(values))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		switch {
		case values[a] > values[b]:
			return -1
		case values[a] < values[b]:
			return 1
		}
		return 0
	})
	return order[:min(n, len(order))]
}
