package window

import (
	"slices"

	"convoy/internal/lists"
	"convoy/job"
)

// A fill value stands where a file has no data, such as −9999 around a satellite's scene. It is known by
// its structure: one exact number repeats, and a gap separates it from the picture. The bright pixels of
// a sparse image differ from each other, and saturated ones have no gap below them.
const (
	maxFills    = 6  // at each end of a band
	minRepeats  = 4  // of a fill value
	minDistinct = 16 // values in a picture; a map of classes has fewer
)

// withoutFills returns the images without their masked pixels and their fill values, and those values.
func withoutFills(images []Image) (_ []Image, fills []float32) {
	images = where(images, func(_ int, p Pixel) bool { return !p.Masked })
	var kept [3]job.Window
	for band := range bandsOf(images) {
		b := bandValues{images: images, band: band, values: pooled(images, band), hounsfield: inHounsfield(images)}
		if len(b.values) == 0 {
			continue
		}
		from, to := b.picture()
		kept[band] = job.Window{Low: b.values[from], High: b.values[to-1]}
		for _, outside := range [][]float32{b.values[:from], b.values[to:]} {
			fills = append(fills, lists.Map(repeats(outside), func(end int) float32 { return outside[end-1] })...)
		}
	}
	slices.Sort(fills)
	return where(images, func(band int, p Pixel) bool { return p.Value >= kept[band].Low && p.Value <= kept[band].High }), slices.Compact(fills)
}

// repeats returns the index behind each repeated value at the start of sorted values. It passes over as
// many other values as a window leaves out.
func repeats(values []float32) (ends []int) {
	for from, passed := 0, 0; from < len(values) && len(ends) < maxFills && passed <= len(values)/clipped; {
		to := from + 1
		for to < len(values) && values[to] == values[from] {
			to++
		}
		if to-from >= minRepeats {
			ends = append(ends, to)
		} else {
			passed += to - from
		}
		from = to
	}
	return ends
}

// bandValues has the values of one band in ascending order.
type bandValues struct {
	images     []Image
	band       int
	values     []float32
	hounsfield bool
}

// picture returns the narrowest part of the values that has only fill values around it.
func (b bandValues) picture() (from, to int) {
	n, descending := len(b.values), slices.Clone(b.values)
	slices.Reverse(descending)
	from, to = 0, n
	for _, low := range append(repeats(b.values), 0) {
		for _, high := range append(repeats(descending), 0) {
			if low < n-high && n-high-low < to-from && b.isPicture(low, n-high) {
				from, to = low, n-high
			}
		}
	}
	return from, to
}

// isPicture reports whether the values before from and those from to on are fill values.
func (b bandValues) isPicture(from, to int) bool {
	inner := b.values[from:to]
	cut := len(inner) / clipped
	w := job.Window{Low: inner[cut], High: inner[len(inner)-1-cut]}
	below := from == 0 || b.isFill(b.values[from-1], w, len(inner))
	above := to == len(b.values) || b.isFill(b.values[to], w, len(inner)) && !saturates(inner, w, len(b.values)-to)
	return below && above && distinct(inner) >= minDistinct
}

// isFill reports whether a repeated value is no part of a picture of n values, nearly all of which are within w.
func (b bandValues) isFill(v float32, w job.Window, n int) bool {
	const (
		gapToZero = 7  // widths of the picture
		sparse    = 10 // one in so many values
	)
	width, gap := float64(w.High)-float64(w.Low), max(float64(w.Low)-float64(v), float64(v)-float64(w.High))
	switch {
	case b.hounsfield && v <= densest:
		return belowAir(v, w.Low)
	case gap <= width:
		return false
	case v < 0:
		return true
	case v == 0 && (gap <= gapToZero*width || n < len(b.values)/sparse): // it is also true darkness
		return false
	}
	return showsPicture(b.images, b.band, w) // else the value is the picture, and the rest its background
}

// These are the limits of what usual CT scanners measure, in Hounsfield units.
const (
	air     = -1024
	densest = 3071
)

// belowAir reports whether v lies below the noise of a CT scan whose values begin at low.
func belowAir(v, low float32) bool {
	const noise = 200
	return v < air && v < low-noise
}

// saturates reports whether n equal values are the brightest of rare spots, whose other pixels lie far above w.
func saturates(ascending []float32, w job.Window, n int) bool {
	first, _ := slices.BinarySearch(ascending, w.High+(w.High-w.Low))
	return 4*(len(ascending)-first) > n
}

// distinct counts the different ones of sorted values, up to minDistinct.
func distinct(ascending []float32) (n int) {
	for i := 0; i < len(ascending) && n < minDistinct; i++ {
		if i == 0 || ascending[i] != ascending[i-1] {
			n++
		}
	}
	return n
}
