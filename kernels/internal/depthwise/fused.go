package depthwise

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// Between two normalisations, a strip passes through up to five loops: two formulas, the sums of the
// weights' gradients, the filter and the listener. If each takes all channels, memory idles during some
// loops and holds up the others. So where the formulas and the listener are strips.Sweepers, the loops
// are fused: a task records their calls for one step, and then makes them for one block of 16 channels
// after another. Each block has rings of its own, and its outputs reach the maps only through the listener.

// A step must have this many pixels of the larger maps, and this many floats, to repay the calls.
const (
	fusedPixels = 28
	fusedFloats = 3 << 10
)

// A fusion has the sweepers of a call's operands. It is empty unless the call's loops are fused.
type fusion struct{ inSweeper, xSweeper, outSweeper strips.Sweeper }

func (f *fusion) fused() bool { return f.outSweeper != nil }

// fuse returns the fusion of a call whose steps have some pixels.
func (j *job) fuse(pixels int) fusion {
	f := fusion{strips.SweeperOf(j.in.Formula), strips.SweeperOf(j.x.Formula), strips.SweeperOf(j.out.Listener)}
	sweeps := f.inSweeper != nil && f.outSweeper != nil && (j.gw == nil || f.xSweeper != nil)
	if !sweeps || j.pass == nil || j.Add || j.blocks.Parts > 1 || pixels < fusedPixels || pixels*j.s.C < fusedFloats {
		return fusion{}
	}
	return f
}

// A tape is the calls of a strip for its first block.
type tape struct {
	ins, xs, outs []strips.Sweep
	sums          []call[depthwiseSums]
	filters       []call[depthwiseFilter]
}

type call[T any] struct {
	loop func(*T)
	a    T
}

var tapes = threads.NewLocal[tape]()

// fuseStrip computes a strip with fused loops.
func (t *taskState) fuseStrip(s *strip, begins bool) {
	p, table := tapes.Of(t.th), t.Table
	t.tape = p
	for row, pixel := range t.ins.missing(t.inBand(s)) {
		p.ins = t.inSweeper.Sweeps(t.th, p.ins, row.V, pixel, t.ins.inside)
	}
	if t.gw != nil {
		for row, pixel := range t.xs.missing(t.xBand(s)) {
			p.xs = t.xSweeper.Sweeps(t.th, p.xs, row.V, pixel, t.xs.inside)
		}
		t.addProducts(s, begins, tensor.VectorGroup)
	}
	steps := t.steps(s)
	out := t.outputs(steps)
	if out.Pixels > 0 {
		staged := tensor.Maps{V: t.staged, Pitch: tensor.VectorGroup}
		if !t.pass.reachesAll() {
			clear(staged.V)
		}
		for i := range t.pass.Phases {
			t.Table = t.Table[t.lines:] // each recorded call keeps its table
			t.filter(&t.pass.Phases[i], steps, staged, tensor.VectorGroup)
		}
		p.outs = t.outSweeper.Sweeps(t.th, p.outs, staged.V, out.Pixel, out.Pixels)
	}
	t.play(p)
	t.out.Finished(t.th, out)
	*p, t.Table = tape{p.ins[:0], p.xs[:0], p.outs[:0], p.sums[:0], p.filters[:0]}, table
}

// play makes the recorded calls for all blocks.
func (t *taskState) play(p *tape) {
	const line = 4 * tensor.VectorGroup
	// These are the bytes from one block to the next.
	ins, xs, sums, weights := 4*t.ins.Floats(), 4*t.xs.Floats(), line*(t.s.KH*t.s.KW+1), line*t.pass.taps
	for block := range t.channels / tensor.VectorGroup {
		sweep(p.ins, block*line, block*ins)
		sweep(p.xs, block*line, block*xs)
		for i := range p.sums {
			c := &p.sums[i]
			if a := &c.a; block > 0 {
				a.x, a.gy, a.sums = unsafe.Add(a.x, xs), unsafe.Add(a.gy, ins), unsafe.Add(a.sums, sums)
				if a.bias != unsafe.Pointer(&t.unused) {
					a.bias = unsafe.Add(a.bias, sums)
				}
			}
			c.loop(&c.a)
		}
		for i := range p.filters {
			c := &p.filters[i]
			if a := &c.a; block > 0 {
				a.in, a.weights = unsafe.Add(a.in, ins), unsafe.Add(a.weights, weights)
				if a.bias != nil {
					a.bias = unsafe.Add(a.bias, line)
				}
			}
			c.loop(&c.a)
		}
		sweep(p.outs, block*line, 0)
	}
}

func sweep(list []strips.Sweep, channel, local int) {
	for i := range list {
		s := &list[i]
		s.Channel, s.Local = uintptr(channel), uintptr(local)
		s.Loop(s)
	}
}

// forget drops the addresses of maps that the tape still has.
func (p *tape) forget() {
	for _, list := range [...][]strips.Sweep{p.ins, p.xs, p.outs} {
		clear(list[:cap(list)])
	}
	clear(p.sums[:cap(p.sums)])
	clear(p.filters[:cap(p.filters)])
}
