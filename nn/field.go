package nn

import "math"

// A receptiveField is a receptive field: the rectangle of input pixels that a value depends on.
type receptiveField struct{ rows, columns axisField }

// An axisField is a field along one axis: its size, and how many pixels apart the fields of neighbouring
// values are.
type axisField struct{ size, stride int }

var singlePixelField = receptiveField{axisField{1, 1}, axisField{1, 1}}

// afterKernel returns the field of a value that is computed from a window.
func (f receptiveField) afterKernel(kernel, stride Sides) receptiveField {
	return receptiveField{f.rows.afterKernel(kernel.H, stride.H), f.columns.afterKernel(kernel.W, stride.W)}
}

// afterKernel stops growing before it overflows: paddings and strides can make a field far larger than any image.
func (e axisField) afterKernel(kernel, stride int) axisField {
	return axisField{min(e.size+(kernel-1)*e.stride, math.MaxInt32), min(e.stride*stride, math.MaxInt32)}
}

// union returns the field of a value that is computed from two others.
func (f receptiveField) union(g receptiveField) receptiveField {
	return receptiveField{f.rows.union(g.rows), f.columns.union(g.columns)}
}

func (e axisField) union(d axisField) axisField {
	return axisField{max(e.size, d.size), max(e.stride, d.stride)}
}

// maxSizeAndStride returns the larger size and the larger stride of the two axes.
func (f receptiveField) maxSizeAndStride() (size, stride int) {
	e := f.rows.union(f.columns)
	return e.size, e.stride
}
