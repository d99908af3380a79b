// Package norm computes normalisations and gates, with the residual sum and the activation that
// follow them in the same pass. Most of them share the inner loops of columns.go. The types of the
// same names in package kernels document the exported methods.
package norm

import (
	"fmt"
	"math"
	"slices"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Shape is the shape of a normalisation, as kernels.Norm describes it.
type Shape struct {
	C, Pixels, Groups int
	Epsilon           float32
}

// A Normalisation is the plan of a batch or group normalisation. Each direction passes twice over a
// unit, which is a micro-batch or an example: once for the sums and once for the result.
type Normalisation struct {
	s Shape
	folding
	cuts  []int
	units []normUnit
	spans []*span // one for each unit
	// measured says that MeasureChannels has summed the units' pieces for the next Forward.
	measured bool

	// The state of the current call.
	scale, shift []float32
	summing      stripPass
	final        columnPass
	shared       *normUnit       // the unit that all threads work on
	added        split.Partition // divides its channels among the tasks that add its pieces
	given        []float32       // the coefficients of given statistics, or nil

	// The state of the sinks and inputs.
	listens bool // a sink has begun the summing pass of the next call
	samples []int
	output  stripPass
	stored  storeJob

	totals split.ExampleSums
}

func NewNormalisation(s Shape) *Normalisation {
	if s.C < 1 || s.Pixels < 1 || s.Groups < 0 || s.C%max(s.Groups, 1) != 0 {
		panic(fmt.Sprintf("kernels: normalisation %+v", s))
	}
	return &Normalisation{s: s, folding: newFolding(s.C)}
}

func (n *Normalisation) Bytes(cuts []int) int {
	examples, units := cuts[len(cuts)-1], len(cuts)-1
	if n.s.Groups > 0 {
		units = examples
	}
	sums := 2 * n.c * (8 + 4*split.StackDepth(cuts)) // total and stack
	return 4*n.plane*(units*(columnPlanes+2)+2*n.pieces(examples*n.s.Pixels)) + 8*units*unitVectors*n.c + sums
}

func (n *Normalisation) Forward(p *threads.Pool, cuts []int, scale, shift []float32, c Activation, x, z, y tensor.Maps) {
	const op = "Normalisation.Forward"
	y.Check(op, "y", tensor.LastCut(op, cuts)*n.s.Pixels, n.c)
	n.normalise(p, op, cuts, scale, shift, n.forward(c, x, z, y))
}

// normalise measures, and then runs the final pass if that has a y.
func (n *Normalisation) normalise(p *threads.Pool, op string, cuts []int, scale, shift []float32, final columnPass) {
	tensor.LastCut(op, cuts)
	tensor.Length(op, "shift", len(shift), n.c)
	if scale != nil {
		tensor.Length(op, "scale", len(scale), n.c)
	}
	n.divide(cuts)
	n.resume(n.moments(final.maps[columnX]))
	n.final, n.scale, n.shift = final, scale, shift
	n.run(p, op)
	n.measured = false
}

// beginSums begins a summing pass.
func (n *Normalisation) beginSums(pass columnPass) {
	n.summing = stripPass{pass, n.spans}
	n.summing.restart()
}

// resume is beginSums, unless a sink has begun the pass.
func (n *Normalisation) resume(pass columnPass) {
	if !n.listens || n.summing.form != pass.form {
		n.beginSums(pass)
	}
	n.listens = false
}

func (n *Normalisation) Backward(p *threads.Pool, c Activation, x, z, gy, gx tensor.Maps, add bool) {
	const op = "Normalisation.Backward"
	gy.Check(op, "gy", tensor.LastCut(op, n.cuts)*n.s.Pixels, n.c)
	slope, input := n.backward(c, x, z, gy, gx, add)
	n.resume(slope)
	n.final = input
	n.run(p, op)
}

func (n *Normalisation) BackwardGiven(p *threads.Pool, cuts []int, forward *Channelwise, variance []float32, c Activation, x, z, gy, gx tensor.Maps, add bool) {
	const op = "Normalisation.BackwardGiven"
	gy.Check(op, "gy", tensor.LastCut(op, cuts)*n.s.Pixels, n.c)
	tensor.Length(op, "variance", len(variance), n.c)
	n.divide(cuts)
	inverse := n.units[0].inverse
	for c, v := range variance {
		inverse[c] = 1 / math.Sqrt(float64(v)+float64(n.s.Epsilon))
	}
	for i := range n.units {
		copy(n.units[i].inverse, inverse)
	}
	n.summing.columnPass, n.final = n.backward(c, x, z, gy, gx, add)
	n.given = forward.table
	n.run(p, op)
	n.given = nil
}

func (n *Normalisation) Gradients(gscale, gshift []float32) {
	n.sum(gscale, gshift, func(u *normUnit, gscale, gshift []float64) {
		for c := range gscale {
			gscale[c] += float64(u.products[c] * u.inverse[c])
			gshift[c] += u.sums[c]
		}
	})
}

func (n *Normalisation) Statistics(assumed, mean, variance []float32) {
	n.sum(mean, variance, func(u *normUnit, mean, variance []float64) {
		values := float64(u.high - u.low)
		examples := values / float64(n.s.Pixels)
		unbiased := examples * values / max(values-1, 1)
		for c, m := range n.of(u.table, planeMean) {
			mean[c], variance[c] = examples*float64(m), unbiased*u.variance[c]
			if values == 1 {
				variance[c] = float64(assumed[c])
			}
		}
	})
}

// sum adds two vectors of each unit: in order within a micro-batch, then in the tree.
func (n *Normalisation) sum(first, second []float32, add func(u *normUnit, first, second []float64)) {
	next := 0
	sums := n.totals.Sum(n.cuts, 2*n.c, func(_, end int, total []float64) {
		for ; next < len(n.units) && n.units[next].high <= end*n.s.Pixels; next++ {
			add(&n.units[next], total[:n.c], total[n.c:])
		}
	})
	copy(first, sums[:n.c])
	copy(second, sums[n.c:])
}

// divide cuts the examples into units.
func (n *Normalisation) divide(cuts []int) {
	n.cuts, n.units = append(n.cuts[:0], cuts...), n.units[:0]
	for m, end := range cuts[1:] {
		size := end - cuts[m]
		if n.s.Groups > 0 {
			size = 1
		}
		for low := cuts[m]; low < end; low += size {
			i := len(n.units)
			n.units = slices.Grow(n.units, 1)[:i+1]
			n.units[i].place(n, low*n.s.Pixels, (low+size)*n.s.Pixels)
		}
	}
	n.spans = n.spans[:0]
	for i := range n.units {
		n.spans = append(n.spans, &n.units[i].span)
	}
}

// run gives each thread whole units, as long as there is one for each. All threads share each
// of the remaining units.
func (n *Normalisation) run(p *threads.Pool, op string) {
	pixels := n.units[len(n.units)-1].high
	n.summing.check(op, pixels)
	n.final.check(op, pixels)
	whole := len(n.units)
	if pixels/whole > n.piece {
		whole -= whole % p.Threads()
	}
	p.Run(whole, (*unitsJob)(n))
	for i := whole; i < len(n.units); i++ {
		n.shared = &n.units[i]
		n.shared.compute(func(pieces int) { p.Run(pieces, (*sharedUnitJob)(n)) }, func() { n.addShared(p) })
	}
	n.scale, n.shift, n.summing, n.final = nil, nil, stripPass{}, columnPass{}
}

// A unitsJob computes one unit per task.
type unitsJob Normalisation

func (j *unitsJob) Do(th *threads.Thread, task int) {
	u := &j.units[task]
	u.compute(func(pieces int) {
		for i := range pieces {
			u.computePiece(th, i)
		}
	}, func() { u.addPieces(0, j.c) })
}

// A sharedUnitJob computes one piece of a unit per task.
type sharedUnitJob Normalisation

func (j *sharedUnitJob) Do(th *threads.Thread, task int) { j.shared.computePiece(th, task) }

// addShared adds the pieces of the unit that all threads work on.
func (n *Normalisation) addShared(p *threads.Pool) {
	groups := split.Even(n.c, lineChannels).Parts
	n.added = split.Partition{N: groups, Parts: min(groups, p.Threads(), len(n.shared.pieces)/addedFloats+1)}
	p.Run(n.added.Parts, (*addJob)(n))
}

const (
	lineChannels = 8       // whose totals fill a cache line
	addedFloats  = 4 << 10 // that a task adds at least
)

// An addJob adds the pieces' sums of some channels per task.
type addJob Normalisation

func (j *addJob) Do(_ *threads.Thread, task int) {
	j.shared.addPieces(lineChannels*j.added.From(task), min(lineChannels*j.added.From(task+1), j.c))
}

// A normUnit is the pixels over which a Normalisation measures, with what it measured.
type normUnit struct {
	n *Normalisation
	span
	summed bool // the call's summing pass is done

	// For each channel:
	sums, products    []float64 // of the last summing pass
	variance, inverse []float64 // inverse is 1/√(variance + ε)
}

// unitVectors is the number of a unit's vectors of float64.
const unitVectors = 4

// place sets the unit's pixels and makes room for its sums.
func (u *normUnit) place(n *Normalisation, low, high int) {
	if u.n == nil {
		v := make([]float64, unitVectors*n.c)
		u.sums, u.products, u.variance, u.inverse = tensor.Plane(v, 0, n.c), tensor.Plane(v, 1, n.c), tensor.Plane(v, 2, n.c), tensor.Plane(v, 3, n.c)
		u.n, u.table = n, floats.Aligned(columnPlanes*n.plane)
	}
	u.span.place(n.folding, low, high)
}

// compute runs both passes of the plan's call. each calls computePiece for all pieces, and add
// calls addPieces for all channels.
func (u *normUnit) compute(each func(pieces int), add func()) {
	n := u.n
	if n.given != nil {
		each(n.pieces(u.high - u.low))
		add()
		return
	}
	forward := n.summing.form == formMoments
	if forward {
		u.guessMeans()
	}
	u.summed = false
	if !forward || !n.measured {
		each(len(u.progress))
	}
	u.summed = true
	add()
	size := 1 // channels that are measured together
	if n.s.Groups > 0 {
		size = n.c / n.s.Groups
	}
	if forward {
		u.normalise(size)
	} else {
		u.differentiate(size)
	}
	if n.final.maps[columnY].V != nil {
		each(len(u.progress))
	}
}

// computePiece runs the unit's pass over a piece. The summing pass goes from the last piece to
// the first, so that each pass begins with the pixels that are still in the cache.
func (u *normUnit) computePiece(th *threads.Thread, i int) {
	n := u.n
	if n.given != nil {
		u.computeGiven(th, i)
		return
	}
	if !u.summed {
		n.summing.advance(th, &u.span, len(u.progress)-1-i, n.piece)
		return
	}
	low, final := u.low+i*n.piece, n.final
	final.table = u.table
	final.run(th, low, min(low+n.piece, u.high), nil)
}

// computeGiven runs both passes over a piece, while it is in the cache.
func (u *normUnit) computeGiven(th *threads.Thread, i int) {
	n := u.n
	low := u.low + i*n.piece
	high, summing, final := min(low+n.piece, u.high), n.summing.columnPass, n.final
	summing.table, final.table = n.given, n.given
	summing.run(th, low, high, tensor.Plane(u.pieces, i, 2*n.plane))
	if final.maps[columnY].V != nil {
		final.run(th, low, high, nil)
	}
}

// guessMeans takes the mean of four pixels. Sums of the differences to it give the variance
// in one pass, and little cancels even if the mean is far from 0 (Chan, Golub and LeVeque,
// "Algorithms for computing the sample variance", 1983, section 3). The places avoid the
// corners of images, whose values are the least typical.
func (u *normUnit) guessMeans() {
	u.guess(u.n.summing.maps[columnX], u.n.of(u.table, planeMean))
	u.n.repeat(u.table, planeMean, planeMean)
}

// samples returns the pixels of the guess.
func (u *normUnit) samples() (pixels [4]int) {
	for i, percent := range [...]int{17, 41, 59, 83} {
		pixels[i] = u.low + (u.high-u.low)*percent/101
	}
	return pixels
}

// guess writes the guesses for the first channels of x to mean.
func (u *normUnit) guess(x tensor.Maps, mean []float32) {
	samples := u.samples()
	pixel := func(i int) []float32 { return x.From(samples[i]).V[:len(mean)] }
	a, b, c, d := pixel(0), pixel(1), pixel(2), pixel(3)
	for i := range mean {
		mean[i] = ((a[i] + b[i]) + (c[i] + d[i])) / 4
	}
}

// addPieces adds the sums of all pieces and of all pixels of a row, for channels [low, high).
func (u *normUnit) addPieces(low, high int) {
	n, sums, products := u.n, u.sums[low:high], u.products[low:high]
	clear(sums)
	clear(products)
	for first := low; first < len(u.pieces); first += 2 * n.plane {
		for pixel := range n.pixels {
			row := u.pieces[first+pixel*n.c:]
			a, b := row[:len(sums)], row[n.plane:][:len(sums)]
			for c := range sums {
				sums[c] += float64(a[c])
				products[c] += float64(b[c])
			}
		}
	}
}

// normalise turns the sums of d and d² into the coefficients of the forward pass.
func (u *normUnit) normalise(size int) {
	n := u.n
	means, scales := n.of(u.table, planeMean), n.of(u.table, planeScale)
	perPixel, perChannel := 1/float64(u.high-u.low), 1/float64(size)
	for first := 0; first < n.c; first += size {
		var mean, variance float64
		for c := first; c < first+size; c++ {
			mean += float64(means[c]) + float64(u.sums[c]*perPixel)
		}
		mean = float64(mean * perChannel)
		for c := first; c < first+size; c++ {
			missed := mean - float64(means[c])
			variance += float64((u.products[c]-float64(2*missed*u.sums[c]))*perPixel) + float64(missed*missed)
		}
		variance = max(float64(variance*perChannel), 0)
		inverse := 1 / math.Sqrt(variance+float64(n.s.Epsilon))
		for c := first; c < first+size; c++ {
			means[c], scales[c], u.variance[c], u.inverse[c] = float32(mean), float32(inverse), variance, inverse
			if n.scale != nil {
				scales[c] = float32(inverse * float64(n.scale[c]))
			}
		}
	}
	copy(n.of(u.table, planeShift), n.shift)
	n.repeat(u.table, planeMean, planeShift)
}

// differentiate turns the sums of g and g·d into the coefficients of the input's gradient.
// With the forward pass's factor a = scale·inverse, and means over all that is measured together:
//
//	gx = a·g − mean(a·g) − d·inverse²·mean(a·g·d)
func (u *normUnit) differentiate(size int) {
	n := u.n
	scales, tilts, lifts := n.of(u.table, planeScale), n.of(u.table, planeTilt), n.of(u.table, planeLift)
	share := -1 / float64(size*(u.high-u.low))
	for first := 0; first < n.c; first += size {
		var lift, tilt float64
		for c := first; c < first+size; c++ {
			lift += float64(float64(scales[c]) * u.sums[c])
			tilt += float64(float64(scales[c]) * u.products[c])
		}
		for c := first; c < first+size; c++ {
			lifts[c], tilts[c] = float32(share*lift), float32(share*tilt*u.inverse[c]*u.inverse[c])
		}
	}
	n.repeat(u.table, planeTilt, planeLift)
}
