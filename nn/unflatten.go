package nn

import (
	"fmt"

	"convoy/kernels"
)

// Unflatten undoes Flatten: it reads a flat vector as maps in the order [C][H][W].
type Unflatten struct{ Height, Width int }

func (l Unflatten) String() string { return fmt.Sprintf("Unflatten to %d×%d", l.Height, l.Width) }
func (Unflatten) typeName() string { return "unflatten" }

var unflattenSchema = newLayerSchema(Unflatten{Height: 2, Width: 3}, Shape{12, 1, 1}, "Reads a flat vector as feature maps, like x.view(n, -1, height, width).",
	intAttribute("height", 1, maxChannels, func(l *Unflatten) *int { return &l.Height }, "Rows of each map."),
	intAttribute("width", 1, maxChannels, func(l *Unflatten) *int { return &l.Width }, "Columns of each map."),
)

func (l Unflatten) buildOp(_ *opBuilder, in Shape) (operator, error) {
	pixels := l.Height * l.Width
	if in.numPixels() != 1 || min(l.Height, l.Width) < 1 || in.C%pixels != 0 {
		return nil, fmt.Errorf("it takes a flat vector whose length is a multiple of %d", pixels)
	}
	return unflattenOp{flattenOp{Shape{in.C / pixels, l.Height, l.Width}}}, nil
}

// unflattenOp is the operator that reshapes each example's vector into feature
// maps. It runs flattenOp in reverse.
type unflattenOp struct{ inverseFlatten flattenOp }

func (u unflattenOp) outShape() Shape  { return u.inverseFlatten.inShape }
func (u unflattenOp) traits() opTraits { return u.inverseFlatten.traits() }

func (u unflattenOp) forward(r *runContext, x, y kernels.Maps) {
	u.inverseFlatten.backward(r, y, x, x, y, false)
}

func (u unflattenOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		u.inverseFlatten.forward(r, gy, gx)
	}
}
