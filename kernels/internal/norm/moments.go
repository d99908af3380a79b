package norm

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// MeasureChannels does the summing pass of several batch normalisations for channels [first, end) of x.
//
// The channels are read from memory once. Their sums are computed once for each order: a plan's
// folding, and so its rounding, depends on its number of channels. Plans of 64 to 256 channels in
// multiples of 16 have one order, and so have those from 1,024 on.
func MeasureChannels[P any](p *threads.Pool, of []P, plan func(P) *Normalisation, cuts []int, x tensor.Maps, first, end int) {
	const op = "MeasureChannels"
	if len(of) == 0 {
		return
	}
	j := momentsJobs.Of(p.Caller())
	plans := j.plans[:0]
	for _, n := range of {
		plans = append(plans, plan(n))
	}
	pixels, longest := tensor.LastCut(op, cuts)*plans[0].s.Pixels, 0
	x.Check(op, "x", pixels, end)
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
	*j = momentsJob{plans: plans, x: x, first: first, end: end, strips: split.Even(end-first, stripChannels).Parts}
	j.spans = split.Even(largest, 4*longest).Parts
	j.spans *= p.Parts(len(units)*j.strips*j.spans, 4)
	j.floats = stripChannels * min(largest, largest/j.spans+1+longest)
	p.Reserve(j.floats)
	p.Run(len(units)*j.spans*j.strips, j)
	clear(plans)
	*j = momentsJob{plans: plans}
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

var (
	momentLoops = isa.Table[func(*stripSums)]{isa.Generic: (*stripSums).compute}
	momentArgs  = threads.NewLocal[stripSums]()
	momentsJobs = threads.NewLocal[momentsJob]()
)

func (s *stripSums) compute() {
	for c, mean := range s.mean {
		var sum, products float32
		for i := range s.rows {
			d := *isa.At(s.x, i*s.step, c) - mean
			sum, products = sum+d, isa.FMA(d, d, products)
		}
		s.sums[c], s.products[c] = sum, products
	}
}

// A momentsJob sums a strip of channels per task, for the pieces that begin in a span of a unit.
type momentsJob struct {
	plans         []*Normalisation
	x             tensor.Maps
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

func (j *momentsJob) Do(th *threads.Thread, task int) {
	strip, span, unit := task%j.strips, task/j.strips%j.spans, task/j.strips/j.spans
	u := &j.plans[0].units[unit]
	spans := split.Partition{N: u.high - u.low, Parts: j.spans}
	s := momentsStrip{stripSums: momentArgs.Of(th), channel: j.first + strip*stripChannels, low: spans.From(span), high: spans.From(span + 1)}
	s.channels = min(stripChannels, j.end-s.channel)
	reach := s.low
	for _, n := range j.plans {
		reach = max(reach, min(n.pieces(s.high)*n.piece, spans.N))
	}
	x := j.x.Window(s.channel)
	u.guess(x, s.mean[:s.channels])
	s.copied = th.Space(j.floats)
	gemm.Active().GatherPanel(th, s.copied, x.From(u.low+s.low), reach-s.low, s.channels, stripChannels)
	var twin *normUnit
	for _, n := range j.plans {
		if twin != nil && (twin.n.pixels != n.pixels || twin.n.piece != n.piece) {
			twin = nil
		}
		s.measure(&n.units[unit], twin)
		twin = &n.units[unit]
	}
	*s.stripSums = stripSums{}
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
	(*momentLoops.Active())(s.stripSums)
}
