package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// PositionEmbedding turns maps of patches into one row of tokens: a trained class token, and then the
// patches row by row. It adds a trained vector for its position to each (Dosovitskiy et al., "An
// image is worth 16x16 words", 2021, equation 1). The vectors belong to a square of patches. For
// other maps they are interpolated bicubically, as in Transformers.
//
// Its tensors are cls_token [1][1][C] and position_embeddings [1][1 + Side²][C].
type PositionEmbedding struct {
	Side int // of the square
}

func (l PositionEmbedding) String() string { return "PositionEmbedding " + both(l.Side).area() }
func (PositionEmbedding) kind() string     { return "position_embedding" }

const maxPositionSide = 256

var positionEmbeddingForm = newForm(PositionEmbedding{Side: 4}, Shape{2, 3, 5}, "Turns maps of patches into a row of tokens: puts a class token first, and adds a trained vector for each position.",
	integer("side", 1, maxPositionSide, func(l *PositionEmbedding) *int { return &l.Side }, "Side of the square of trained positions. They are interpolated for other maps."),
)

func (l PositionEmbedding) bind(b *binder, in Shape) (operator, error) {
	if l.Side < 1 || l.Side > maxPositionSide {
		return nil, fmt.Errorf("a side of %d: want 1 to %d", l.Side, maxPositionSide)
	}
	random := initializer{distribution: normally, scale: 0.02}
	return &positionEmbedding{
		patches: in, plan: kernels.NewPositions(in.C, in.H, in.W, l.Side),
		class:     b.param("cls_token", gradient.Bias, random, 1, 1, in.C),
		positions: b.param("position_embeddings", gradient.Bias, random, 1, 1+l.Side*l.Side, in.C),
	}, nil
}

type positionEmbedding struct {
	patches          Shape
	plan             *kernels.Positions
	class, positions window
}

func (e *positionEmbedding) out() Shape     { return Shape{e.patches.C, 1, 1 + e.patches.pixels()} }
func (e *positionEmbedding) traits() traits { return traits{windows: true} }
func (e *positionEmbedding) window() (Sides, Sides) {
	return both(max(e.patches.H, e.patches.W)), both(1)
}

func (e *positionEmbedding) memory(cuts []int) (packed, activations int) {
	return e.plan.Bytes(cuts), 0
}

func (e *positionEmbedding) pack(r *run) { e.plan.Pack(e.class.of(r.params), e.positions.of(r.params)) }

func (e *positionEmbedding) forward(r *run, x, y kernels.Maps) { e.plan.Forward(r.pool, r.n, x, y) }

func (e *positionEmbedding) backward(r *run, _, _, gy, gx kernels.Maps, _ bool) {
	if !e.positions.frozen {
		sums := e.plan.Backward(r.cuts, gy)
		copy(r.gradientOf(e.class), sums)
		copy(r.gradientOf(e.positions), sums)
	}
	for i, patches := 0, e.patches.pixels(); i < r.n && gx.V != nil; i++ {
		kernels.CopyMaps(r.pool, patches, e.patches.C, fromPixel(gy, i*(1+patches)+1), fromPixel(gx, i*patches))
	}
}

// fromPixel returns the maps from a pixel on.
func fromPixel(m kernels.Maps, pixel int) kernels.Maps { return m.Window(pixel * m.Pitch) }
