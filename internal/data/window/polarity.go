package window

import (
	"math"
	"slices"

	"convoy/internal/data/imagefile"
	"convoy/internal/job/coding"
	"convoy/internal/lists"
	"convoy/job"
)

// polarity says how to read the inverted files of a set that also has others. Readers invert within the
// declared bits. If the values use fewer, that moves these files far away from all others. ImageJ also marks
// a TIFF file as inverted if only its display is. So the files are compared with the others in each reading.
// other differs from w if a second reading is plausible. Both have no window yet.
func polarity(images []Image) (w, other job.Intensity) {
	inverted := lists.Where(images, func(m Image) bool { return m.Coding.Inverted })
	if len(inverted) == 0 {
		return w, w
	}
	usual := typical(lists.Where(images, func(m Image) bool { return !m.Coding.Inverted }), w)
	asStored := job.Intensity{AsStored: true}
	declared, stored := typical(inverted, w), typical(inverted, asStored)
	if len(usual) == 0 || len(declared) == 0 || len(stored) == 0 {
		return w, w
	}
	mirrored := job.Intensity{Mirror: coding.MirrorFor(max(quantile(usual, 99), quantile(stored, 99)))}
	off := func(w job.Intensity) float64 { return distance(usual, typical(inverted, w)) }
	best, second := mirrored, mirrored
	switch {
	case slices.ContainsFunc(inverted, func(m Image) bool { return m.Coding.DICOM }): // whose mark is never only for the display
	case off(asStored) <= off(mirrored):
		best = asStored
	default:
		second = asStored
	}
	const closer = 4 // times
	apart := quantile(declared, 10) > quantile(usual, 90) || quantile(declared, 90) < quantile(usual, 10)
	switch {
	case closer*off(best) >= off(w):
		return w, w
	case apart:
		return best, second
	case best.AsStored: // the outcome is not plainly bad
		return w, best
	}
	return w, w
}

// typical returns the sorted values of the images in a reading, without those that may be fill values.
func typical(images []Image, w job.Intensity) (values []float32) {
	for _, m := range images {
		values = append(values, imagefile.Inner(pooled([]Image{m.reinverted(w)}, allBands))...)
	}
	return sorted(values)
}

// distance compares two distributions by their quantiles. It is infinite if b is empty.
func distance(a, b []float32) (sum float64) {
	if len(b) == 0 {
		return math.Inf(1)
	}
	for percent := 10; percent < 100; percent += 10 {
		sum += math.Abs(float64(quantile(a, percent)) - float64(quantile(b, percent)))
	}
	return sum
}
