package kernels

import (
	"fmt"
	"math"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Positions is the plan of a vision transformer's position embedding. It turns maps of h×w patches
// with c channels into 1 + h·w tokens:
//
//	y[0]   = class + embedding[0]
//	y[1+p] = x[p] + resized[p]
//
// embedding is [1 + side²][c]. resized is its square of side×side positions, interpolated to h×w
// as by PyTorch's interpolate with mode bicubic. A plan serves one caller at a time.
type Positions struct {
	c, h, w, side int
	table         []float32 // what is added to each token
	row           []float64 // one token's sums
	totals        split.ExampleSums
	x, y          tensor.Maps // of the current call
}

// NewPositions plans the embedding of h×w patches.
func NewPositions(c, h, w, side int) *Positions {
	if min(c, h, w, side) < 1 {
		panic(fmt.Sprintf("kernels: positions of %d×%d patches with %d channels, from a side of %d", h, w, c, side))
	}
	return &Positions{c: c, h: h, w: w, side: side}
}

func (e *Positions) tokens() int { return 1 + e.h*e.w }
func (e *Positions) floats() int { return (1 + e.side*e.side) * e.c }

// Bytes returns about how much memory the plan holds for micro-batches with the boundaries cuts.
func (e *Positions) Bytes(cuts []int) int {
	return 4*e.tokens()*e.c + 4*e.floats()*(2+split.StackDepth(cuts))
}

// Pack prepares the parameters for Forward. The interpolation is in float64.
func (e *Positions) Pack(class, embedding []float32) {
	const op = "Positions.Pack"
	tensor.Length(op, "class", len(class), e.c)
	tensor.Length(op, "embedding", len(embedding), e.floats())
	e.table, e.row = floats.GrownAligned(e.table, e.tokens()*e.c), floats.Grown(e.row, e.c)
	for t := range e.tokens() {
		clear(e.row)
		e.sources(t, func(position int, weight float64) {
			for i, v := range tensor.Plane(embedding, position, e.c) {
				e.row[i] += float64(weight * float64(v))
			}
		})
		for i, v := range e.row {
			e.table[t*e.c+i] = float32(v)
		}
	}
	for i, v := range class {
		e.table[i] += v
	}
}

// sources calls f with each row of the embedding that enters a token.
func (e *Positions) sources(token int, f func(position int, weight float64)) {
	if token == 0 {
		f(0, 1)
		return
	}
	rows, columns := bicubic((token-1)/e.w, e.h, e.side), bicubic((token-1)%e.w, e.w, e.side)
	for _, r := range rows {
		for _, c := range columns {
			if weight := float64(r.weight * c.weight); weight != 0 {
				f(1+r.at*e.side+c.at, weight)
			}
		}
	}
}

// A tap is one of the values that an interpolation adds.
type tap struct {
	at     int
	weight float64
}

// bicubic returns the taps of value i of n, interpolated from side values. The edges are repeated.
// The kernel is that of Keys, "Cubic convolution interpolation for digital image processing", 1981,
// with PyTorch's a.
func bicubic(i, n, side int) (taps [4]tap) {
	const a = -0.75
	centre := float64((2*i+1)*side-n) / float64(2*n)
	for k := range taps {
		at := int(math.Floor(centre)) - 1 + k
		d := math.Abs(centre - float64(at))
		weight := a * (float64((float64((d-5)*d)+8)*d) - 4)
		if d <= 1 {
			weight = float64((float64((a+2)*d)-(a+3))*d*d) + 1
		}
		taps[k] = tap{min(max(at, 0), side-1), weight}
	}
	return taps
}

// Forward computes the tokens y of n examples, with the parameters of the last Pack. Both maps may be
// windows.
func (e *Positions) Forward(p *Pool, n int, x, y Maps) {
	const op = "Positions.Forward"
	x.check(op, "x", n*e.h*e.w, e.c)
	y.check(op, "y", n*e.tokens(), e.c)
	e.x, e.y = x.inner(), y.inner()
	p.inner().Run(n, (*positionsJob)(e))
	e.x, e.y = tensor.Maps{}, tensor.Maps{}
}

// A positionsJob computes one example per task.
type positionsJob Positions

func (j *positionsJob) Do(th *threads.Thread, task int) {
	patches := j.h * j.w
	y := j.y.From(task * (1 + patches))
	tensor.Maps{V: j.table, Pitch: j.c}.CopyTo(y, 1+patches, j.c)
	elementwise.AddMaps(th.Alone(), patches, j.c, j.x.From(task*patches), y.From(1))
}

// Backward computes the gradient of the embedding from that of y. Its first row is also the
// gradient of class. The sums of a micro-batch are in float64, and the micro-batches are added as
// tree.Sum does. The result lasts until the next call.
func (e *Positions) Backward(cuts []int, gy Maps) []float32 {
	const op = "Positions.Backward"
	gy.check(op, "gy", tensor.LastCut(op, cuts)*e.tokens(), e.c)
	e.row = floats.Grown(e.row, e.c)
	return e.totals.Sum(cuts, e.floats(), func(low, high int, total []float64) {
		for t := range e.tokens() {
			clear(e.row)
			for n := low; n < high; n++ {
				for i, g := range gy.inner().From(n*e.tokens() + t).V[:e.c] {
					e.row[i] += float64(g)
				}
			}
			e.sources(t, func(position int, weight float64) {
				sums := tensor.Plane(total, position, e.c)
				for i, g := range e.row {
					sums[i] += float64(weight * g)
				}
			})
		}
	})
}
