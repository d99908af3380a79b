package norm

import (
	"math"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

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

// compute runs both passes of the plan's call. each calls computePiece for all pieces, and measure
// calls the method of that name for all channels.
func (u *normUnit) compute(each func(pieces int), measure func()) {
	n := u.n
	if n.given != nil {
		each(n.pieces(u.high - u.low))
		measure()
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
	measure()
	if forward {
		copy(n.of(u.table, planeShift), n.shift)
		n.repeat(u.table, planeMean, planeShift)
	} else {
		n.repeat(u.table, planeTilt, planeLift)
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

// measure turns the sums of the pieces into the coefficients of channels [low, high), unless these are given.
func (u *normUnit) measure(low, high int) {
	u.addPieces(low, high)
	switch {
	case u.n.given != nil:
	case u.n.summing.form == formMoments:
		u.normalise(low, high)
	default:
		u.differentiate(low, high)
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
func (u *normUnit) normalise(low, high int) {
	n, size := u.n, u.n.together()
	means, scales := n.of(u.table, planeMean), n.of(u.table, planeScale)
	perPixel, perChannel := 1/float64(u.high-u.low), 1/float64(size)
	for first := low; first < high; first += size {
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
}

// differentiate turns the sums of g and g·d into the coefficients of the input's gradient.
// With the forward pass's factor a = scale·inverse, and means over all that is measured together:
//
//	gx = a·g − mean(a·g) − d·inverse²·mean(a·g·d)
func (u *normUnit) differentiate(low, high int) {
	n, size := u.n, u.n.together()
	scales, tilts, lifts := n.of(u.table, planeScale), n.of(u.table, planeTilt), n.of(u.table, planeLift)
	share := -1 / float64(size*(u.high-u.low))
	for first := low; first < high; first += size {
		var lift, tilt float64
		for c := first; c < first+size; c++ {
			lift += float64(float64(scales[c]) * u.sums[c])
			tilt += float64(float64(scales[c]) * u.products[c])
		}
		for c := first; c < first+size; c++ {
			lifts[c], tilts[c] = float32(share*lift), float32(share*tilt*u.inverse[c]*u.inverse[c])
		}
	}
}
