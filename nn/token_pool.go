package nn

import (
	"errors"

	"convoy/kernels"
)

// TokenPool makes a flat vector of a row of tokens: the class token, which is the first, and then
// the mean of the others. These are the features of the linear evaluation in Oquab et al., "DINOv2:
// learning robust visual features without supervision", 2023.
type TokenPool struct{}

func (TokenPool) String() string { return "TokenPool" }
func (TokenPool) kind() string   { return "token_pool" }

var tokenPoolForm = newForm(TokenPool{}, Shape{3, 1, 5}, "Makes a flat vector of a row of tokens: the class token, and then the mean of the others.")

func (TokenPool) bind(_ *binder, in Shape) (operator, error) {
	if in.H != 1 || in.W < 2 {
		return nil, errors.New("it takes one row of at least two tokens: put PositionEmbedding before it")
	}
	patches := globalPooling(Shape{in.C, 1, in.W - 1})
	return &tokenPool{in, patches}, patches.Check()
}

type tokenPool struct {
	in      Shape
	patches kernels.Pool2D
}

func (t *tokenPool) out() Shape     { return Shape{2 * t.in.C, 1, 1} }
func (t *tokenPool) traits() traits { return traits{windows: true} }

func (t *tokenPool) forward(r *run, x, y kernels.Maps) {
	for i := range r.n {
		tokens, features := fromPixel(x, i*t.in.W), fromPixel(y, i)
		copy(features.V[:t.in.C], tokens.V)
		kernels.AvgPoolForward(r.pool, t.patches, 1, fromPixel(tokens, 1), features.Window(t.in.C))
	}
}

func (t *tokenPool) backward(r *run, _, _, gy, gx kernels.Maps, _ bool) {
	for i := 0; i < r.n && gx.V != nil; i++ {
		tokens, features := fromPixel(gx, i*t.in.W), fromPixel(gy, i)
		copy(tokens.V[:t.in.C], features.V)
		kernels.AvgPoolBackward(r.pool, t.patches, 1, features.Window(t.in.C), fromPixel(tokens, 1), false)
	}
}
