// Package grouped computes convolutions with narrow groups, as in ResNeXt and RegNet, and depthwise
// convolutions with a multiplier. It has the bits of package direct for each group by itself.
//
// A narrow group cannot fill a vector. So a bundle of groups shares the vectors: a thread copies a few
// rows of the maps, and interleaves the bundle's channels. One load then repeats an input of each group
// across the lanes, and the products are those of an ordinary GEMM (gemm.IndirectTile). A slab is as many
// bundles as stay in the L2 cache with their weights, and often all.
//
//	layout.go, shuffle.go   the interleaved order, and the copies to and from it
//	band.go                 the input rows that a thread holds
//	pass.go, maps.go        forward and backward-data, and their tasks
//	weights.go              backward-weights
package grouped

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A slab has about this many packed weights, and floats in the input rows of one output row, at most.
const slabWeights, slabInputs = 40 << 10, 128 << 10

// Pays reports whether the groups of s are small enough to stay in the cache. Larger ones fill the
// vectors by themselves.
func Pays(s tensor.Conv) bool {
	g := s.Group()
	return g.Weights() <= slabWeights && min(g.C, g.O) <= 64 && rowFloats(g) <= slabInputs
}

// rowFloats returns about how many inputs and outputs a thread holds for one output row of a group.
func rowFloats(g tensor.Conv) int {
	return min(g.KH+g.StrideH, slabInputs+1) * min((g.W+2*g.PadW)*max(g.C, g.O), slabInputs+1)
}

// A Plan computes the three directions of one layer.
type Plan struct {
	s                 tensor.Conv
	forward, backward direction
	forth, back       []*pass // for each slab, the widest first; from their first use on

	unpacked []float32 // the weights, while Pack copies them
	maps     mapsJob
	gradient gradientJob
}

// New plans s, for which Pays holds.
func New(s tensor.Conv) *Plan {
	g, taps := s.Group(), s.KH*s.KW
	forward := direction{
		kernels: gemm.Indirect(),
		rows:    forwardAxis(s.H, s.OutH(), s.KH, s.StrideH, s.PadH), columns: forwardAxis(s.W, s.OutW(), s.KW, s.StrideW, s.PadW),
		inputs: g.C, outputs: g.O, inputStep: taps, outputStep: g.C * taps,
		bundle: bundleSize(s.GroupCount(), g.C, g.O, taps),
	}
	backward := direction{
		kernels: gemm.Indirect(),
		rows:    forward.rows.backward(), columns: forward.columns.backward(),
		inputs: g.O, outputs: g.C, inputStep: g.C * taps, outputStep: taps,
		bundle: bundleSize(s.GroupCount(), g.O, g.C, max(taps/(s.StrideH*s.StrideW), 1)),
	}
	return &Plan{s: s, forward: forward, backward: backward}
}

// passes returns the passes of a direction. Both directions have the same slabs.
func (g *Plan) passes(d *direction) (list []*pass) {
	unit, groups := max(g.forward.bundle, g.backward.bundle), g.s.GroupCount()
	most := min(slabWeights/g.forward.packedFloats(unit), slabInputs/(unit*rowFloats(g.s.Group())))
	slabs := split.NewTiling(split.Even(groups, unit).Parts, max(most, 1))
	for i := range slabs.Parts {
		first, n := slabs.Part(i)
		list = append(list, newPass(d, first*unit, min(n*unit, groups-first*unit)))
	}
	return list
}

// prepare makes the passes that are missing.
func (g *Plan) prepare(backward bool) {
	if g.forth == nil {
		g.forth = g.passes(&g.forward)
	}
	if backward && g.back == nil {
		g.back = g.passes(&g.backward)
	}
}

func (g *Plan) Name() string                     { return g.s.DirectName() }
func (*Plan) Integers() (bool, bool, bool)       { return false, false, false }
func (*Plan) Strips() bool                       { return true }
func (*Plan) Fuses(e tensor.Epilogue) bool       { return e.Shortcut.V == nil }
func (*Plan) Compact()                           {}
func (g *Plan) Multiplications() (int, int, int) { return g.s.Multiplications() }
func (g *Plan) Share(from any)                   { g.forth, g.back = from.(*Plan).forth, from.(*Plan).back }

func (g *Plan) Bytes([]int) int {
	return 4 * (g.forward.packedFloats(g.s.GroupCount()) + g.backward.packedFloats(g.s.GroupCount()))
}

func (g *Plan) Pack(p *threads.Pool, w []float32, backward bool) {
	g.prepare(backward)
	tasks := len(g.forth)
	if backward {
		tasks += len(g.back)
	}
	g.unpacked = w
	p.Run(tasks, (*packJob)(g))
	g.unpacked = nil
}

// A packJob packs the weights of one pass per task.
type packJob Plan

func (j *packJob) Do(_ *threads.Thread, task int) {
	if task < len(j.forth) {
		j.forth[task].pack(j.unpacked)
	} else {
		j.back[task-len(j.forth)].pack(j.unpacked)
	}
}

func (g *Plan) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	g.maps = mapsJob{passes: g.forth, x: x, e: e, y: y}
	g.maps.run(p, n)
}

func (g *Plan) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
	g.prepare(gx.V != nil)
	switch {
	case gw != nil:
		g.gradient.gradientCall = gradientCall{forth: g.forth, x: x, gy: gy, gw: gw, gb: gb, gx: gx, add: add}
		if gx.V != nil {
			g.gradient.back = g.back
		}
		g.gradient.run(p, split.NewPixelPieces(g.s), cuts)
	case gx.V != nil:
		g.maps = mapsJob{passes: g.back, x: gy, e: tensor.Epilogue{Add: add, Low: tensor.NoLow}, y: gx}
		g.maps.run(p, n)
	}
}

// A local is a thread's state in the tasks of this package.
type local struct {
	th           *threads.Thread
	tile         gemm.IndirectTile
	ahead        gemm.FetchQueue
	shuffled     shuffledPixels
	rows         []gemm.IndirectRow
	products     [split.Piece]uintptr
	buffer, free []float32 // in the thread's scratch memory: pixels in the order of the maps, and the rest
}

var locals = threads.NewLocal[local]()

// reserve gives each thread some scratch floats, and room for a table of some rows.
func reserve(p *threads.Pool, space, rows int) {
	p.Reserve(space)
	for i := range p.Threads() {
		if l := locals.Of(p.Thread(i)); cap(l.rows) < rows+gemm.MaxRows {
			l.rows = slices.Grow(l.rows[:0], rows+gemm.MaxRows)
		}
	}
}

// begin returns the state of a task with some scratch floats. Call release afterwards.
func begin(th *threads.Thread, space int, widest *pass) *local {
	l := locals.Of(th)
	l.th, l.free = th, th.Space(space)
	l.buffer = l.take(bufferFloats(widest))
	return l
}

func (l *local) take(n int) (v []float32) {
	v, l.free = l.free[:n:n], l.free[n:]
	return v
}

// release drops the addresses that a task had.
func (l *local) release() {
	l.tile, l.ahead, l.shuffled, l.buffer, l.free = gemm.IndirectTile{}, gemm.FetchQueue{}, shuffledPixels{}, nil, nil
}
