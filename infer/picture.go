package infer

import (
	"cmp"
	"fmt"
	"image"
	"slices"

	"convoy/internal/data/imagefile"
	"convoy/internal/formats/overlay"
)

// Draw lays the evidence over the image file that was explained. The picture is upright, and
// side is the length of its longer edge in pixels.
func (e Explanation) Draw(file []byte, side int) (image.Image, error) {
	if side < 1 || side > imagefile.MaxSide {
		return nil, fmt.Errorf("a picture's side of %d pixels: want 1 to %d", side, imagefile.MaxSide)
	}
	changes := e.Image.Changes
	p, err := imagefile.Decode(file, imagefile.Options{Background: cmp.Or(imagefile.Background(changes.Background), imagefile.White), Values: changes.Values})
	if err != nil {
		return nil, err
	}
	photo := overlay.Photo{Pixels: p.Pixels, Channels: p.Channels, Height: p.Height, Width: p.Width}
	return overlay.Draw(photo, overlay.Map{Values: e.Evidence, Height: e.Rows, Width: e.Columns, Seen: e.Image.Seen}, side), nil
}

// Legend says what the colours of Draw's picture mean.
func (e Explanation) Legend() string {
	subject := "this class"
	if e.Value != (Value{}) {
		subject = "a higher value"
	}
	legend := "yellow is the strongest evidence for " + subject
	switch {
	case !slices.ContainsFunc(e.Evidence, func(v float32) bool { return v > 0 }):
		legend = "no place speaks for " + subject
	case len(e.Evidence) == 1:
		legend = "the network's last maps have one pixel, so they cannot tell places apart"
	}
	if !image.Rect(0, 0, e.Image.Width, e.Image.Height).In(e.Image.Seen) {
		legend += "; the network did not see the grey parts"
	}
	return legend
}
