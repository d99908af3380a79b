package kernels

import "unsafe"

// MeasureChannels does the summing pass of several batch normalisations for channels
// [first, end) of x. Each of the plans will normalise some first channels of x, at least end of
// them, as the layers of a dense block do. Call it for successive channels from 0 on, with the
// same cuts. Once a plan has all its channels, its next Forward does not measure.
//
// The channels are read from memory once. Their sums are computed once for each order: a plan's
// folding, and so its rounding, depends on its number of channels. Plans of 64 to 256 channels in
// multiples of 16 have one order, and so have those from 1,024 on.
func MeasureChannels(p *Pool, plans []*Normalisation, cuts []int, x Maps, first, end int) {
	const op = "MeasureChannels"
	if len(plans) == 0 {
		return
	}
	pixels, longest := lastCut(op, cuts)*plans[0].s.Pixels, 0
	x.check(op, "x", pixels, end)
	for _, n := range plans {
		if first == 0 {
			n.divide(cuts)
		}
		n.measured, longest = end == n.c, max(longest, n.piece)
	}
	units, largest := plans[0].units, 0
	for i := range units {
		largest = max(largest, units[i].high-units[i].low)
	}
	j := &p.ops.moments
	*j = momentsJob{pool: p, plans: plans, x: x, first: first, end: end, strips: newPartition(end-first, stripChannels).parts}
	j.spans = newPartition(largest, 4*longest).parts
	j.spans *= p.parts(len(units)*j.strips*j.spans, 4)
	j.floats = stripChannels * min(largest, largest/j.spans+1+longest)
	p.reserve(j.floats)
	p.run(len(units)*j.spans*j.strips, j)
	*j = momentsJob{}
}

// stripChannels is how many channels a task of a momentsJob has at most.
const stripChannels = 32

// stripSums is the argument of a loop that sums as formMoments does, over at least one row of a
// strip. internal/gen depends on the layout.
type stripSums struct {
	mean, sums, products [stripChannels]float32
	x                    unsafe.Pointer
	rows, step           uintptr // step is in bytes
}

func (s *stripSums) compute() {
	for c, mean := range s.mean {
		var sum, products float32
		for i := range s.rows {
			d := *element(s.x, i*s.step, c) - mean
			sum, products = sum+d, fma(d, d, products)
		}
		s.sums[c], s.products[c] = sum, products
	}
}

// A momentsJob sums a strip of channels per task, for the pieces that begin in a span of a unit.
type momentsJob struct {
	pool          *Pool
	plans         []*Normalisation
	x             Maps
	first, end    int
	strips, spans int
	floats        int // of a task
}

// A momentsStrip is the work of a task. It has a copy of its pixels, because those of wide maps
// would use few sets of the cache.
type momentsStrip struct {
	*stripSums
	channel, channels int
	low, high         int // of the span, counted from the unit's first pixel
	copied            []float32
}

func (j *momentsJob) do(thread, task int) {
	strip, span, unit := task%j.strips, task/j.strips%j.spans, task/j.strips/j.spans
	u, l := &j.plans[0].units[unit], &j.pool.locals[thread]
	spans := partition{u.high - u.low, j.spans}
	s := momentsStrip{stripSums: &l.strip, channel: j.first + strip*stripChannels, low: spans.from(span), high: spans.from(span + 1)}
	s.channels = min(stripChannels, j.end-s.channel)
	reach := s.low
	for _, n := range j.plans {
		reach = max(reach, min(n.pieces(s.high)*n.piece, spans.n))
	}
	x := j.x.Window(s.channel)
	u.guess(x, s.mean[:s.channels])
	s.copied = j.pool.space(thread, j.floats)
	active.gatherPanel(l, s.copied, x.from(u.low+s.low), reach-s.low, s.channels, stripChannels)
	var twin *normUnit
	for _, n := range j.plans {
		if twin != nil && (twin.n.pixels != n.pixels || twin.n.piece != n.piece) {
			twin = nil
		}
		s.measure(&n.units[unit], twin)
		twin = &n.units[unit]
	}
	l.strip = stripSums{}
}

// measure writes the strip's sums to the pieces of u. It copies those of twin, unless that is nil.
func (s *momentsStrip) measure(u, twin *normUnit) {
	n := u.n
	for i := n.pieces(s.low); i < n.pieces(s.high); i++ {
		for pixel := range n.pixels {
			of := func(u *normUnit, plane int) []float32 {
				return u.pieces[(2*i+plane)*u.n.plane+pixel*u.n.c+s.channel:][:s.channels]
			}
			sums, products := s.sums[:], s.products[:]
			if twin != nil {
				sums, products = of(twin, 0), of(twin, 1)
			} else {
				s.sum(i*n.piece+pixel, min((i+1)*n.piece, u.high-u.low), n.pixels)
			}
			copy(of(u, 0), sums)
			copy(of(u, 1), products)
		}
	}
}

// sum sums every step-th pixel of [low, high).
func (s *momentsStrip) sum(low, high, step int) {
	if low >= high {
		clear(s.sums[:])
		clear(s.products[:])
		return
	}
	s.x = unsafe.Pointer(&s.copied[(low-s.low)*stripChannels])
	s.rows, s.step = uintptr((high-low+step-1)/step), uintptr(4*step*stripChannels)
	active.moments(s.stripSums)
}
