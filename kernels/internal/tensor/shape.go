package tensor

import "fmt"

// Conv is the shape of an undilated convolution, as kernels.Conv describes it.
type Conv struct {
	C, H, W, O, KH, KW           int
	StrideH, StrideW, PadH, PadW int
	ExtraH, ExtraW               int
	Groups                       int
	NoBias                       bool
}

func (s Conv) OutH() int           { return (s.H+2*s.PadH+s.ExtraH-s.KH)/s.StrideH + 1 }
func (s Conv) OutW() int           { return (s.W+2*s.PadW+s.ExtraW-s.KW)/s.StrideW + 1 }
func (s Conv) InputElements() int  { return s.C * s.H * s.W }
func (s Conv) OutputElements() int { return s.O * s.OutH() * s.OutW() }
func (s Conv) NumWeights() int     { return s.O * (s.C / s.GroupCount()) * s.KH * s.KW }
func (s Conv) FLOPs() int          { return 2 * s.NumWeights() * s.OutH() * s.OutW() }

// MultiplyAddsPerExample returns the multiply-adds for one example in each of the three passes of a direct
// convolution.
func (s Conv) MultiplyAddsPerExample() (forward, backwardData, backwardWeights int) {
	return s.FLOPs() / 2, s.FLOPs() / 2, s.FLOPs() / 2
}

// GroupCount returns the number of groups of the convolution, which is 1 if Groups is unset.
func (s Conv) GroupCount() int { return max(s.Groups, 1) }

// IsDepthwise reports whether the convolution has several groups that each have one input and one output
// channel.
func (s Conv) IsDepthwise() bool { return s.Groups > 1 && s.Groups == s.C && s.Groups == s.O }

// IsPointwise reports whether pixel p of the output depends only on pixel p of the input.
func (s Conv) IsPointwise() bool {
	return s.KH*s.KW == 1 && s.StrideH == 1 && s.StrideW == 1 && s.PadH+s.ExtraH == 0 && s.PadW+s.ExtraW == 0
}

// DirectAlgorithmName returns the display name of the direct convolution algorithm for s: "1×1" or "direct".
func (s Conv) DirectAlgorithmName() string {
	if s.KH*s.KW == 1 {
		return "1×1"
	}
	return "direct"
}

// SingleGroupShape returns the shape of a single group of the grouped convolution s.
func (s Conv) SingleGroupShape() Conv {
	s.C, s.O, s.Groups = s.C/s.GroupCount(), s.O/s.GroupCount(), 0
	return s
}

// CountExamples returns how many examples a tensor with the given number of elements
// holds. It panics if that number is not a multiple of exampleSize.
func CountExamples(op, name string, elements, exampleSize int) int {
	if elements%exampleSize != 0 {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements, no multiple of %d an example", op, name, elements, exampleSize))
	}
	return elements / exampleSize
}

// CheckLength panics unless got equals want. got is the length of the argument name of the operation op.
func CheckLength(op, name string, got, want int) {
	if got != want {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements, want %d", op, name, got, want))
	}
}

// CheckMinLength panics if got is less than want. got is the length of the argument name of the
// operation op.
func CheckMinLength(op, name string, got, want int) {
	if got < want {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements, want %d or more", op, name, got, want))
	}
}

// CheckedBatchSize validates the micro-batch boundaries cuts, and returns the number of examples, which is the
// last boundary. It panics unless the boundaries start at 0 and never decrease, the number of
// micro-batches is a power of two, and there is at least one example.
func CheckedBatchSize(op string, cuts []int) int {
	m := len(cuts) - 1
	ok := m >= 1 && m&(m-1) == 0 && cuts[0] == 0 && cuts[m] > 0
	for i := 0; ok && i < m; i++ {
		ok = cuts[i] <= cuts[i+1]
	}
	if !ok {
		panic(fmt.Sprintf("kernels: %s: cuts %v are not the boundaries of a power of two of micro-batches over at least one example", op, cuts))
	}
	return cuts[m]
}

// A BackwardDataStridePhase describes one phase of a strided convolution's backward-data pass along one axis.
// A phase is the input positions that are congruent modulo the stride. The same kernel taps reach all of
// them, so their gradient is a convolution of stride 1 over the output gradient.
type BackwardDataStridePhase struct {
	FirstInputPosition, NumInputPositions int // the first input position of the phase, and the number of its positions, a stride apart
	FirstOutputPosition                   int // the first output position that contributes to the phase's first input position
	NumTaps, LastTap                      int // the number of kernel taps that reach the phase, and the index of the last one
}

// BackwardDataStridePhases splits one axis of a strided convolution's input into phases, one for each
// remainder modulo the stride. It omits the phases that have no input position or no kernel tap.
func BackwardDataStridePhases(size, kernel, stride, pad int) (phases []BackwardDataStridePhase) {
	for a := range min(stride, kernel) {
		q := (pad - a + stride - 1) / stride
		if to, taps := q*stride+a-pad, (kernel-1-a)/stride+1; to < size {
			phases = append(phases, BackwardDataStridePhase{FirstInputPosition: to, NumInputPositions: (size-1-to)/stride + 1, FirstOutputPosition: q - (taps - 1), NumTaps: taps, LastTap: a + (taps-1)*stride})
		}
	}
	return phases
}
