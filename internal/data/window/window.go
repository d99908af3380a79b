// Package window chooses the intensity window of a data set from a sample of its values.
//
// The first choice reaches from the 0.1st to the 99.9th percentile of all values. It is judged by its
// outcome: how many of the 256 shades do the pictures in each band keep? If they keep enough, it stays,
// whatever else the values show, because released sets have their digests from it. Otherwise the
// window leaves out what has stretched it: inverted files, fill values, a few odd files, or other bands.
//
// The choice depends only on the sample, and is the same on every machine.
//
// Package imagefile applies the window, and package decode warns about its outcome.
package window

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/lists"
	"convoy/job"
)

// The pictures keep too few shades if they have at most this many. Fill values are certain to be no part of
// a picture, whereas odd files and a strong band may be, so their limits are lower.
const (
	fewBesideFills = 64
	fewBesideFiles = 32
	fewBesideBands = 10
)

// A Choice is a window with its reasons.
type Choice struct {
	job.Intensity
	Fills []float32 // that would have set the window, in ascending order
	Odd   []string  // the files that would have set it
	// WithOdd is the window that includes the odd files.
	WithOdd job.Intensity
	// Other is not zero if the inverted files may mean something else. It is the window for that.
	Other job.Intensity
}

// Choose returns the window for the sampled images.
func Choose(images []Image) Choice {
	w, other := polarity(images)
	c := choose(images, w)
	if other != w {
		c.Other = choose(images, other).Intensity
	}
	return c
}

// choose finds the windows for a given treatment of inverted files.
func choose(images []Image, w job.Intensity) (c Choice) {
	images = lists.Map(images, func(m Image) Image { return m.reinverted(w) })
	shared := percentiles(pooled(images, allBands))
	pictures, fills := withoutFills(images)
	if own := percentiles(pooled(pictures, allBands)); shades(own, shared) <= fewBesideFills || inHounsfield(images) && belowAir(shared.Low, own.Low) {
		shared, c.Fills = own, fills
	}
	if ordinary, odd := withoutOdd(pictures); len(odd) > 0 {
		if own := percentiles(pooled(ordinary, allBands)); shades(own, shared) <= fewBesideFiles {
			c.Odd, c.WithOdd = odd, w.With(shared)
			shared, pictures = own, ordinary
		}
	}
	c.Intensity = w.With(shared)
	if own := perBand(pictures, shared); own != nil {
		c.Intensity, c.Fills = w.With(own...), fills
	}
	return c
}

// shades returns how many shades the values within own keep in the window w.
func shades(own, w job.Window) float64 {
	return 255 * (float64(own.High) - float64(own.Low)) / (float64(w.High) - float64(w.Low))
}

// perBand returns a window for each band, or nil if the shared one leaves enough of all bands that show a picture.
func perBand(images []Image, shared job.Window) (own []job.Window) {
	n, lost := bandsOf(images), false
	if n < 2 || slices.ContainsFunc(images, func(m Image) bool { return len(m.Bands) != n }) {
		return nil
	}
	for band := range n {
		w := percentiles(pooled(images, band))
		own, lost = append(own, w), lost || shades(w, shared) < fewBesideBands && showsPicture(images, band, w)
	}
	if !lost {
		return nil
	}
	return own
}

// withoutOdd finds the few files whose typical value lies far outside the window of all others. A sparse
// image is not odd, because only its rare pixels are bright. Nor are the files of a whole class.
func withoutOdd(images []Image) (ordinary []Image, odd []string) {
	const oneIn = 20 // at each end
	images = lists.Where(images, func(m Image) bool { return len(pixelsOf([]Image{m}, allBands)) > 0 })
	levels := lists.Map(images, func(m Image) float32 { return quantile(pooled([]Image{m}, allBands), 50) })
	if len(levels) < oneIn {
		return images, nil
	}
	ascending, cut := sorted(slices.Clone(levels)), len(levels)/oneIn
	lowest, highest := ascending[cut], ascending[len(levels)-1-cut]
	var middle []Image
	for i, m := range images {
		if levels[i] >= lowest && levels[i] <= highest {
			middle = append(middle, m)
		}
	}
	w, balance := percentiles(pooled(middle, allBands)), map[int]int{}
	isOdd := func(i int) bool { return max(w.Low-levels[i], levels[i]-w.High) > w.High-w.Low }
	for i, m := range images {
		if isOdd(i) {
			odd, balance[m.Label] = append(odd, m.Path), balance[m.Label]+1
		} else {
			ordinary, balance[m.Label] = append(ordinary, m), balance[m.Label]-1
		}
	}
	if slices.ContainsFunc(images, func(m Image) bool { return balance[m.Label] > 0 }) {
		return images, nil
	}
	return ordinary, odd
}

// A window leaves out one of clipped values at each end, so that hot pixels do not count.
const clipped = 1000

// percentiles returns the window for sorted values. It is widened to round numbers, so that a few more
// images seldom change it.
func percentiles(values []float32) job.Window {
	if len(values) == 0 {
		return job.Window{High: 1}
	}
	last := len(values) - 1
	for _, cut := range []int{len(values) / clipped, 0} {
		if w, ok := Rounded(values[cut], values[last-cut]); ok {
			return w
		}
	}
	w, _ := Rounded(min(values[0], 0), max(values[last], 0))
	return cmp.Or(w, job.Window{High: 1})
}

// Rounded keeps two digits of the distance between low and high. ok is false if they give no window.
func Rounded(low, high float32) (w job.Window, ok bool) {
	_, digits, _ := strings.Cut(strconv.FormatFloat(float64(high)-float64(low), 'e', -1, 64), "e")
	exponent, _ := strconv.Atoi(digits) // it is always a number
	unit := "e" + strconv.Itoa(exponent-1)
	step, _ := strconv.ParseFloat("1"+unit, 64)
	steps := func(v float32) float64 { return float64(float32(float64(v) / step)) }
	exact := job.Window{Low: low, High: high}.String()
	for _, text := range []string{fmt.Sprintf("%.0f%s:%.0f%[2]s", math.Floor(steps(low)), unit, math.Ceil(steps(high))), exact} {
		if v, err := job.ParseValues(text, ""); err == nil && low < high {
			return v.Intensity.Of(0), true
		}
	}
	return w, false
}
