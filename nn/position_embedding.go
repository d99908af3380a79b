package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// PositionEmbedding turns a vision transformer's grid of patch embeddings into
// one row of tokens: a trained class token, and then the patches row by row. It
// adds a trained position vector to each token (Dosovitskiy et al., "An image
// is worth 16x16 words", 2021, equation 1). The position vectors belong to a
// grid of Side×Side patches. For other grid sizes they are interpolated
// bicubically, as in Hugging Face Transformers.
//
// The layer's tensors are cls_token [1][1][C] and position_embeddings [1][1 +
// Side²][C].
type PositionEmbedding struct {
	// Side is the number of patches along each side of the square grid for
	// which position embeddings are stored.
	Side int
}

func (l PositionEmbedding) String() string {
	return "PositionEmbedding " + squareSides(l.Side).formatHxW()
}
func (PositionEmbedding) typeName() string { return "position_embedding" }

const maxPositionEmbeddingGridSide = 256

var positionEmbeddingSchema = newLayerSchema(PositionEmbedding{Side: 4}, Shape{2, 3, 5}, "Turns maps of patches into a row of tokens: puts a class token first, and adds a trained vector for each position.",
	intAttribute("side", 1, maxPositionEmbeddingGridSide, func(l *PositionEmbedding) *int { return &l.Side }, "Side of the square of trained positions. They are interpolated for other maps."),
)

func (l PositionEmbedding) buildOp(b *opBuilder, in Shape) (operator, error) {
	if l.Side < 1 || l.Side > maxPositionEmbeddingGridSide {
		return nil, fmt.Errorf("a side of %d: want 1 to %d", l.Side, maxPositionEmbeddingGridSide)
	}
	random := initializer{distribution: distNormal, constantOrSpread: 0.02}
	return &positionEmbeddingOp{
		patchGrid: in, learnedGridSide: l.Side, kernelPlan: kernels.NewPositions(in.C, in.H, in.W, l.Side),
		classToken:         b.addParamTensor("cls_token", gradient.Bias, random, 1, 1, in.C),
		positionEmbeddings: b.addParamTensor("position_embeddings", gradient.Bias, random, 1, 1+l.Side*l.Side, in.C),
	}, nil
}

// positionEmbeddingOp is the operator that turns a grid of patches into a
// vision transformer's tokens: it prepends the class token and adds the learned
// position embeddings.
type positionEmbeddingOp struct {
	patchGrid                      Shape
	learnedGridSide                int
	kernelPlan                     *kernels.Positions
	classToken, positionEmbeddings paramRange
}

func (e *positionEmbeddingOp) outShape() Shape {
	return Shape{e.patchGrid.C, 1, 1 + e.patchGrid.numPixels()}
}
func (e *positionEmbeddingOp) traits() opTraits { return opTraits{acceptsStridedOutput: true} }
func (e *positionEmbeddingOp) receptiveWindowAndStride() (Sides, Sides) {
	return squareSides(max(e.patchGrid.H, e.patchGrid.W)), squareSides(1)
}

func (e *positionEmbeddingOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return e.kernelPlan.Bytes(microBatchOffsets), 0
}

func (e *positionEmbeddingOp) prepareWeights(r *runContext) {
	e.kernelPlan.Pack(e.classToken.slice(r.params), e.positionEmbeddings.slice(r.params))
}

func (e *positionEmbeddingOp) forward(r *runContext, x, y kernels.Maps) {
	e.kernelPlan.Forward(r.pool, r.numExamples, x, y)
}

func (e *positionEmbeddingOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if !e.positionEmbeddings.frozen {
		sums := e.kernelPlan.Backward(r.microBatchOffsets, gy)
		copy(r.paramGrad(e.classToken), sums)
		copy(r.paramGrad(e.positionEmbeddings), sums)
	}
	if gx.V != nil {
		e.kernelPlan.BackwardData(r.pool, r.numExamples, gy, gx)
	}
}
