// Package direct computes a convolution by its definition, as a tiled, implicit GEMM. Convolution
// needs no im2col matrix when channels are innermost, as in Dukhan, "The Indirect Convolution
// Algorithm", 2019, and in oneDNN.
//
// Read tiled.go first: it leads from the shape of the GEMM to the calls of the micro-kernels.
//
//	pack.go         how it packs the weights
//	blocks.go       how it divides pixels into blocks that fit the caches
//	direct.go       the plan of a layer, and backward-data, the same GEMM for each phase of a stride
//	weights*.go     backward-weights, a GEMM over pixels
//	integer.go      how they round their operands to 16-bit integers
//	sparse.go       how float32 skips the zeros after a ReLU
//	padding.go      and those above and below the image
//	inverted*.go    for inference: inverted residual blocks, in strips of rows
//	pooled.go       a stem and its max pooling, in strips of rows
package direct

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/interleaved"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Plan computes the three directions of one layer, and transforms no
// operand. In NHWC order the pixels under one row of the kernel
// are one contiguous run of KW·C numbers, so the micro-kernels read the image in place
// (after Georganas et al., "Anatomy of high-performance deep learning convolutions on SIMD
// architectures", 2018).
//
// How it rounds: Forward sums over (kh, kw, c) in that order. BackwardData sums over (oh, ow,
// o), for the kernel rows and columns that reach the input pixel. A run is KW·C products long
// in Forward, and in BackwardData the pixel's kernel columns times O. If a run has at most 256
// products, a piece is as many whole kernel rows as fit into 256, and the rows are spread
// evenly over the pieces. Otherwise each run is cut evenly into as few pieces as have at most
// 256. A piece is one FMA chain from +0. The pieces are added in order to the bias, or to the
// contents of gx, or else to the first of them. Products with the zeros around an image count.
//
// BackwardWeights sums over a micro-batch's (n, oh, ow) in that order. An example has P =
// OutH·OutW products. If P is at most 256, a piece is 256/P whole examples, counted from the
// micro-batch's first. If P is above 256, a piece is whole output rows of one example, which
// are spread evenly over as few pieces as have at most 256 products. If OutW is above 256 too,
// each output row is cut evenly.
type Plan struct {
	s                     tensor.Conv
	mixed                 bool
	forth                 Correlation
	rows, columns         []tensor.PhaseOf   // the phases of input pixels that the kernel reaches
	back                  phases             // one for each pair of these, from the first pack for it on
	forthBands, backBands *interleaved.Bands // replace forth and back, or nil
	filler                zeroJob
	weights               weightGradient
}

// New plans s. With mixed, each direction multiplies integers if that pays.
func New(s tensor.Conv, mixed bool) *Plan {
	d := &Plan{s: s, mixed: mixed, forth: newForwardCorrelation(s, mixed), weights: newWeightGradient(s, mixed)}
	d.rows, d.columns = tensor.PhaseLines(s.H, s.KH, s.StrideH, s.PadH), tensor.PhaseLines(s.W, s.KW, s.StrideW, s.PadW)
	// Whole vectors need no bands, and only these can take integers.
	if s.O%tensor.VectorGroup != 0 {
		d.forthBands = interleaved.NewBands(s, false, productsPercent(s, false))
	}
	if s.C%tensor.VectorGroup != 0 && !s.Pointwise() {
		d.backBands = interleaved.NewBands(s, true, productsPercent(s, true))
	}
	return d
}

func (d *Plan) Name() string { return d.s.DirectName() }

// Integers reports which directions multiply integers. Of backward-data it takes the first phase.
func (d *Plan) Integers() (forward, backwardData, backwardWeights bool) {
	backwardData = len(d.rows)*len(d.columns) > 0 && d.phase(d.rows[0], d.columns[0]).gemm.Integer
	return d.forth.gemm.Integer, backwardData, d.weights.gemm.Integer
}

// Rounds reports whether any direction or phase multiplies integers.
func (d *Plan) Rounds() bool {
	integer := func(c Correlation) bool { return c.gemm.Integer }
	return d.mixed && (integer(d.forth) || d.weights.gemm.Integer || slices.ContainsFunc(d.newPhases(), integer))
}

func (d *Plan) Pack(p *threads.Pool, w []float32, backward bool) {
	if d.forthBands != nil {
		d.forthBands.Pack(w)
	} else {
		d.forth.Pack(p, w)
	}
	if !backward {
		return
	}
	if d.backBands != nil {
		d.backBands.Pack(w)
		return
	}
	if d.back == nil {
		d.back = d.newPhases()
	}
	for i := range d.back {
		d.back[i].Pack(p, w)
	}
}

func (d *Plan) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	if d.forthBands != nil {
		d.forthBands.Run(p, n, x, e, y)
	} else {
		d.forth.Run(p, n, x, e, y)
	}
}

func (d *Plan) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
	g, e := &d.weights, tensor.Epilogue{Add: add, Low: tensor.NoLow}
	if gw != nil {
		g.prepare(weightCall{pool: p, x: x, gy: gy, cuts: cuts, gw: gw, gb: gb})
	}
	if gw != nil && gx.V != nil && g.carries(d.back) {
		c := &d.back[0]
		g.call.data, c.call = c, correlationCall{out: gx, Epilogue: e}
		gx.Begin()
		g.run()
		c.call = correlationCall{}
		return
	}
	if gx.V != nil && gy.Store != nil && (gw != nil || len(d.back) > 1) { // it would be loaded again
		gy = strips.Input{Maps: gy.Store.Store(p)}
	}
	if gw != nil {
		g.call.gy = gy
		g.run()
	}
	if gx.V != nil {
		d.backwardData(p, n, gy, e, gx)
	}
}

func (d *Plan) backwardData(p *threads.Pool, n int, gy strips.Input, e tensor.Epilogue, gx strips.Sink) {
	if d.backBands != nil {
		d.backBands.Run(p, n, gy, e, gx)
		return
	}
	if reached := len(d.back) == min(d.s.StrideH, d.s.H)*min(d.s.StrideW, d.s.W); !reached && !e.Add {
		d.filler = zeroJob{gx.Maps, d.s.H * d.s.W, d.s.C}
		p.Run(n, &d.filler)
		d.filler = zeroJob{}
	}
	d.back.run(p, n, gy, e, gx)
}

func (*Plan) Strips() bool                   { return true }
func (d *Plan) Fuses(e tensor.Epilogue) bool { return d.forthBands == nil || e.Shortcut.V == nil }
func (d *Plan) Compact()                     { d.forth.planSparse() }

func (d *Plan) Share(from any) {
	packed := from.(*Plan)
	d.forth.Share(&packed.forth)
	if d.forthBands != nil {
		d.forthBands.Share(packed.forthBands)
	}
	if d.backBands != nil {
		d.backBands.Share(packed.backBands)
	}
	if d.back == nil && packed.back != nil {
		d.back = d.newPhases()
	}
	for i := range packed.back {
		d.back[i].Share(&packed.back[i])
	}
}

func (d *Plan) Multiplications() (int, int, int) { return d.s.Multiplications() }

func (d *Plan) Bytes([]int) int {
	forth, back := d.forth.Floats(), d.phaseFloats()
	if d.forthBands != nil {
		forth = d.forthBands.Floats()
	}
	if d.backBands != nil {
		back = d.backBands.Floats()
	}
	return 4 * (forth + back)
}

// A zeroJob writes zeros to maps, one example per task.
type zeroJob struct {
	m         tensor.Maps
	pixels, c int
}

func (j *zeroJob) Do(_ *threads.Thread, task int) {
	for q := range j.pixels {
		clear(j.m.From(task*j.pixels + q).V[:j.c])
	}
}

// A local is a thread's state in the tasks of this package.
type local struct {
	th        *threads.Thread
	tile      gemm.Tile
	ahead     gemm.FetchQueue
	sparse    gemm.SparseRows
	scan      gemm.MaskScan
	block     block
	weights   weightBlock
	filtering depthwise.Filtering // of inverted residual blocks
	infinite  bool                // a weight that the thread packed is not finite
}

var locals = threads.NewLocal[local]()

func localOf(th *threads.Thread) *local {
	l := locals.Of(th)
	l.th = th
	return l
}

// release drops the addresses that a task's tiles had.
func (l *local) release() {
	l.tile, l.block, l.ahead, l.sparse, l.scan = gemm.Tile{}, block{}, gemm.FetchQueue{}, gemm.SparseRows{}, gemm.MaskScan{}
}

// phases are the correlations of the direct convolution's backward-data.
type phases []Correlation

// newPhases returns the phase of each row with each column.
func (d *Plan) newPhases() phases {
	all, muchPadding := make(phases, 0, len(d.rows)*len(d.columns)), insidePercent(d.s, true) <= skipPercent
	for _, v := range d.rows {
		for _, h := range d.columns {
			c := d.phase(v, h)
			c.muchPadding = muchPadding
			all = append(all, c)
		}
	}
	return all
}

// phaseFloats returns the memory of newPhases without making them: a large stride has millions.
// Rows with as many taps need the same.
func (d *Plan) phaseFloats() (floats int) {
	ofRow := 0
	for i, v := range d.rows {
		if i == 0 || v.Taps != d.rows[i-1].Taps {
			ofRow = 0
			for _, h := range d.columns {
				c := d.phase(v, h)
				ofRow += c.Floats()
			}
		}
		floats += ofRow
	}
	return floats
}

// phase returns backward-data for the input pixels (ih, iw) for which a = (ih+PadH) mod
// StrideH and b = (iw+PadW) mod StrideW. Only the kernel's rows a, a+StrideH, … and columns b,
// b+StrideW, … reach them. With these, from the last to the first, it is a correlation of
// stride 1 over gy. v is the phase of a, and h that of b.
func (d *Plan) phase(v, h tensor.PhaseOf) Correlation {
	s := &d.s
	c := Correlation{
		channels: s.O, outputs: s.C, kh: v.Taps, kw: h.Taps,
		inH: s.OutH(), inW: s.OutW(), top: v.First, left: h.First, strideH: 1, strideW: 1,
		rows: v.N, width: h.N, out: lattice{s.H, s.W, v.To, h.To, s.StrideH, s.StrideW},
		weights: weightOrder{
			v.LastTap*s.KW + h.LastTap, s.KH * s.KW, s.C * s.KH * s.KW, -s.StrideH * s.KW, -s.StrideW,
		},
	}
	c.plan(d.mixed)
	return c
}

// run computes gx from gy, or adds to it.
func (all *phases) run(p *threads.Pool, n int, gy strips.Input, e tensor.Epilogue, gx strips.Sink) {
	list := *all
	if n == 0 || !list.together() {
		for i := range list {
			list[i].Run(p, n, gy, e, gx)
		}
		return
	}
	for i := range list {
		c := &list[i]
		c.call = correlationCall{in: gy, out: gx, Epilogue: e}
		c.divide(p, n, len(list))
		c.call.blocks, c.call.tasks = list[0].call.blocks, list[0].call.tasks
		p.Reserve(c.scratch())
	}
	p.Run(list[0].call.tasks.Parts, all)
	for i := range list {
		list[i].call = correlationCall{}
	}
}

// together reports whether a task computes all phases of its blocks, so that the maps pass
// through the cache once. The phases must have the same size, which gives them the same blocks,
// and their weights must stay in the cache.
func (all phases) together() bool {
	weights := 0
	for i := range all {
		c := &all[i]
		if c.rows*c.out.strideH != c.out.h || c.width*c.out.strideW != c.out.w {
			return false
		}
		weights += len(c.panels)
	}
	return len(all) > 1 && weights <= gemm.CacheFloats
}

// Do computes all phases of some blocks.
func (all *phases) Do(th *threads.Thread, task int) {
	call := &(*all)[0].call
	l := localOf(th)
	b := &l.block
	for i, end := call.tasks.From(task), call.tasks.From(task+1); i < end; i++ {
		low, high := (*all)[0].blockPixels(i)
		for j := range *all {
			c := &(*all)[j]
			c.take(l, low, high, th.Space(c.scratch()))
			if j == 0 && i+1 < end {
				all.prefetch(b, i+1)
			}
			for o := 0; o < c.outputs; o += c.gemm.Cols {
				c.panel(b, o)
			}
		}
		call.out.Finished(l.th, all.outputs(i))
	}
	l.release()
}

// outputs returns what all phases of block i write.
func (all phases) outputs(i int) strips.Strip {
	c := &all[0]
	first, end := c.blockPixels(i)
	area := c.out.strideH * c.out.strideW
	return strips.Strip{Pixel: first * area, Pixels: (end - first) * area, Channel: 0, Channels: c.outputs}
}

// prefetch makes the tiles of all phases of b fetch the maps of block i.
func (all phases) prefetch(b *block, i int) {
	c, iterations := &all[0], 0
	for j := range all {
		iterations += all[j].panelIterations(b)
	}
	iterations *= split.Even(c.outputs, c.gemm.Cols).Parts
	c.prefetch(b, i, iterations)
	b.ahead.Fetch(b.tile, 1, c.call.out.Maps, c.call.out.Read, all.outputs(i), iterations)
}
