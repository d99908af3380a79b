package figure

import "slices"

// Possible reports whether the examples of a set can be single figures: they are grey, mostly dark,
// and large enough. mean has each channel's, from 0 to 1.
func Possible(height, width int, mean []float64) bool {
	return len(mean) == 1 && mean[0] < 0.5 && min(height, width) >= 16
}

// Examples are grey images of one size, such as a data.Split.
type Examples interface {
	Len() int
	Example(i int, pixels []byte) (label int)
}

// judged is the number of examples that decide about the form of a set's figures.
const judged = 512

// BoxOf returns the longer side of the figures in the first examples, or 0 unless they are single
// figures with space around them. In Fashion-MNIST, for example, clothes fill the images.
func BoxOf(height, width int, s Examples) int {
	form, pixels := Form{Height: height, Width: width}, make([]byte, height*width)
	sides, others := make([]int, min(judged, s.Len())), 0
	for i := range sides {
		s.Example(i, pixels)
		own := false
		if sides[i], own = form.Shows(pixels); !own {
			others++
		}
		if 100*others > 5*len(sides) {
			return 0
		}
	}
	slices.Sort(sides)
	if n := len(sides); n > 0 && sides[n/2] <= max(height, width)-2 {
		return sides[n/2]
	}
	return 0
}
