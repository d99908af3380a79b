package attention

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/matrix"
	"convoy/kernels/internal/tensor"
)

// softmaxColumns is the argument of the inner loops, which go down tensor.VectorGroup columns of
// two matrices. internal/gen depends on the layout.
type softmaxColumns struct {
	weights, scores unsafe.Pointer
	pitch, rows     uintptr // pitch is in bytes
	scale           float32
}

// softmaxVectors are the inner loops. softmax replaces the scores by the softmax of scale times
// them. softmaxGradient replaces the gradient of the weights, in scores, by that of the scores.
type softmaxVectors struct {
	softmax, softmaxGradient func(a *softmaxColumns)
}

var (
	softmaxLoops = isa.Table[softmaxVectors]{isa.Generic: {(*softmaxColumns).forward, (*softmaxColumns).backward}}
	softmaxArgs  = threads.NewLocal[softmaxColumns]()
)

// softmax runs a loop on all columns.
func softmax(th *threads.Thread, loop func(*softmaxColumns), weights, scores matrix.Matrix, scale float32) {
	a := softmaxArgs.Of(th)
	for c := 0; c < scores.Pitch; c += tensor.VectorGroup {
		*a = softmaxColumns{weights.At(0, c), scores.At(0, c), uintptr(4 * scores.Pitch), uintptr(scores.Rows), scale}
		loop(a)
	}
	*a = softmaxColumns{}
}

// lowestExponent bounds how far a scaled score counts as below the largest. Smaller weights would
// change no sum, but their products would be subnormal, which some processors compute slowly.
const lowestExponent = -40

func (a *softmaxColumns) forward() {
	for c := range tensor.VectorGroup {
		largest := *isa.At(a.scores, 0, c)
		for r := range a.rows {
			if s := *isa.At(a.scores, r*a.pitch, c); s > largest {
				largest = s
			}
		}
		var sum float32
		for r := range a.rows {
			s := isa.At(a.scores, r*a.pitch, c)
			u := float32((*s - largest) * a.scale)
			if lowestExponent > u {
				u = lowestExponent
			}
			scale, p := elementwise.ExpParts(u)
			*s = isa.FMA(p, scale, scale)
			sum += *s
		}
		inverse := 1 / sum
		for r := range a.rows {
			*isa.At(a.scores, r*a.pitch, c) *= inverse
		}
	}
}

func (a *softmaxColumns) backward() {
	for c := range tensor.VectorGroup {
		var mean float32
		for r := range a.rows {
			mean = isa.FMA(*isa.At(a.weights, r*a.pitch, c), *isa.At(a.scores, r*a.pitch, c), mean)
		}
		for r := range a.rows {
			g := isa.At(a.scores, r*a.pitch, c)
			*g = float32((*g-mean)**isa.At(a.weights, r*a.pitch, c)) * a.scale
		}
	}
}
