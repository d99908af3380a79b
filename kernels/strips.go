package kernels

// This file is how convolutions exchange maps with their neighbours in strips, which are in the
// cache: a normalisation then needs no pass of its own over the maps. Direct and depthwise
// convolutions do this for the normalisations and gates around them (nn/strips.go). A Source
// computes each strip as it is loaded, so activated maps are not stored. A Sink sums finished
// strips in the same order as a separate pass would.

// A strip is some channels of successive pixels. Pixels count over all examples.
type strip struct{ pixel, pixels, channel, channels int }

// A Source is maps that a convolution reads. They are stored, or a formula computes each strip
// from stored maps when it is loaded. Source{Maps: m} is m itself.
type Source struct {
	Maps              // the values, or the formula's operand, which has the same shape
	second  Maps      // the formula's second operand, or empty; an algorithm may prefetch both
	formula formula   // nil if the values are stored
	store   *storeJob // for a gradient's formula: computes and stores all values in one pass
}

// A formula computes the values of a Source. Several threads call it at a time.
type formula interface {
	fill(l *local, dst Maps, s strip)
}

// Stored reports whether x.Maps has the values. Otherwise an algorithm must load them.
func (x *Source) Stored() bool { return x.formula == nil }

// load writes a strip to the first channels of the first pixels of dst, and nothing else. dst
// overlaps no operand. l belongs to the calling thread. A strip may span rows and examples, and
// may be loaded any number of times. Strips with fewer than 16 channels can be slow, unless they
// have all channels and no maps have a gap between their pixels.
func (x *Source) load(l *local, dst Maps, s strip) {
	if !x.Stored() {
		x.formula.fill(l, dst, s)
		return
	}
	src := x.V[s.pixel*x.Pitch+s.channel:]
	if x.Pitch == s.channels && dst.Pitch == s.channels {
		copy(dst.V[:s.pixels*s.channels], src)
		return
	}
	for q := range s.pixels {
		copy(dst.V[q*dst.Pitch:][:s.channels], src[q*x.Pitch:])
	}
}

// loadRow fills dst with the pixels of a row from pixel left on, which may be negative. Pixels
// outside of the row are zeros.
func (x *Source) loadRow(l *local, dst []float32, row strip, left int) {
	n := row.channels
	pixels, from := len(dst)/n, max(left, 0)
	before := min(max(-left, 0), pixels)
	inside := max(0, min(pixels-before, row.pixels-from))
	clear(dst[:before*n])
	clear(dst[(before+inside)*n:])
	if inside > 0 {
		x.load(l, Maps{dst[before*n:], n}, strip{row.pixel + from, inside, row.channel, n})
	}
}

// A Sink is maps that a convolution writes, and perhaps a listener that works on finished strips
// while they are in the cache. Sink{Maps: m} has no listener.
//
// Reports are optional: the listener's owner later works on all that was not reported.
type Sink struct {
	Maps
	// samples are a few ascending pixels that the listener needs before the first report. An algorithm that
	// reports writes all their channels first, for example by computing their rows, and then calls
	// begin. It computes and reports them again with the others. Gradients have no samples.
	samples  []int
	read     Maps // other maps that the listener reads for each strip, or empty; worth prefetching
	listener listener
}

// A listener hears of the strips of a Sink. Several threads call finished at a time.
type listener interface {
	begin()
	finished(l *local, s strip)
}

// begin tells that the samples are written. Call it once, outside of the tasks, before any report.
func (y *Sink) begin() {
	if y.listener != nil {
		y.listener.begin()
	}
}

// finished reports that a strip has its final values, which the algorithm will neither read nor
// write again: the listener may change them. Strips come in any order and size, but no value
// twice. l belongs to the calling thread.
func (y *Sink) finished(l *local, s strip) {
	if y.listener != nil {
		y.listener.finished(l, s)
	}
}

// A stripAlgorithm is an algorithm that reads sources and writes sinks, with the same bits. Its
// caller has checked all lengths, and there is at least one example.
type stripAlgorithm interface {
	algorithm
	forwardStrips(p *Pool, n int, x Source, b []float32, relu bool, y Sink)
	// backwardStrips is backwardWeights, unless gw is nil, and backwardData, unless gx is empty. It
	// is one call so that both can use a strip of gy that is loaded once. gx overlaps neither source.
	backwardStrips(p *Pool, x, gy Source, cuts []int, gw, gb []float32, gx Sink, add bool)
}

// A fetchQueue lets each prefetch of a tile fetch two maps, one after the other.
type fetchQueue struct{ then [2]prefetch }

// fetch sets prefetch i of t to fetch strip s of first and then of second, spread over the
// given number of iterations. The strip and either of the maps may be empty.
func (a *fetchQueue) fetch(t *tile, i int, first, second Maps, s strip, rounds int) {
	t.fetch[i], a.then[i] = prefetch{}, prefetch{}
	if s.pixels <= 0 || first.V == nil {
		return
	}
	if second.V != nil {
		rounds = (rounds + 1) / 2
		a.then[i].maps(second.from(s.pixel).Window(s.channel), s.pixels, s.channels, rounds)
	}
	t.fetch[i].maps(first.from(s.pixel).Window(s.channel), s.pixels, s.channels, rounds)
}

// renew continues the prefetches of t that are finished. Call it between micro-kernels. a may be nil.
func (a *fetchQueue) renew(t *tile) {
	for i := range t.fetch {
		f := &t.fetch[i]
		if f.renew(); f.at >= f.end && a != nil && a.then[i].end != 0 {
			*f, a.then[i] = a.then[i], prefetch{}
		}
	}
}
