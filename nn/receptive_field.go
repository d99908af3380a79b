package nn

import "math"

// A receptiveField describes the rectangle of input pixels that one value of a
// feature map depends on.
type receptiveField struct{ rows, columns axisReceptiveField }

// An axisReceptiveField is a receptive field along one axis. size is its length in input
// pixels, and stride is the distance in input pixels between the receptive
// fields of neighbouring values.
type axisReceptiveField struct{ size, stride int }

var singlePixelReceptiveField = receptiveField{axisReceptiveField{1, 1}, axisReceptiveField{1, 1}}

// afterKernel returns the receptive field after a convolution or pooling with
// the given kernel size and stride.
func (f receptiveField) afterKernel(kernel, stride Sides) receptiveField {
	return receptiveField{f.rows.afterKernel(kernel.H, stride.H), f.columns.afterKernel(kernel.W, stride.W)}
}

// afterKernel returns the receptive field along one axis after a convolution or
// pooling. The result saturates at math.MaxInt32, because paddings and strides
// can make a receptive field far larger than any image.
func (a axisReceptiveField) afterKernel(kernel, stride int) axisReceptiveField {
	return axisReceptiveField{min(a.size+(kernel-1)*a.stride, math.MaxInt32), min(a.stride*stride, math.MaxInt32)}
}

// union returns the receptive field of a value that combines two branches with
// the receptive fields f and g: the larger size and stride on each axis.
func (f receptiveField) union(g receptiveField) receptiveField {
	return receptiveField{f.rows.union(g.rows), f.columns.union(g.columns)}
}

func (a axisReceptiveField) union(d axisReceptiveField) axisReceptiveField {
	return axisReceptiveField{max(a.size, d.size), max(a.stride, d.stride)}
}

// maxSizeAndStride returns the receptive field's size and stride in input
// pixels. Each is the maximum over the vertical and the horizontal axis.
func (f receptiveField) maxSizeAndStride() (size, stride int) {
	e := f.rows.union(f.columns)
	return e.size, e.stride
}
