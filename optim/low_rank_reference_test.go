package optim

import (
	"math"
	"slices"
)

// This file computes a small network and its low-rank training in float64. It forms every matrix that
// the product avoids, and shares no arithmetic with it.

// A dense64 is a matrix that is stored row by row.
type dense64 struct {
	rows, columns int
	v             []float64
}

func newDense64(rows, columns int, at func(row, column int) float64) dense64 {
	m := dense64{rows, columns, make([]float64, rows*columns)}
	for i := range m.v {
		m.v[i] = at(i/columns, i%columns)
	}
	return m
}

func widened(rows, columns int, v []float32) dense64 {
	return newDense64(rows, columns, func(r, c int) float64 { return float64(v[r*columns+c]) })
}

func (a dense64) at(row, column int) float64 { return a.v[row*a.columns+column] }

func (a dense64) transposed() dense64 {
	return newDense64(a.columns, a.rows, func(r, c int) float64 { return a.at(c, r) })
}

func (a dense64) times(b dense64) dense64 {
	return newDense64(a.rows, b.columns, func(r, c int) (sum float64) {
		for k := range a.columns {
			sum += a.at(r, k) * b.at(k, c)
		}
		return sum
	})
}

func (a dense64) scaled(factor float64) dense64 {
	return newDense64(a.rows, a.columns, func(r, c int) float64 { return factor * a.at(r, c) })
}

func (a dense64) plus(factor float64, b dense64) dense64 {
	return newDense64(a.rows, a.columns, func(r, c int) float64 { return a.at(r, c) + factor*b.at(r, c) })
}

func (a dense64) squares() (sum float64) {
	for _, v := range a.v {
		sum += v * v
	}
	return sum
}

// orthonormalRows applies the Gram-Schmidt process to the rows.
func (a dense64) orthonormalRows() dense64 {
	done := dense64{0, a.columns, nil}
	for values := range slices.Chunk(a.v, a.columns) {
		row := dense64{1, a.columns, values}
		row = row.plus(-1, row.times(done.transposed()).times(done))
		done.rows, done.v = done.rows+1, append(done.v, row.scaled(1/math.Sqrt(row.squares())).v...)
	}
	return done
}

// The reference network has a 3×3 convolution on 4×4 pixels and two fully connected layers, without
// biases and with tanh between them.
const (
	referenceChannels, referenceSide, referenceKernel = 17, 4, 3
	referenceOutSide                                  = referenceSide - referenceKernel + 1
)

// referenceGradient returns the gradients of the summed cross-entropy for the three matrices of weights.
func referenceGradient(weights []dense64, images []float32, labels []int32) []dense64 {
	const pixels, taps = referenceOutSide * referenceOutSide, referenceKernel * referenceKernel
	tanh := func(m dense64) dense64 {
		return newDense64(m.rows, m.columns, func(r, c int) float64 { return math.Tanh(m.at(r, c)) })
	}
	tanhBackward := func(gy, y dense64) dense64 {
		return newDense64(y.rows, y.columns, func(r, c int) float64 { return gy.at(r, c) * (1 - y.at(r, c)*y.at(r, c)) })
	}
	patches := newDense64(len(labels)*pixels, referenceChannels*taps, func(r, c int) float64 {
		y, x := r%pixels/referenceOutSide+c%taps/referenceKernel, r%referenceOutSide+c%referenceKernel
		return float64(images[((r/pixels*referenceChannels+c/taps)*referenceSide+y)*referenceSide+x])
	})
	maps := tanh(patches.times(weights[0].transposed()))
	flat := newDense64(len(labels), maps.columns*pixels, func(r, c int) float64 { return maps.at(r*pixels+c%pixels, c/pixels) })
	hidden := tanh(flat.times(weights[1].transposed()))
	logits := hidden.times(weights[2].transposed())
	gLogits := newDense64(logits.rows, logits.columns, func(r, c int) float64 {
		sum := 0.0
		for class := range logits.columns {
			sum += math.Exp(logits.at(r, class) - logits.at(r, c))
		}
		if int(labels[r]) == c {
			return 1/sum - 1
		}
		return 1 / sum
	})
	gHidden := tanhBackward(gLogits.times(weights[2]), hidden)
	gFlat := gHidden.times(weights[1])
	gMaps := tanhBackward(newDense64(maps.rows, maps.columns, func(r, c int) float64 { return gFlat.at(r/pixels, c*pixels+r%pixels) }), maps)
	return []dense64{gMaps.transposed().times(patches), gHidden.transposed().times(flat), gLogits.transposed().times(hidden)}
}

// A referenceSketch is the optimizer's state of one sketched matrix, with its whole momentum.
type referenceSketch struct{ p, q, momentum dense64 }

// direction advances the state by the gradient g, and returns P·Q.
func (s *referenceSketch) direction(g dense64, beta float64) dense64 {
	inColumns := s.p.times(s.p.transposed().times(g))
	inRows := g.plus(-1, inColumns).times(s.q.transposed()).times(s.q)
	momentum := inColumns.plus(1, inRows).plus(beta, s.momentum)
	s.p = s.q.times(momentum.transposed()).orthonormalRows().transposed()
	s.q = s.p.transposed().times(momentum).orthonormalRows()
	s.momentum = s.p.times(s.p.transposed().times(momentum))
	return s.p.times(s.q)
}
