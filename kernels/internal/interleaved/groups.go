package interleaved

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A slab has about this many packed weights, and floats in the input rows of one output row, at most.
const slabWeights, slabInputs = 40 << 10, 128 << 10

// GroupsPay reports whether the groups of s are small enough to stay in the cache. Larger ones fill the
// vectors by themselves.
func GroupsPay(s tensor.Conv) bool {
	g := s.Group()
	return g.Weights() <= slabWeights && min(g.C, g.O) <= 64 && rowFloats(g) <= slabInputs
}

// rowFloats returns about how many inputs and outputs a thread holds for one output row of a group.
func rowFloats(g tensor.Conv) int {
	const many = 1 << 30 // so that the product cannot overflow
	return min(g.KH+g.StrideH, many) * min((g.W+2*g.PadW)*max(g.C, g.O), many)
}

// Groups computes the three directions of a layer with groups.
type Groups struct {
	s                 tensor.Conv
	forward, backward direction
	forth, back       []*pass // for each slab, the widest first; from their first use on

	unpacked []float32 // the weights, while Pack copies them
	maps     mapsJob
	gradient gradientJob
}

// NewGroups plans s, for which GroupsPay holds.
func NewGroups(s tensor.Conv) *Groups {
	d := newDirection(s.Group())
	return &Groups{s: s, forward: d.bundled(s.GroupCount()), backward: d.backward().bundled(s.GroupCount())}
}

// passes returns the passes of a direction. Both directions have the same slabs.
func (g *Groups) passes(d *direction) (list []*pass) {
	unit, groups := max(g.forward.bundle, g.backward.bundle), g.s.GroupCount()
	most := min(slabWeights/g.forward.packedFloats(unit), slabInputs/(unit*rowFloats(g.s.Group())))
	slabs := split.NewTiling(split.Even(groups, unit).Parts, max(most, 1))
	for i := range slabs.Parts {
		first, n := slabs.Part(i)
		first, n = first*unit, min(n*unit, groups-first*unit)
		in, out := newLayout(first, n, d.inputs, d.bundle, 1), newLayout(first, n, d.outputs, d.bundle, d.kernels.Lanes)
		list = append(list, newPass(d, split.Even(n, d.bundle).Parts, in, out))
	}
	return list
}

// prepare makes the passes that are missing.
func (g *Groups) prepare(backward bool) {
	if g.forth == nil {
		g.forth = g.passes(&g.forward)
	}
	if backward && g.back == nil {
		g.back = g.passes(&g.backward)
	}
}

func (g *Groups) Name() string                     { return g.s.DirectName() }
func (*Groups) Integers() (bool, bool, bool)       { return false, false, false }
func (*Groups) Strips() bool                       { return true }
func (*Groups) Fuses(e tensor.Epilogue) bool       { return e.Shortcut.V == nil }
func (*Groups) Compact()                           {}
func (g *Groups) Multiplications() (int, int, int) { return g.s.Multiplications() }
func (g *Groups) Share(from any)                   { g.forth, g.back = from.(*Groups).forth, from.(*Groups).back }

func (g *Groups) Bytes([]int) int {
	return 4 * (g.forward.packedFloats(g.s.GroupCount()) + g.backward.packedFloats(g.s.GroupCount()))
}

func (g *Groups) Pack(p *threads.Pool, w []float32, backward bool) {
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
type packJob Groups

func (j *packJob) Do(_ *threads.Thread, task int) {
	if task < len(j.forth) {
		j.forth[task].pack(j.unpacked)
	} else {
		j.back[task-len(j.forth)].pack(j.unpacked)
	}
}

func (g *Groups) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	g.maps = mapsJob{passes: g.forth, x: x, e: e, y: y}
	g.maps.run(p, n)
}

func (g *Groups) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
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
