package nn

import "convoy/kernels"

// Flatten makes one vector of an image, in the order [C][H][W], as PyTorch's does.
type Flatten struct{}

func (Flatten) String() string { return "Flatten" }
func (Flatten) kind() string   { return "flatten" }

var flattenForm = newForm(Flatten{}, Shape{2, 3, 4}, "Flattens each example's feature maps into one vector.")

func (Flatten) bind(_ *binder, in Shape) (operator, error) { return flatten{in}, nil }

type flatten struct{ in Shape }

func (f flatten) out() Shape             { return Shape{f.in.Len(), 1, 1} }
func (f flatten) traits() traits         { return traits{view: f.in.C == 1 || f.in.pixels() == 1} }
func (f flatten) window() (Sides, Sides) { return Sides{f.in.H, f.in.W}, both(1) }

// forward copies nothing if the values already have the vector's order.
func (f flatten) forward(r *run, x, y kernels.Maps) {
	if !same(x, y) {
		kernels.MapsToNCHW(r.pool, r.n, f.in.C, f.in.pixels(), x, y.V)
	}
}

func (f flatten) backward(r *run, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil && !same(gy, gx) {
		kernels.NCHWToMaps(r.pool, r.n, f.in.C, f.in.pixels(), gy.V, gx)
	}
}
