package kernels

import "unsafe"

// A depthwiseRow is the argument of a loop that computes some tiles of an output row of a
// depthwise convolution with a square kernel. For each pixel q and channel c:
//
//	sum       = Σ in[i][q·stride+j][c] · w[i][j][c], one FMA chain from +0 over (i, j)
//	out[q][c] = min(high, max(low, bias[c] + sum))
//
// The loop loads each input once for all pixels of a tile that it reaches. Steps are in bytes.
// internal/gen depends on the layout.
type depthwiseRow struct {
	in                [maxDepthwise]unsafe.Pointer // of each kernel row, with the zeros on its left
	weights, out      unsafe.Pointer               // weights is the bias, followed by the taps
	inPixel, outPixel uintptr
	tap               uintptr // from the bias to the first tap, and from each tap to the next
	channels          uintptr // a multiple of 16
	tiles             uintptr // at least 1
	low, high         float32
}

// The loops have kernels of 3×3 and 5×5, strides of 1 and 2, and tiles of a few pixels.
const (
	maxDepthwise       = 5
	maxDepthwiseStride = 2
	maxDepthwiseTile   = 7
)

// depthwiseLoops are the loops of one kernel and stride, by the pixels of a tile.
type depthwiseLoops [maxDepthwiseTile + 1]func(a *depthwiseRow)

// depthwiseVectors are the loops by kernel and stride.
type depthwiseVectors struct {
	depthwise [maxDepthwise + 1][maxDepthwiseStride + 1]depthwiseLoops
}

var genericDepthwise = func() (v depthwiseVectors) {
	for kernel := 3; kernel <= maxDepthwise; kernel += 2 {
		for stride := 1; stride <= maxDepthwiseStride; stride++ {
			for pixels := range v.depthwise[kernel][stride] {
				v.depthwise[kernel][stride][pixels] = func(a *depthwiseRow) {
					for q := range uintptr(pixels) * a.tiles {
						a.pixel(uintptr(kernel), uintptr(stride), q)
					}
				}
			}
		}
	}
	return v
}()

func (a *depthwiseRow) pixel(kernel, stride, q uintptr) {
	for c := range int(a.channels) {
		var sum float32
		for i := range kernel {
			for j := range kernel {
				sum = fma(*element(a.in[i], (q*stride+j)*a.inPixel, c), *element(a.weights, (1+i*kernel+j)*a.tap, c), sum)
			}
		}
		if sum = *element(a.weights, 0, c) + sum; a.low > sum {
			sum = a.low
		}
		if a.high < sum {
			sum = a.high
		}
		*element(a.out, q*a.outPixel, c) = sum
	}
}
