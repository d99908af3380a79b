package gpu

import (
	"convoy/kernels"
	"convoy/kernels/internal/split"
)

// A FullyConnected computes a fully connected layer like a kernels.FullyConnected. It reads the weights [O][I]
// in place, so it needs no packing.
type FullyConnected struct {
	shape kernels.Linear
	// asConvolution is the layer as a 1×1 convolution of single pixels, whose weight gradient has the same order.
	asConvolution *Convolution
}

// NewFullyConnected plans the layer s.
func NewFullyConnected(s kernels.Linear) *FullyConnected {
	conv := kernels.Conv{C: s.I, H: 1, W: 1, O: s.O, KH: 1, KW: 1, StrideH: 1, StrideW: 1}
	return &FullyConnected{s, NewConvolution(conv, kernels.NewConvolution(conv, true))}
}

// Forward computes y for n examples, as kernels.FullyConnected.Forward does.
func (l *FullyConnected) Forward(s *Stream, n int, x, w, b []float32, relu bool, y []float32) {
	l.multiply(s, n, l.shape.I, l.shape.O, x, w, kInnermost, epilogue{bias: b, appliesReLU: relu}, y)
}

// BackwardData computes gx for n examples, as kernels.FullyConnected.BackwardData does.
func (l *FullyConnected) BackwardData(s *Stream, n int, gy, w, gx []float32) {
	l.multiply(s, n, l.shape.O, l.shape.I, gy, w, kOutermost, epilogue{}, gx)
}

func (l *FullyConnected) multiply(s *Stream, n, inputs, outputs int, x, w []float32, wLayout layout, e epilogue, y []float32) {
	g := gemm{
		m: n, n: outputs, rowsPerExample: 1, epilogue: e, blocks: singleSum(s, inputs, func(int, int) int { return split.MaxKBlockSize }),
		a: matrix{values: x, stride: inputs}, aLayout: kInnermost, b: matrix{values: w, stride: l.shape.I}, bLayout: wLayout, c: matrix{values: y, stride: outputs},
	}
	g.run(s)
}

// BackwardWeights computes gw, and gb unless that is nil, as kernels.FullyConnected.BackwardWeights does.
func (l *FullyConnected) BackwardWeights(s *Stream, x, gy []float32, cuts []int, gw, gb []float32) {
	l.asConvolution.BackwardWeights(s, Maps{V: x, Pitch: l.shape.I}, Maps{V: gy, Pitch: l.shape.O}, cuts, gw, gb)
}
