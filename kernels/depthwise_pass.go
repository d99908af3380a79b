package kernels

import (
	"math"
	"unsafe"
)

// A depthwisePass is the forward pass or backward-data of a depthwise convolution: a correlation for
// each phase of rows with each phase of columns. Forward has one of each. Step q of a pass is row q
// of all its phases.
type depthwisePass struct {
	rows, columns []phaseOf
	in, out       strided
	tapH, tapW    int // from one tap of a phase to the next, in the kernel

	// From the first pack on.
	isa     *isa
	phases  []depthwisePhase
	taps    int       // of all phases
	weights []float32 // [vector][taps][lanes], zeros for missing channels
}

// strided is the size of a map, and the strides with which a phase moves over it.
type strided struct{ h, w, strideH, strideW int }

type depthwisePhase struct {
	v, h   phaseOf
	first  int // the index of its first tap among those of all phases
	shape  lineShape
	pieces []kernelPiece
}

// An ending says what becomes of sums. They are added to the output with add, or else to the bias,
// which is nil or as wide as the vectors. The bounds are those of a tile.
type ending struct {
	add       bool
	bias      []float32
	low, high float32
}

func newForwardPass(s Conv) depthwisePass {
	return depthwisePass{
		rows:    []phaseOf{{n: s.OutH(), first: -s.PadH, taps: s.KH}},
		columns: []phaseOf{{n: s.OutW(), first: -s.PadW, taps: s.KW}},
		in:      strided{s.H, s.W, s.StrideH, s.StrideW}, out: strided{s.OutH(), s.OutW(), 1, 1},
		tapH: 1, tapW: 1,
	}
}

func (d *depthwisePass) plan() {
	d.isa = active
	for _, v := range d.rows {
		for _, h := range d.columns {
			shape := d.isa.lineShape(h.taps, d.in.strideW, false)
			d.phases = append(d.phases, depthwisePhase{v, h, d.taps, shape, kernelPieces(v.taps, h.taps)})
			d.taps += v.taps * h.taps
		}
	}
}

func (d *depthwisePass) pack(s Conv, w []float32) {
	if d.isa == nil {
		d.plan()
	}
	lanes, kernel := d.isa.depthwiseLanes, s.KH*s.KW
	d.weights = grow(d.weights, round16(s.C)*d.taps)
	for c := 0; c < s.C; c += lanes {
		to := d.weights[c*d.taps:]
		for i := range d.phases {
			v, h := &d.phases[i].v, &d.phases[i].h
			for row := range v.taps {
				for column := range h.taps {
					tap := (v.lastTap+row*d.tapH)*s.KW + h.lastTap + column*d.tapW
					packRow(to[:lanes], w[c*kernel+tap:], min(lanes, s.C-c), kernel)
					to = to[lanes:]
				}
			}
		}
	}
}

// steps is how many steps an example has.
func (d *depthwisePass) steps() int { return (d.out.h + d.out.strideH - 1) / d.out.strideH }

// reachesAll reports whether the phases write all pixels.
func (d *depthwisePass) reachesAll() bool {
	return len(d.phases) == min(d.out.strideH, d.out.h)*min(d.out.strideW, d.out.w)
}

// An extent is the input positions [low, high) that the first step reads along an axis.
type extent struct{ low, high int }

// with returns r, widened for some phases.
func (r extent) with(phases []phaseOf) extent {
	for _, p := range phases {
		r = extent{min(r.low, p.first), max(r.high, p.first+p.taps)}
	}
	return r
}

// of returns the rows that the steps of b read.
func (r extent) of(b band, stride int) band {
	return band{b.example, b.low*stride + r.low, (b.high-1)*stride + r.high}
}

// length is how many positions n steps read.
func (r extent) length(n, stride int) int { return (n-1)*stride + r.high - r.low }

// A filtering is a thread's memory for computing phases, with the arguments of the loops.
type filtering struct {
	a      depthwiseFilter
	table  []uintptr
	narrow []float32 // for the outputs of a vector for which the maps have too few channels
}

// A phaseRows is some rows of a phase, whose inputs are in a ring.
type phaseRows struct {
	*depthwisePhase
	ring *rowRing
	rows int
	// The outputs: the first channel of the first one, and the floats from each to the next.
	out              []float32
	outPixel, outRow int
}

// locate returns rows [low, low+n) of a phase, and sets the table for them. out begins with the pixel
// in which step low begins.
func (d *depthwisePass) locate(f *filtering, p *depthwisePhase, ring *rowRing, low, n int, out Maps) phaseRows {
	lines := p.shape.lines
	ring.lines(f.table[:((n-1)*d.in.strideH+p.v.taps)*lines], low*d.in.strideH+p.v.first, p.h.first, lines)
	return phaseRows{p, ring, n, out.from(p.v.to*d.out.w + p.h.to).V, d.out.strideW * out.Pitch, d.out.strideH * d.out.w * out.Pitch}
}

// filter computes n channels of the rows. They begin at c in the ring and the outputs, and at
// channel in the weights and the bias.
func (d *depthwisePass) filter(f *filtering, r *phaseRows, e *ending, channel, c, n int) {
	lanes := d.isa.depthwiseLanes
	whole := n &^ (lanes - 1)
	if whole > 0 {
		d.vectors(f, r, e, channel, c, whole, r.out[c:])
	}
	if whole == n {
		return
	}
	narrow := *r
	narrow.outPixel, narrow.outRow = lanes, r.h.n*lanes
	each := func(move func(narrow, out []float32)) {
		for i := range r.rows {
			for q := range r.h.n {
				move(f.narrow[(i*r.h.n+q)*lanes:][:n-whole], r.out[i*r.outRow+q*r.outPixel+c+whole:][:n-whole])
			}
		}
	}
	if e.add {
		each(func(narrow, out []float32) { copyFew(narrow, out) })
	}
	d.vectors(f, &narrow, e, channel+whole, c+whole, lanes, f.narrow)
	each(func(narrow, out []float32) { copyFew(out, narrow) })
}

// copyFew is copy, without a call for the usual rest of 8 channels.
func copyFew(dst, src []float32) {
	if len(dst) != 8 {
		copy(dst, src)
		return
	}
	v := [8]float32(src)
	*(*[8]float32)(dst) = v
}

// vectors is filter for whole vectors, whose first output is out.
func (d *depthwisePass) vectors(f *filtering, r *phaseRows, e *ending, channel, c, n int, out []float32) {
	a, shape, lanes := &f.a, &r.shape, d.isa.depthwiseLanes
	a.channels, a.rows, a.vector = uintptr(4*n), uintptr(r.rows), uintptr(4*d.taps*lanes)
	a.inPixel, a.outPixel = uintptr(4*shape.step*r.ring.pitch), uintptr(4*r.outPixel)
	a.linesRow = unsafe.Sizeof(a.rows) * uintptr(d.in.strideH*shape.lines)
	if a.low, a.high = e.low, e.high; e.high == 0 {
		a.high = float32(math.Inf(1))
	}
	if a.bias = nil; e.bias != nil {
		a.bias = unsafe.Pointer(&e.bias[channel])
	}
	tiles := newTiling(r.h.n, maxDepthwiseTile)
	for i, k := range r.pieces {
		a.weights = unsafe.Pointer(&d.weights[channel*d.taps+(r.first+k.row*r.h.taps+k.first)*lanes])
		a.lines, a.depth = unsafe.Pointer(&f.table[k.row*shape.lines+k.first]), uintptr(k.rows*min(k.n, shape.lines))
		a.add, a.bounded = flag(e.add || i > 0), flag(e.low != noLow && i == len(r.pieces)-1)
		for tile := 0; tile < tiles.parts; tile += int(a.tiles) {
			q, pixels := tiles.part(tile)
			if a.tiles = uintptr(tiles.parts - tile); tile < tiles.longer {
				a.tiles = uintptr(tiles.longer)
			}
			a.in, a.out = unsafe.Pointer(&r.ring.v[q*d.in.strideW*r.ring.pitch+c]), unsafe.Pointer(&out[q*r.outPixel])
			a.inTile, a.outSkip = uintptr(pixels*shape.stride)*a.inPixel, uintptr(4*(r.outRow-int(a.tiles)*pixels*r.outPixel))
			shape.filter[pixels](a)
		}
	}
}

func flag(set bool) uintptr {
	if set {
		return 1
	}
	return 0
}
