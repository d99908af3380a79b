package nn

import "math"

// A field is a receptive field: the rectangle of input pixels that a value depends on.
type field struct{ rows, columns extent }

// An extent is a field along one axis: its size, and how many pixels apart the fields of neighbouring
// values are.
type extent struct{ size, stride int }

var onePixel = field{extent{1, 1}, extent{1, 1}}

// after returns the field of a value that is computed from a window.
func (f field) after(kernel, stride Sides) field {
	return field{f.rows.after(kernel.H, stride.H), f.columns.after(kernel.W, stride.W)}
}

// after stops growing before it overflows: paddings and strides can make a field far larger than any image.
func (e extent) after(kernel, stride int) extent {
	return extent{min(e.size+(kernel-1)*e.stride, math.MaxInt32), min(e.stride*stride, math.MaxInt32)}
}

// wider returns the field of a value that is computed from two others.
func (f field) wider(g field) field { return field{f.rows.wider(g.rows), f.columns.wider(g.columns)} }

func (e extent) wider(d extent) extent { return extent{max(e.size, d.size), max(e.stride, d.stride)} }

// square returns the larger size and the larger stride of the two axes.
func (f field) square() (size, stride int) {
	e := f.rows.wider(f.columns)
	return e.size, e.stride
}
