// Package depthwise computes convolutions that have a group for each channel. A task takes some
// channels through a ring of rows, and prefetches the next strip while it computes.
package depthwise

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// Plan computes a convolution in which each channel is a group with one output. It has the
// channels in the lanes of the vectors, and works on strips of rows of a block of channels, which
// stay in the cache.
//
// How it rounds: each channel like a direct convolution with C = O = 1.
type Plan struct {
	s           tensor.Conv
	forth, back Pass
}

func New(s tensor.Conv) *Plan {
	return &Plan{s: s, forth: NewForwardPass(s), back: Pass{
		rows: tensor.PhaseLines(s.H, s.KH, s.StrideH, s.PadH), columns: tensor.PhaseLines(s.W, s.KW, s.StrideW, s.PadW),
		in: strided{s.OutH(), s.OutW(), 1, 1}, Out: strided{s.H, s.W, s.StrideH, s.StrideW},
		tapH: -s.StrideH, tapW: -s.StrideW,
	}}
}

func (d *Plan) Name() string { return "depthwise" }

func (d *Plan) Bytes([]int) int { return 4 * tensor.Round16(d.s.C) * (2*d.s.KH*d.s.KW + 1) }

func (d *Plan) Pack(_ *threads.Pool, w []float32, backward bool) {
	d.forth.Pack(d.s, w)
	if backward {
		d.back.Pack(d.s, w)
	}
}

func (d *Plan) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	jobs.Of(p.Caller()).run(callState{pool: p, s: &d.s, n: n, pass: &d.forth, in: x, Epilogue: e, out: y})
}

func (d *Plan) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
	call := callState{pool: p, s: &d.s, n: n, in: gy, out: gx, Epilogue: tensor.Epilogue{Add: add, Low: tensor.NoLow}}
	if gx.V != nil {
		call.pass = &d.back
	}
	if gw != nil {
		call.x, call.cuts, call.gw, call.gb = x, cuts, gw, gb
	}
	jobs.Of(p.Caller()).run(call)
}

func (*Plan) Integers() (bool, bool, bool) { return false, false, false }
func (*Plan) Strips() bool                 { return true }
func (*Plan) Fuses(e tensor.Epilogue) bool { return e.Shortcut.V == nil }
func (*Plan) Compact()                     {}
func (d *Plan) Share(from any)             { d.forth, d.back = from.(*Plan).forth, from.(*Plan).back }

func (d *Plan) Multiplications() (int, int, int) { return d.s.Multiplications() }

// A Pass is the forward pass or backward-data of a depthwise convolution: a correlation for
// each phase of rows with each phase of columns. Forward has one of each. Step q of a pass is row q
// of all its phases.
type Pass struct {
	rows, columns []tensor.PhaseOf
	in, Out       strided
	tapH, tapW    int // from one tap of a phase to the next, in the kernel

	// From the first pack on.
	loops   *depthwiseVectors
	Phases  []phase
	taps    int       // of all phases
	Weights []float32 // [vector][taps][lanes], zeros for missing channels
}

// strided is the size of a map, and the strides with which a phase moves over it.
type strided struct{ h, W, strideH, strideW int }

type phase struct {
	v, h    tensor.PhaseOf
	first   int // the index of its first tap among those of all phases
	shape   lineShape
	kBlocks []split.KBlock
}

func NewForwardPass(s tensor.Conv) Pass {
	return Pass{
		rows:    []tensor.PhaseOf{{N: s.OutH(), First: -s.PadH, Taps: s.KH}},
		columns: []tensor.PhaseOf{{N: s.OutW(), First: -s.PadW, Taps: s.KW}},
		in:      strided{s.H, s.W, s.StrideH, s.StrideW}, Out: strided{s.OutH(), s.OutW(), 1, 1},
		tapH: 1, tapW: 1,
	}
}

func (d *Pass) plan() {
	d.loops = loops.Active()
	for _, v := range d.rows {
		for _, h := range d.columns {
			shape := d.loops.lineShape(h.Taps, d.in.strideW, false)
			d.Phases = append(d.Phases, phase{v, h, d.taps, shape, split.KBlocks(v.Taps, h.Taps)})
			d.taps += v.Taps * h.Taps
		}
	}
}

func (d *Pass) Pack(s tensor.Conv, w []float32) {
	if d.loops == nil {
		d.plan()
	}
	lanes, kernel := d.loops.lanes, s.KH*s.KW
	d.Weights = floats.GrownAligned(d.Weights, tensor.Round16(s.C)*d.taps)
	for c := 0; c < s.C; c += lanes {
		to := d.Weights[c*d.taps:]
		for i := range d.Phases {
			v, h := &d.Phases[i].v, &d.Phases[i].h
			for row := range v.Taps {
				for column := range h.Taps {
					tap := (v.LastTap+row*d.tapH)*s.KW + h.LastTap + column*d.tapW
					tensor.PackRow(to[:lanes], w[c*kernel+tap:], min(lanes, s.C-c), kernel)
					to = to[lanes:]
				}
			}
		}
	}
}

// steps is how many steps an example has.
func (d *Pass) steps() int { return (d.Out.h + d.Out.strideH - 1) / d.Out.strideH }

// reachesAll reports whether the phases write all pixels.
func (d *Pass) reachesAll() bool {
	return len(d.Phases) == min(d.Out.strideH, d.Out.h)*min(d.Out.strideW, d.Out.W)
}

// An extent is the input positions [low, high) that the first step reads along an axis.
type extent struct{ low, high int }

// with returns r, widened for some phases.
func (r extent) with(phases []tensor.PhaseOf) extent {
	for _, p := range phases {
		r = extent{min(r.low, p.First), max(r.high, p.First+p.Taps)}
	}
	return r
}

// of returns the rows that the steps of b read.
func (r extent) of(b band, stride int) band {
	return band{b.example, b.low*stride + r.low, (b.high-1)*stride + r.high}
}

// length is how many positions n steps read.
func (r extent) length(n, stride int) int { return (n-1)*stride + r.high - r.low }

// A Filtering is a thread's memory for computing phases, with the arguments of the loops.
type Filtering struct {
	a     depthwiseFilter
	Table []uintptr
	tape  *tape // if it is not nil, it gets the calls of the loops
}

// Attach makes the loops advance the prefetches of the thread that runs them. Call it before Filter.
func (f *Filtering) Attach(th *threads.Thread) { f.a.fetch = unsafe.Pointer(strips.LineFetchOf(th)) }

// A phaseRows is some rows of a phase, whose inputs are in a ring.
type phaseRows struct {
	*phase
	ring *RowRing
	rows int
	// The outputs: the first channel of the first one, and the floats from each to the next.
	out              []float32
	outPixel, outRow int
}

// Locate returns rows [low, low+n) of a phase, and sets the table for them. out begins with the pixel
// in which step low begins.
func (d *Pass) Locate(f *Filtering, p *phase, ring *RowRing, low, n int, out tensor.Maps) phaseRows {
	lines := p.shape.lines
	ring.lines(f.Table[:((n-1)*d.in.strideH+p.v.Taps)*lines], low*d.in.strideH+p.v.First, p.h.First, lines)
	return phaseRows{p, ring, n, out.From(p.v.To*d.Out.W + p.h.To).V, d.Out.strideW * out.Pitch, d.Out.strideH * d.Out.W * out.Pitch}
}

// Filter computes n channels of the rows. They begin at c in the ring and the outputs, and at
// channel in the weights and the bias.
func (d *Pass) Filter(f *Filtering, r *phaseRows, e *tensor.Epilogue, channel, c, n int) {
	a, shape, lanes := &f.a, &r.shape, d.loops.lanes
	a.channels, a.whole = uintptr(4*n), uintptr(4*(n&^(lanes-1)))
	a.rows, a.vector = uintptr(r.rows), uintptr(4*d.taps*lanes)
	a.inPixel, a.outPixel = uintptr(4*shape.step*r.ring.pitch), uintptr(4*r.outPixel)
	a.linesRow = unsafe.Sizeof(a.rows) * uintptr(d.in.strideH*shape.lines)
	a.low, a.high = e.Low, e.High
	if e.High == 0 {
		a.high = float32(math.Inf(1))
	}
	a.bias = nil
	if e.Bias != nil {
		a.bias = unsafe.Pointer(&e.Bias[channel])
	}
	tiles := split.NewTiling(r.h.N, MaxTile)
	for i, k := range r.kBlocks {
		a.weights = unsafe.Pointer(&d.Weights[channel*d.taps+(r.first+k.Row*r.h.Taps+k.First)*lanes])
		a.lines, a.depth = unsafe.Pointer(&f.Table[k.Row*shape.lines+k.First]), uintptr(k.Rows*min(k.N, shape.lines))
		a.add, a.bounded = isa.Flag(e.Add || i > 0), isa.Flag(e.Low != tensor.NoLow && i == len(r.kBlocks)-1)
		for tile := 0; tile < tiles.Parts; tile += int(a.tiles) {
			q, pixels := tiles.Part(tile)
			a.tiles = uintptr(tiles.Parts - tile)
			if tile < tiles.Longer {
				a.tiles = uintptr(tiles.Longer)
			}
			a.in, a.out = unsafe.Pointer(&r.ring.v[q*d.in.strideW*r.ring.pitch+c]), unsafe.Pointer(&r.out[q*r.outPixel+c])
			a.inTile, a.outSkip = uintptr(pixels*shape.stride)*a.inPixel, uintptr(4*(r.outRow-int(a.tiles)*pixels*r.outPixel))
			if f.tape != nil {
				f.tape.filters = append(f.tape.filters, call[depthwiseFilter]{shape.filter[pixels], *a})
			} else {
				shape.filter[pixels](a)
			}
		}
	}
}
