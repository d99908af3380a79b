package kernels

import (
	"slices"
	"sort"
	"sync/atomic"
	"unsafe"
)

// A span is successive pixels that have one table of coefficients, and sums of their own.
type span struct {
	low, high int
	table     []float32
	pieces    []float32  // two planes of sums for each piece
	progress  []progress // of each piece
}

// A progress is how far a piece has come.
type progress struct {
	front  atomic.Int64 // its first pixels that are finished; the whole rows among them are summed
	values atomic.Int64 // that were reported
}

// place sets the span's pixels and makes room for its sums.
func (u *span) place(f folding, low, high int) {
	n := f.pieces(high - low)
	u.low, u.high = low, high
	u.pieces, u.progress = grow(u.pieces, 2*f.plane*n), slices.Grow(u.progress[:0], n)[:n]
}

// A stripPass is a columnPass that other operations run strip by strip. It is the formula of a
// Source if it computes y, and the listener of a Sink if it sums.
type stripPass struct {
	columnPass
	spans []*span // in order, without gaps; their tables replace the pass's
}

// from returns the spans from the one that has a pixel on.
func (p *stripPass) from(pixel int) []*span {
	return p.spans[sort.Search(len(p.spans), func(i int) bool { return pixel < p.spans[i].high }):]
}

// source returns the pass's y.
func (p *stripPass) source() Source {
	if p.form == formInput {
		return Source{Maps: p.maps[columnG], second: p.maps[columnX], formula: p}
	}
	return Source{Maps: p.maps[columnX], formula: p}
}

func (p *stripPass) fill(l *local, dst Maps, s strip) {
	g := p.maps[columnG]
	dense := s.channels == p.c && dst.Pitch == p.c && p.maps[columnX].Pitch == p.c && (g.V == nil || g.Pitch == p.c)
	for spans, end := p.from(s.pixel), s.pixel+s.pixels; s.pixel < end; spans = spans[1:] {
		u := spans[0]
		n := min(end, u.high) - s.pixel
		if dense {
			rest := n % p.pixels
			p.write(&l.columns, u.table, dst, 0, strip{s.pixel, n / p.pixels, 0, p.width()}, p.pixels)
			p.write(&l.columns, u.table, dst, n-rest, strip{s.pixel + n - rest, 1, 0, rest * p.c}, 0)
		} else {
			p.write(&l.columns, u.table, dst, 0, strip{s.pixel, n, s.channel, s.channels}, 1)
		}
		if s.pixel += n; s.pixel < end {
			dst = dst.from(n)
		}
	}
	l.columns = columns{}
}

// write computes the rows of s, which are step pixels apart, from a pixel of dst on. A row's last
// vector overlaps the one before it, if the row has no whole number of them.
func (p *stripPass) write(a *columns, table []float32, dst Maps, pixel int, s strip, step int) {
	if s.pixels*s.channels == 0 {
		return
	}
	with, n := active, s.channels&^(vectorGroup-1)
	if n == 0 {
		with, n = generic, s.channels
	}
	a.plane, a.rows, a.slope = uintptr(4*p.plane), uintptr(s.pixels), p.activation.Slope
	for from := 0; ; from, n = s.channels-vectorGroup, vectorGroup {
		a.table, a.n = unsafe.Pointer(&table[s.channel+from]), uintptr(n)
		for _, i := range [...]int{columnX, columnG} {
			if m := &p.maps[i]; m.V != nil {
				a.set(i, m.at(s.pixel, s.channel+from), step*m.Pitch)
			}
		}
		a.set(columnY, dst.at(pixel, from), step*dst.Pitch)
		if with.column[p.form][p.activation.Kind](a); from+n == s.channels {
			return
		}
	}
}

// restart forgets all sums.
func (p *stripPass) restart() {
	for _, u := range p.spans {
		clear(u.progress)
	}
}

func (*stripPass) begin() {}

// finished sums a strip immediately if it continues its piece. Otherwise the thread that completes
// the piece sums it. Either way a piece is summed in the order of its pixels.
func (p *stripPass) finished(l *local, s strip) {
	for spans, end := p.from(s.pixel), s.pixel+s.pixels; s.pixel < end; {
		u := spans[0]
		i := (s.pixel - u.low) / p.piece
		first := u.low + i*p.piece
		size := min(p.piece, u.high-first)
		low, high := s.pixel-first, min(end-first, size)
		if s.channels == p.c && u.progress[i].front.Load() == int64(low) {
			p.advance(l, u, i, high)
		}
		if u.progress[i].values.Add(int64((high-low)*s.channels)) == int64(size*p.c) {
			p.advance(l, u, i, size)
		}
		if s.pixel = first + high; s.pixel == u.high {
			spans = spans[1:]
		}
	}
}

// advance continues the sums of piece i of u. Its first n pixels are finished, or all if it has fewer.
func (p *stripPass) advance(l *local, u *span, i, n int) {
	first, front := u.low+i*p.piece, &u.progress[i].front
	size, low := min(p.piece, u.high-first), int(front.Load())
	if n = min(n, size); low == n {
		return
	}
	sums, high := plane(u.pieces, i, 2*p.plane), n
	if low == 0 {
		clear(sums)
	}
	if n < size {
		high -= n % p.pixels
	}
	pass := p.columnPass
	pass.table = u.table
	pass.add(&l.columns, first+low-low%p.pixels, first+high, sums)
	front.Store(int64(n))
}
