package nn

import "convoy/kernels"

// Flatten reshapes each example's feature maps into one vector, in the order
// [C][H][W], as torch.nn.Flatten does.
type Flatten struct{}

func (Flatten) String() string   { return "Flatten" }
func (Flatten) typeName() string { return "flatten" }

var flattenSchema = newLayerSchema(Flatten{}, Shape{2, 3, 4}, "Flattens each example's feature maps into one vector.")

func (Flatten) buildOp(_ *opBuilder, in Shape) (operator, error) { return flattenOp{in}, nil }

// flattenOp is the operator that turns NHWC feature maps into one vector per
// example, in PyTorch's channel-major order.
type flattenOp struct{ inShape Shape }

func (f flattenOp) outShape() Shape { return Shape{f.inShape.Len(), 1, 1} }
func (f flattenOp) traits() opTraits {
	return opTraits{outputAliasesInput: f.inShape.C == 1 || f.inShape.numPixels() == 1}
}

func (f flattenOp) receptiveWindowAndStride() (Sides, Sides) {
	return Sides{f.inShape.H, f.inShape.W}, squareSides(1)
}

// forward reorders the NHWC input x into NCHW vectors. It copies nothing if y
// aliases x, which happens only if both layouts are the same.
func (f flattenOp) forward(r *runContext, x, y kernels.Maps) {
	if !startAtSameAddress(x, y) {
		r.mapsToNCHW(f.inShape, x, y.V)
	}
}

func (f flattenOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil && !startAtSameAddress(gy, gx) {
		r.nchwToMaps(f.inShape, gy.V, gx)
	}
}
