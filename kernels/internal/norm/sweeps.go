package norm

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file makes a stripPass a strips.Sweeper.

// sweepLoops has some of columnLoops for 16 columns, and only for AVX2. The result of a formula is local.
// So is the operand that a listener sums, and its loop stores that to the first maps.
var sweepLoops isa.Table[[columnForms][Kinds]func(s *strips.Sweep)]

func (p *stripPass) CanSweep() bool {
	for _, m := range p.sweptMaps() {
		if m.Pitch != p.c || uintptr(m.At(0, 0))%floats.Alignment != 0 {
			return false
		}
	}
	return p.c%tensor.VectorGroup == 0 && sweepLoops.Active()[p.form][p.activation.Kind] != nil
}

// sweptMaps returns the maps of a sweep. A form that has only one has it twice.
func (p *stripPass) sweptMaps() [2]*tensor.Maps {
	if p.maps[columnG].V != nil {
		return [2]*tensor.Maps{&p.maps[columnG], &p.maps[columnX]}
	}
	return [2]*tensor.Maps{&p.maps[columnX], &p.maps[columnX]}
}

func (p *stripPass) Sweeps(th *threads.Thread, list []strips.Sweep, local []float32, pixel, pixels int) []strips.Sweep {
	// add appends a sweep of every step-th pixel of [low, high).
	add := func(u *span, low, high, step int) *strips.Sweep {
		m := p.sweptMaps()
		list = append(list, strips.Sweep{
			Loop: sweepLoops.Active()[p.form][p.activation.Kind], Maps: [2]unsafe.Pointer{m[0].At(low, 0), m[1].At(low, 0)},
			Memory: unsafe.Pointer(&local[(low-pixel)*tensor.VectorGroup]), MapStep: uintptr(4 * step * p.c), LocalStep: uintptr(4 * step * tensor.VectorGroup),
			Pixels: uintptr((high - low + step - 1) / step), Table: unsafe.Pointer(&u.table[0]), Plane: uintptr(4 * p.plane),
			Fetch: strips.LineFetchOf(th),
		})
		return &list[len(list)-1]
	}
	if !p.sums() {
		for spans, low := p.from(pixel), pixel; low < pixel+pixels; spans, low = spans[1:], spans[0].high {
			add(spans[0], low, min(pixel+pixels, spans[0].high), 1)
		}
		return list
	}
	for q := range p.parts(pixel, pixels) {
		at, low, high := &q.span.progress[q.piece], q.first+q.low, q.first+q.high
		if at.front.Load() != int64(q.low) || q.low%p.pixels != 0 || q.high%p.pixels != 0 && q.high < q.size {
			s := add(q.span, low, high, 1) // it cannot continue the sums, so it only stores
			s.Loop, s.Sums = sweepLoops.Active()[formMoments][Identity], unusedSums(th, p.plane)
			continue
		}
		sums := tensor.Plane(q.span.pieces, q.piece, 2*p.plane)
		at.swept = q.high
		if q.low == 0 {
			clear(sums)
		}
		for i := range min(p.pixels, high-low) {
			s := add(q.span, low+i, high, p.pixels)
			s.Sums = unsafe.Pointer(&sums[i*p.c])
		}
	}
	return list
}

func (m *momentsListener) CanSweep() bool { return m.summing.CanSweep() }

func (m *momentsListener) Sweeps(th *threads.Thread, list []strips.Sweep, local []float32, pixel, pixels int) []strips.Sweep {
	return m.summing.Sweeps(th, list, local, pixel, pixels)
}

var unusedPlanes = threads.NewLocal[[]float32]()

// unusedSums returns two planes of a thread that nothing reads.
func unusedSums(th *threads.Thread, plane int) unsafe.Pointer {
	planes := unusedPlanes.Of(th)
	*planes = floats.GrownAligned(*planes, 2*plane)
	return unsafe.Pointer(&(*planes)[0])
}
