package nn

import (
	"errors"

	"convoy/kernels"
)

// TokenPool turns a vision transformer's row of tokens into a flat vector: the
// class token, followed by the mean of the patch tokens. These are the features
// of the linear evaluation in Oquab et al., "DINOv2: learning robust visual
// features without supervision", 2023.
type TokenPool struct{}

func (TokenPool) String() string   { return "TokenPool" }
func (TokenPool) typeName() string { return "token_pool" }

var tokenPoolSchema = newLayerSchema(TokenPool{}, Shape{3, 1, 5}, "Makes a flat vector of a row of tokens: the class token, and then the mean of the others.")

func (TokenPool) buildOp(_ *opBuilder, in Shape) (operator, error) {
	if in.H != 1 || in.W < 2 {
		return nil, errors.New("it takes one row of at least two tokens: put PositionEmbedding before it")
	}
	patches := globalPoolGeometry(Shape{in.C, 1, in.W - 1})
	return &classAndMeanTokenOp{in, patches}, patches.Check()
}

// classAndMeanTokenOp is the operator that concatenates a vision transformer's class
// token with the mean of its patch tokens.
type classAndMeanTokenOp struct {
	inShape           Shape
	patchMeanGeometry kernels.Pool2D
}

func (t *classAndMeanTokenOp) outShape() Shape  { return Shape{2 * t.inShape.C, 1, 1} }
func (t *classAndMeanTokenOp) traits() opTraits { return opTraits{acceptsStridedOutput: true} }

func (t *classAndMeanTokenOp) forward(r *runContext, x, y kernels.Maps) {
	for i := range r.numExamples {
		tokens, features := mapsStartingAtPixel(x, i*t.inShape.W), mapsStartingAtPixel(y, i)
		copy(features.V[:t.inShape.C], tokens.V)
		kernels.AvgPoolForward(r.pool, t.patchMeanGeometry, 1, mapsStartingAtPixel(tokens, 1), features.Window(t.inShape.C))
	}
}

func (t *classAndMeanTokenOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	for i := 0; i < r.numExamples && gx.V != nil; i++ {
		tokens, features := mapsStartingAtPixel(gx, i*t.inShape.W), mapsStartingAtPixel(gy, i)
		copy(tokens.V[:t.inShape.C], features.V)
		kernels.AvgPoolBackward(r.pool, t.patchMeanGeometry, 1, features.Window(t.inShape.C), mapsStartingAtPixel(tokens, 1), false)
	}
}

// mapsStartingAtPixel returns a view of the NHWC feature maps m that begins at the
// given pixel. Pixels are counted across all examples.
func mapsStartingAtPixel(m kernels.Maps, pixel int) kernels.Maps { return m.Window(pixel * m.Pitch) }
