package norm

import (
	"iter"
	"slices"
	"sort"
	"sync/atomic"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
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
	swept  int          // the end of the last strip whose sweeps sum it
}

// place sets the span's pixels and makes room for its sums.
func (u *span) place(f folding, low, high int) {
	n := f.pieces(high - low)
	u.low, u.high = low, high
	u.pieces, u.progress = floats.GrownAligned(u.pieces, 2*f.plane*n), slices.Grow(u.progress[:0], n)[:n]
}

// A stripPass is a columnPass that other operations run strip by strip. It is the formula of a
// strips.Input if it computes y, and the listener of a Sink if it sums.
type stripPass struct {
	columnPass
	spans []*span // in order, without gaps; their tables replace the pass's
}

// from returns the spans from the one that has a pixel on.
func (p *stripPass) from(pixel int) []*span {
	return p.spans[sort.Search(len(p.spans), func(i int) bool { return pixel < p.spans[i].high }):]
}

// input returns the pass's y.
func (p *stripPass) input() strips.Input {
	if p.form == formInput {
		return strips.Input{Maps: p.maps[columnG], Second: p.maps[columnX], Formula: p}
	}
	return strips.Input{Maps: p.maps[columnX], Formula: p}
}

func (p *stripPass) Fill(th *threads.Thread, dst tensor.Maps, s strips.Strip) {
	a, g := columnsOf(th), p.maps[columnG]
	dense := s.Channels == p.c && dst.Pitch == p.c && p.maps[columnX].Pitch == p.c && (g.V == nil || g.Pitch == p.c)
	for spans, end := p.from(s.Pixel), s.Pixel+s.Pixels; s.Pixel < end; spans = spans[1:] {
		u := spans[0]
		n := min(end, u.high) - s.Pixel
		if dense {
			rest := n % p.pixels
			p.write(a, u.table, dst, 0, strips.Strip{Pixel: s.Pixel, Pixels: n / p.pixels, Channel: 0, Channels: p.width()}, p.pixels)
			p.write(a, u.table, dst, n-rest, strips.Strip{Pixel: s.Pixel + n - rest, Pixels: 1, Channel: 0, Channels: rest * p.c}, 0)
		} else {
			p.write(a, u.table, dst, 0, strips.Strip{Pixel: s.Pixel, Pixels: n, Channel: s.Channel, Channels: s.Channels}, 1)
		}
		if s.Pixel += n; s.Pixel < end {
			dst = dst.From(n)
		}
	}
	*a = columns{}
}

// write computes the rows of s, which are step pixels apart, from a pixel of dst on.
func (p *stripPass) write(a *columns, table []float32, dst tensor.Maps, pixel int, s strips.Strip, step int) {
	if s.Pixels*s.Channels == 0 {
		return
	}
	a.plane, a.rows, a.slope = uintptr(4*p.plane), uintptr(s.Pixels), p.activation.Slope
	a.table, a.n = unsafe.Pointer(&table[s.Channel]), uintptr(s.Channels)
	for _, i := range [...]int{columnX, columnG} {
		if m := &p.maps[i]; m.V != nil {
			a.set(i, m.At(s.Pixel, s.Channel), step*m.Pitch)
		}
	}
	a.set(columnY, dst.At(pixel, 0), step*dst.Pitch)
	a.run(p.form, p.activation.Kind)
}

// restart forgets all sums.
func (p *stripPass) restart() {
	for _, u := range p.spans {
		clear(u.progress)
	}
}

func (*stripPass) Begin() {}

// Finished sums a strip immediately if it continues its piece. Otherwise the thread that completes
// the piece sums it. Either way a piece is summed in the order of its pixels.
func (p *stripPass) Finished(th *threads.Thread, s strips.Strip) {
	for q := range p.parts(s.Pixel, s.Pixels) {
		at := &q.span.progress[q.piece]
		switch continues := s.Channels == p.c && at.front.Load() == int64(q.low); {
		case continues && at.swept == q.high:
			at.front.Store(int64(q.high))
		case continues:
			p.advance(th, q.span, q.piece, q.high)
		}
		// On amd64, an atomic operation also completes the sweeps' stores past the cache.
		if at.values.Add(int64((q.high-q.low)*s.Channels)) == int64(q.size*p.c) {
			p.advance(th, q.span, q.piece, q.size)
		}
	}
}

// A part is the pixels of a strip that lie in one piece.
type part struct {
	span               *span
	piece, first, size int // its index in the span, its first pixel and its length
	low, high          int // counted from first
}

// parts cuts some pixels where pieces end.
func (p *stripPass) parts(pixel, pixels int) iter.Seq[part] {
	return func(yield func(part) bool) {
		for spans, end := p.from(pixel), pixel+pixels; pixel < end; {
			q := part{span: spans[0], piece: (pixel - spans[0].low) / p.piece}
			q.first = q.span.low + q.piece*p.piece
			q.size = min(p.piece, q.span.high-q.first)
			q.low, q.high = pixel-q.first, min(end-q.first, q.size)
			if !yield(q) {
				return
			}
			if pixel = q.first + q.high; pixel == q.span.high {
				spans = spans[1:]
			}
		}
	}
}

// advance continues the sums of piece i of u. Its first n pixels are finished, or all if it has fewer.
func (p *stripPass) advance(th *threads.Thread, u *span, i, n int) {
	first, front := u.low+i*p.piece, &u.progress[i].front
	size, low := min(p.piece, u.high-first), int(front.Load())
	if n = min(n, size); low == n {
		return
	}
	sums, high := tensor.Plane(u.pieces, i, 2*p.plane), n
	if low == 0 {
		clear(sums)
	}
	if n < size {
		high -= n % p.pixels
	}
	pass := p.columnPass
	pass.table = u.table
	pass.add(th, first+low-low%p.pixels, first+high, sums)
	front.Store(int64(n))
}

// The rest of this file lets the convolutions around a Normalisation run its passes.

// sampledPixels is from how many pixels of a unit on it pays to compute the samples twice.
const sampledPixels = 2048

func (n *Normalisation) Input(cuts []int, x tensor.Maps) strips.Sink {
	pixels := tensor.LastCut("Normalisation.Input", cuts) * n.s.Pixels
	x.Check("Normalisation.Input", "x", pixels, n.c)
	n.divide(cuts)
	if n.listens = pixels >= sampledPixels*len(n.units); !n.listens {
		return strips.Sink{Maps: x}
	}
	n.beginSums(n.moments(x))
	n.samples = n.samples[:0]
	for i := range n.units {
		samples := n.units[i].samples()
		n.samples = append(n.samples, samples[:]...)
	}
	return strips.Sink{Maps: x, Samples: n.samples, Listener: (*momentsListener)(n)}
}

// A momentsListener guesses the means before it sums.
type momentsListener Normalisation

func (m *momentsListener) Begin() {
	for i := range m.units {
		m.units[i].guessMeans()
	}
}

func (m *momentsListener) Finished(th *threads.Thread, s strips.Strip) { m.summing.Finished(th, s) }

func (n *Normalisation) Output(p *threads.Pool, cuts []int, scale, shift []float32, c Activation, x tensor.Maps) strips.Input {
	n.normalise(p, "Normalisation.Output", cuts, scale, shift, n.forward(c, x, tensor.Maps{}, tensor.Maps{}))
	n.output = stripPass{n.forward(c, x, tensor.Maps{}, tensor.Maps{}), n.spans}
	return n.output.input()
}

func (n *Normalisation) OutputGradient(c Activation, x, gy tensor.Maps) strips.Sink {
	slope, _ := n.backward(c, x, tensor.Maps{}, gy, tensor.Maps{}, false)
	slope.check("Normalisation.OutputGradient", n.units[len(n.units)-1].high)
	n.beginSums(slope)
	n.listens = true
	return strips.Sink{Maps: gy, Read: x, Listener: &n.summing}
}

func (n *Normalisation) InputGradient(p *threads.Pool, c Activation, x, z, gy, gx tensor.Maps) strips.Input {
	_, input := n.backward(c, x, z, gy, gx, false)
	input.check("Normalisation.InputGradient", tensor.LastCut("Normalisation.InputGradient", n.cuts)*n.s.Pixels)
	n.Backward(p, c, x, z, gy, tensor.Maps{}, false)
	n.stored = storeJob{stripPass: stripPass{input, n.spans}}
	gradient := n.stored.input()
	gradient.Store = &n.stored
	return gradient
}

// A storeJob runs a pass that computes y, one piece per task.
type storeJob struct{ stripPass }

// Store returns y.
func (j *storeJob) Store(p *threads.Pool) tensor.Maps {
	p.Run(j.pieces(j.spans[len(j.spans)-1].high), j)
	return j.maps[columnY]
}

func (j *storeJob) Do(th *threads.Thread, task int) {
	pass, low, high := j.columnPass, task*j.piece, (task+1)*j.piece
	for _, u := range j.from(low) {
		if u.low >= high {
			return
		}
		pass.table = u.table
		pass.run(th, max(low, u.low), min(high, u.high), nil)
	}
}
