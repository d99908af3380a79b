package inspect

import (
	"cmp"
	"context"
	"image"
	"slices"

	"convoy/data/imagefile"
	"convoy/infer"
	"convoy/internal/formats/overlay"
)

// Leading returns the n most probable classes of an answer, and all further labels.
func Leading(a infer.Answer, n int) []infer.Class {
	list := a.Top(n)
	for _, label := range a.Labels() {
		if !slices.ContainsFunc(list, func(c infer.Class) bool { return c.Index == label.Index }) {
			list = append(list, label)
		}
	}
	return list
}

// mapSide is the longer side of an explained image in pixels.
const mapSide = 640

// Explain is m.Explain, and draws the evidence over the file from which in was prepared.
func Explain(ctx context.Context, m *infer.Model, in *infer.Input, file []byte, class int) (infer.Explanation, image.Image, error) {
	e, err := m.Explain(ctx, in, class)
	if err != nil {
		return e, nil, err
	}
	p, err := imagefile.Decode(file, cmp.Or(imagefile.Background(e.Image.Changes.Background), imagefile.White))
	if err != nil {
		return e, nil, err
	}
	photo := overlay.Photo{Pixels: p.Pixels, Channels: p.Channels, Height: p.Height, Width: p.Width}
	return e, overlay.Draw(photo, overlay.Map{Values: e.Evidence, Height: e.Rows, Width: e.Columns, Seen: e.Image.Seen}, mapSide), nil
}

// Legend says what the colours of Explain's picture mean.
func Legend(e infer.Explanation) string {
	legend := "yellow is the strongest evidence for this class"
	switch {
	case !(slices.Max(e.Evidence) > 0):
		legend = "no place speaks for this class"
	case len(e.Evidence) == 1:
		legend = "the network's last maps have one pixel, so they cannot tell places apart"
	}
	if !image.Rect(0, 0, e.Image.Width, e.Image.Height).In(e.Image.Seen) {
		legend += "; the network did not see the grey parts"
	}
	return legend
}
