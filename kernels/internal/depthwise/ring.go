package depthwise

import (
	"iter"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A RowRing holds the last rows of some channels of a map, with the zeros around the map. A row
// is loaded once, however many strips read it. The ring begins with a row of zeros, and neighbouring
// rows share the zeros between them.
type RowRing struct {
	height, width int // of the map
	left, span    int // the first column that is read, which may be negative, and how many
	rows, pitch   int

	v              []float32
	before, inside int // how many of the columns read lie left of the map, and how many in it
	gap            int // pixels of zeros between rows
	example, end   int // the rows before end are loaded
}

func NewRowRing(height, width, left, span, rows, pitch int) RowRing {
	r := RowRing{height: height, width: width, left: left, span: span, rows: min(rows, height), pitch: pitch}
	r.before = min(max(-left, 0), span)
	r.inside = max(min(span-r.before, width-max(left, 0)), 0)
	r.gap = max(r.before, span-r.before-r.inside)
	return r
}

// slot returns the first pixel of the map's own in slot i.
func (r *RowRing) slot(i int) int { return r.span + r.gap + i*(r.inside+r.gap) }

// Floats is the memory of the ring. A vector may reach beyond the channels of the last pixel.
func (r *RowRing) Floats() int { return tensor.Round16(r.slot(r.rows)*r.pitch) + tensor.VectorGroup }

// Begin makes an empty ring in the first floats of scratch, and returns the others.
func (r *RowRing) Begin(scratch []float32) []float32 {
	r.v, r.example = scratch[:r.Floats()], -1
	clear(r.v[:r.slot(0)*r.pitch])
	for i := range r.rows {
		clear(r.v[(r.slot(i)+r.inside)*r.pitch:][:r.gap*r.pitch])
	}
	return scratch[len(r.v):]
}

// beginAll makes n rings, one behind the other, of which r is the first.
func (r *RowRing) beginAll(scratch []float32, n int) []float32 {
	for i := n - 1; i >= 0; i-- {
		r.Begin(scratch[i*r.Floats():])
	}
	return scratch[n*r.Floats():]
}

// Row returns the pixels of row h, without the zeros around them.
func (r *RowRing) Row(h int) tensor.Maps {
	return tensor.Maps{V: r.v, Pitch: r.pitch}.From(r.slot(h % r.rows))
}

// load brings the rows of b into the ring.
func (r *RowRing) load(t *taskState, from *strips.Input, b band) {
	for row, pixel := range r.missing(b) {
		from.Load(t.th, row, strips.Strip{Pixel: pixel, Pixels: r.inside, Channel: t.channel, Channels: t.channels})
		t.ahead.step()
	}
}

// missing yields the rows of b that the ring lacks, each with its first pixel in the maps. The caller
// must load them. Within an example, neither end of the rows may go back.
func (r *RowRing) missing(b band) iter.Seq2[tensor.Maps, int] {
	return func(yield func(tensor.Maps, int) bool) {
		if b.example != r.example {
			r.example, r.end = b.example, 0
		}
		for r.end = max(r.end, b.low); r.end < min(b.high, r.height) && r.inside > 0; r.end++ {
			if !yield(r.Row(r.end), (b.example*r.height+r.end)*r.width+max(r.left, 0)) {
				return
			}
		}
	}
}

// lines fills a table with the offsets of the rows from top on. Each row has some lines, for
// successive columns from left on.
func (r *RowRing) lines(table []uintptr, top, left, lines int) {
	slot := max(top, 0) % r.rows
	for h := top; len(table) > 0; h++ {
		pixel := left - r.left
		if h >= 0 && h < r.height {
			pixel += r.slot(slot) - r.before
			if slot++; slot == r.rows {
				slot = 0
			}
		}
		for j := range lines {
			table[j] = uintptr(4 * (pixel + j) * r.pitch)
		}
		table = table[lines:]
	}
}

// TakeOffsets returns a table of n offsets at the start of scratch, and the rest of scratch.
func TakeOffsets(scratch []float32, n int) ([]uintptr, []float32) {
	return unsafe.Slice((*uintptr)(unsafe.Pointer(&scratch[0])), n), scratch[OffsetFloats(n):]
}

func OffsetFloats(n int) int { return tensor.Round16(2 * n) }

// A band is the rows [low, high) of an example. They may reach beyond the map.
type band struct{ example, low, high int }

// after returns the rows of b that an earlier band does not have.
func (b band) after(earlier band) band {
	if b.example == earlier.example {
		b.low = max(b.low, earlier.high)
	}
	return b
}

// pixels returns the first pixel of b within maps of a size, and how many it has there.
func (b band) pixels(height, width int) (first, n int) {
	low := min(max(b.low, 0), height)
	return (b.example*height + low) * width, max(min(b.high, height)-low, 0) * width
}

// A lookahead prefetches the maps of the next strip in small bursts between the loops of this one,
// so that memory and arithmetic work at the same time. A core with few line buffers waits for most of
// a burst, so contiguous maps go to the thread's strips.LineFetch instead, if the loops advance it.
type lookahead struct {
	loop  func(a *pixelFetch)
	maps  [6]fetchedMaps
	n     int // entries of maps in use
	steps int // since begin
	// bursts is how many steps the last strip had. The next will have about as many.
	bursts int
	lines  *strips.LineFetch
}

// fetchedMaps are the pixels of one operand that are left to fetch, and those of a burst.
type fetchedMaps struct {
	pixelFetch
	left, burst uintptr
}

// begin ends the last strip, and forgets its maps.
func (a *lookahead) begin() {
	a.bursts, a.steps, a.n = max(a.steps, 4), 0, 0
	a.lines.Clear()
}

// fetchedGap is the most floats between the pixels of a window that still counts as contiguous.
const fetchedGap = 40

// add adds some channels of a band of m, which may be empty.
func (a *lookahead) add(m tensor.Maps, b band, height, width, channel, channels int) {
	first, n := b.pixels(height, width)
	if m.V == nil || n == 0 {
		return
	}
	f := pixelFetch{at: uintptr(m.At(first, channel)), pitch: uintptr(4 * m.Pitch)}
	if m.Pitch-channels <= fetchedGap && wholeRow() > 0 {
		a.lines.Push(m.At(first, channel), n*m.Pitch)
		return
	}
	f.lines = uintptr(tensor.Round16(channels) / 16)
	if m.Pitch == channels {
		const run = 4 // lines
		f.pitch, f.lines, n = run*floats.Alignment, run, (n*channels+16*run-1)/(16*run)
	}
	a.maps[a.n] = fetchedMaps{f, uintptr(n), uintptr((n + a.bursts - 1) / a.bursts)}
	a.n++
}

// step prefetches one burst of each of the maps.
func (a *lookahead) step() {
	a.steps++
	for i := range a.n {
		m := &a.maps[i]
		if m.pixels = min(m.left, m.burst); m.pixels > 0 {
			a.loop(&m.pixelFetch)
			m.at += m.pixels * m.pitch
			m.left -= m.pixels
		}
	}
}

// OddPitch returns a pitch for some 16s of channels at which pixels use all sets of a cache.
func OddPitch(channels int) int { return channels | 16 }
