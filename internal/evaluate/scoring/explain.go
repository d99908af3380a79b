package scoring

import (
	"context"
	"image"

	"convoy/infer"
)

// mapSide is the longer side of an explained image in pixels.
const mapSide = 640

// Explain is m.Explain, and draws the evidence over the file from which in was prepared.
func Explain(ctx context.Context, m *infer.Model, in *infer.Input, file []byte, class int) (infer.Explanation, image.Image, error) {
	e, err := m.Explain(ctx, in, class)
	if err != nil {
		return e, nil, err
	}
	picture, err := e.Draw(file, mapSide)
	return e, picture, err
}
