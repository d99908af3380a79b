package export

import (
	"fmt"

	"convoy/job/card"
)

// Unmatched returns notes on the causes of other answers than Convoy's that no export can remove.
// program names what computes with the export.
func (m *Model) Unmatched(program string) (notes []string) {
	in := m.Card.Input
	if in.Reduce != (card.Reduction{}) {
		notes = append(notes, fmt.Sprintf("`model predict` first reduces and compresses photos with a shorter side above %d pixels for this model, and %s cannot: their probabilities will differ",
			in.Reduce.Side, program))
	}
	if oneSize := in.WidthFirst || in.Stored != [2]int{}; oneSize && in.Channels == 3 {
		notes = append(notes, "for this model `model predict` decodes the colours of a JPEG file without interpolation, unlike Pillow: the probabilities of small JPEG files will differ")
	}
	if in.Figure != (card.Figure{}) {
		notes = append(notes, program+" cannot find and redraw a symbol in a photo: give it images like the training images, light on black and centred, as for `model predict --as-is`")
	}
	if p := m.Recipe.Precision; p != "" {
		notes = append(notes, fmt.Sprintf("the model has precision %s, and %s computes in float32: compare it with `model predict MODEL IMAGE --precision fp32`", p, program))
	}
	return notes
}

// UnmatchedValues says how to prepare images for a program that takes only RGB pixels of 8 bits.
func (m *Model) UnmatchedValues(program string) (notes []string) {
	v := m.Card.Input.Values
	if bands := v.Bands.String(); bands != "" {
		notes = append(notes, fmt.Sprintf("%s takes RGB pixels: first choose the bands %s, counted from 1", program, bands))
	}
	switch w := v.Intensity; {
	case w.Full:
		notes = append(notes, program+" takes 8 bits a channel: first scale the whole range of an image with more to 0 to 255")
	case w.Low < w.High:
		notes = append(notes, fmt.Sprintf("%s takes 8 bits a channel: first map the values %v to %v to 0 to 255, round them and clip the rest", program, w.Low, w.High))
	}
	return notes
}
