package modelfile

import (
	"fmt"
	"strings"

	"convoy/internal/job/card"
	"convoy/internal/job/coding"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/job"
)

// Unmatched returns notes on the causes of other answers than Convoy's that no export can remove.
// program names what computes with the export.
func (m *Export) Unmatched(program string) (notes notice.List) {
	in := m.Card.Input
	if in.Reduce != (card.Reduction{}) {
		notes = append(notes, notice.Notef("unmatched_reduction", "`model predict` first reduces and compresses photos with a shorter side above %d pixels for this model, and %s cannot: their probabilities will differ",
			in.Reduce.Side, program))
	}
	if oneSize := in.WidthFirst || in.Stored != [2]int{}; oneSize && in.Channels == 3 {
		notes = append(notes, notice.Notef("unmatched_jpeg", "for this model `model predict` decodes the colours of a JPEG file without interpolation, unlike Pillow: the probabilities of small JPEG files will differ"))
	}
	if in.Figure != (card.Figure{}) {
		notes = append(notes, notice.Notef("unmatched_figure", "%s cannot find and redraw a symbol in a photo", program).
			Advise("give it images like the training images, light on black and centred, as for `model predict --as-is`"))
	}
	if p := m.Recipe.Precision; p != "" {
		notes = append(notes, notice.Notef("unmatched_precision", "the model has precision %s, and %s computes in float32", p, program).
			Advise("compare it with `model predict MODEL IMAGE --precision fp32`"))
	}
	return notes
}

// UnmatchedValues says how to prepare images for a program that takes only RGB pixels of 8 bits.
func (m *Export) UnmatchedValues(program string) (notes notice.List) {
	v := m.Card.Input.Values
	notes = m.UnmatchedSteps(program)
	if bands := v.Bands.String(); bands != "" {
		notes = append(notes, notice.Notef("unmatched_bands", "%s takes RGB pixels", program).Advise("first choose the bands %s, counted from 1", bands))
	}
	ranges := lists.Map(v.Intensity.Windows(), func(w job.Window) string { return fmt.Sprintf("%v to %v", w.Low, w.High) })
	switch {
	case v.Intensity.Full:
		notes = append(notes, notice.Notef("unmatched_intensity", "%s takes 8 bits a channel", program).Advise("first scale the whole range of an image with more to 0 to 255"))
	case len(ranges) > 0:
		notes = append(notes, notice.Notef("unmatched_intensity", "%s takes 8 bits a channel",
			program).
			Advise("first map the values %s to 0 to 255, round them and clip the rest", strings.Join(ranges, " and the next band's ")))
	}
	return notes
}

// UnmatchedSteps names the steps that depend on a file's header, and that no export can therefore do.
func (m *Export) UnmatchedSteps(program string) notice.List {
	in := m.Card.Input
	if steps := in.Files.Steps(in.Values.Intensity); steps != "" {
		return notice.List{notice.Notef("unmatched_header", "%s cannot read a file's header, as `model predict` does", program).
			Advise("for the stored values v, first %s", steps)}
	}
	if in.Files == (coding.Files{}) && in.Values.Intensity != (job.Intensity{}) {
		return notice.List{notice.Notef("unmatched_header", "%s cannot read a file's header, and this model does not record what those of its training files said", program).
			Advise("first rescale DICOM values with pydicom's apply_modality_lut, and invert MONOCHROME1 and white-is-zero files within their bits")}
	}
	return nil
}
