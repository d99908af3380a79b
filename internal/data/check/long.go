package check

import (
	"fmt"

	"convoy/internal/job/coding"
)

// Long is the kind of finding for images that lose much to a square crop.
const Long = "long_images"

func (e *examined) long() Finding {
	f := Finding{Kind: Long, Remedy: "pretrained networks see them squashed to a square: if their details are small, give --resize a height and a width in their proportions"}
	ratios := make([]float32, len(e.prints))
	for at := range e.prints {
		height, width := e.prints[at].Size()
		if ratios[at] = float32(width) / float32(height); coding.LosesMuchToCrop(ratios[at], 1) {
			f.Cases = append(f.Cases, Case{fmt.Sprintf("%d×%d", height, width), []int{at}})
		}
	}
	lost := coding.CropLossOf(ratios, 1)
	if lost == (coding.CropLoss{}) {
		return Finding{}
	}
	f.Summary = fmt.Sprintf("%s long: a square crop would cut off %.0f %% of the length", counting(len(f.Cases), "image is", "images are"), 100*lost.Length)
	return f
}
