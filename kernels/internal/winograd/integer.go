package winograd

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/tensor"
)

// This file rounds the operands of the directions that multiply 16-bit integers. The transforms stay in float32.
//
// How it rounds: all vectors lie at one point. Those of a pass are the channels of a tile, and the
// weights of an output. Those of backward-weights are one channel over the tiles of a piece.

// leastTiles is how many tiles an example needs for backward-weights to take integers. A
// micro-batch can be one example, and short sums gain nothing.
const leastTiles = 9

// depth returns the floats of an output's weights at a point.
func (q *pass) depth() int {
	if q.Gemm.Integer {
		return integer.Floats(q.k)
	}
	return q.k
}

// A roundJob transforms and rounds the weights of a panel per task.
type roundJob pass

func (j *roundJob) Do(th *threads.Thread, task int) {
	q := (*pass)(j)
	o, size := task*q.Gemm.Cols, q.unroundedSize()
	planes, width := th.Space(q.roundSpace())[transformTemp+q.packSpace():], q.panelWidth(o)
	q.transformPanel(th, o, 0, q.k, planes, size)
	for point := range points {
		integer.Columns(th, tensor.Maps{V: q.weights(point, o), Pitch: width}, integer.Plain(unsafe.Pointer(&planes[point*size]), width, width, q.k))
	}
}

// unroundedSize returns the floats of a panel's weights at a point, before they are rounded.
func (q *pass) unroundedSize() int { return q.k*q.Gemm.Cols + 16 }

func (q *pass) roundSpace() int { return transformTemp + q.packSpace() + points*q.unroundedSize() }

// roundedFloats returns the floats of a block's rounded inputs at one point.
func (q *pass) roundedFloats() int {
	if !q.Gemm.Integer {
		return 0
	}
	return tensor.Round16(q.blocks.Longest() * integer.Pitch(q.k))
}

// roundInputs rounds the inputs of the tiles that need a point.
func (q *pass) roundInputs(th *threads.Thread, b *block, point int) {
	if first, tiles := b.walk.needing(point); tiles > 0 {
		integer.Rows(th, b.rounded, integer.Plain(b.v.at(point, first, 0), tiles, b.v.pitch, q.k))
	}
}

// round rounds planes in place, if g takes integers. They hold the tiles of the pieces.
func (g *gradient) round(th *threads.Thread, m *planes, pieces []piece) {
	for point := 0; g.gemm.Integer && point < points; point++ {
		g.roundPoint(th, m, pieces, point)
	}
}

func (g *gradient) roundPoint(th *threads.Thread, m *planes, pieces []piece, point int) {
	for c := 0; c < m.channels; c += m.width {
		b := m.block(c)
		for _, p := range pieces {
			dst := tensor.Maps{V: b.v[point*b.size+(p.first-pieces[0].first)*b.pitch:], Pitch: b.pitch}
			if runs, run, period := g.needed(point, p.tiles); run > 0 {
				integer.Columns(th, dst, integer.Matrix{First: dst.At(0, 0), N: m.blockWidth(c), Step: b.pitch, Runs: runs, RunStep: period * b.pitch, Run: run})
			}
		}
	}
}

// A roundWaveJob rounds the tiles of a wave at one point per task.
type roundWaveJob gradient

func (j *roundWaveJob) Do(th *threads.Thread, point int) {
	g, w := (*gradient)(j), &j.wave
	g.roundPoint(th, &w.v, w.pieces, point)
	g.roundPoint(th, &w.d, w.pieces, point)
}

// kernelsFor returns the micro-kernels of a product of rows × columns sums.
func kernelsFor(integers bool, rows, columns int) *gemm.Kernels {
	if integers {
		return gemm.Integers()
	}
	return gemm.Active().Shaped(rows, columns)
}
