package attention

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// softmaxColumns is the argument of the softmax loops. One call processes 16
// columns (tensor.MaxVectorFloats) of two [key][query] matrices, so each column
// is one query. internal/gen depends on the layout.
type softmaxColumns struct {
	attentionWeights, scores unsafe.Pointer
	rowStride, numKeys       uintptr // the row stride in bytes, and the number of rows (keys)
	scoreScale               float32
}

// softmaxKernels holds the softmax loops of one instruction set. softmax replaces the scores by
// softmax(scale·scores). softmaxGradient finds the gradient of the attention weights in the matrix
// scores, and replaces it by the gradient of the scores.
type softmaxKernels struct {
	softmax, softmaxGradient func(a *softmaxColumns)
}

var (
	softmaxLoops = isa.Table[softmaxKernels]{isa.Generic: {(*softmaxColumns).forward, (*softmaxColumns).backward}}
	softmaxArgs  = threads.NewLocal[softmaxColumns]()
)

// runSoftmaxLoop runs the forward or backward softmax loop on all columns of the scores, 16 at a time.
func runSoftmaxLoop(th *threads.Thread, loop func(*softmaxColumns), weights, scores gemm.Matrix, scale float32) {
	a := softmaxArgs.Of(th)
	for c := 0; c < scores.Pitch; c += tensor.MaxVectorFloats {
		*a = softmaxColumns{weights.Address(0, c), scores.Address(0, c), uintptr(4 * scores.Pitch), uintptr(scores.Rows), scale}
		loop(a)
	}
	*a = softmaxColumns{}
}

// MinSoftmaxExponent is the lower clamp for a scaled attention score, after the maximum is subtracted.
// Smaller attention weights would change no sum. But their products would be subnormal, which some
// processors compute slowly.
const MinSoftmaxExponent = -40

// forward is the portable reference for the assembly loop that computes the softmax of each column.
func (a *softmaxColumns) forward() {
	for c := range tensor.MaxVectorFloats {
		largest := *isa.Float32At(a.scores, 0, c)
		for r := range a.numKeys {
			if s := *isa.Float32At(a.scores, r*a.rowStride, c); s > largest {
				largest = s
			}
		}
		var sum float32
		for r := range a.numKeys {
			s := isa.Float32At(a.scores, r*a.rowStride, c)
			u := float32((*s - largest) * a.scoreScale)
			if MinSoftmaxExponent > u {
				u = MinSoftmaxExponent
			}
			scale, p := elementwise.ExpAsPowerOfTwoAndExpm1(u)
			*s = isa.FMA(p, scale, scale)
			sum += *s
		}
		inverse := 1 / sum
		for r := range a.numKeys {
			*isa.Float32At(a.scores, r*a.rowStride, c) *= inverse
		}
	}
}

// backward is the portable reference for the assembly loop that computes the softmax's gradient.
func (a *softmaxColumns) backward() {
	for c := range tensor.MaxVectorFloats {
		var mean float32
		for r := range a.numKeys {
			mean = isa.FMA(*isa.Float32At(a.attentionWeights, r*a.rowStride, c), *isa.Float32At(a.scores, r*a.rowStride, c), mean)
		}
		for r := range a.numKeys {
			g := isa.Float32At(a.scores, r*a.rowStride, c)
			*g = float32((*g-mean)**isa.Float32At(a.attentionWeights, r*a.rowStride, c)) * a.scoreScale
		}
	}
}
