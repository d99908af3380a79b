package nn

import (
	"fmt"

	"convoy/kernels"
)

// Unflatten undoes Flatten: it reads a flat vector as maps in the order [C][H][W].
type Unflatten struct{ Height, Width int }

func (l Unflatten) String() string { return fmt.Sprintf("Unflatten to %d×%d", l.Height, l.Width) }
func (Unflatten) kind() string     { return "unflatten" }

var unflattenForm = newForm(Unflatten{Height: 2, Width: 3}, Shape{12, 1, 1}, "Reads a flat vector as feature maps, like x.view(n, -1, height, width).",
	integer("height", 1, maxChannels, func(l *Unflatten) *int { return &l.Height }, "Rows of each map."),
	integer("width", 1, maxChannels, func(l *Unflatten) *int { return &l.Width }, "Columns of each map."),
)

func (l Unflatten) bind(_ *binder, in Shape) (operator, error) {
	pixels := l.Height * l.Width
	if in.pixels() != 1 || min(l.Height, l.Width) < 1 || in.C%pixels != 0 {
		return nil, fmt.Errorf("it takes a flat vector whose length is a multiple of %d", pixels)
	}
	return unflatten{flatten{Shape{in.C / pixels, l.Height, l.Width}}}, nil
}

type unflatten struct{ inverse flatten }

func (u unflatten) out() Shape     { return u.inverse.in }
func (u unflatten) traits() traits { return u.inverse.traits() }

func (u unflatten) forward(r *run, x, y kernels.Maps) {
	u.inverse.backward(r, y, x, x, y, false)
}

func (u unflatten) backward(r *run, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		u.inverse.forward(r, gy, gx)
	}
}
