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

func (s Conv) OutH() int    { return (s.H+2*s.PadH+s.ExtraH-s.KH)/s.StrideH + 1 }
func (s Conv) OutW() int    { return (s.W+2*s.PadW+s.ExtraW-s.KW)/s.StrideW + 1 }
func (s Conv) In() int      { return s.C * s.H * s.W }
func (s Conv) Out() int     { return s.O * s.OutH() * s.OutW() }
func (s Conv) Weights() int { return s.O * (s.C / s.GroupCount()) * s.KH * s.KW }
func (s Conv) FLOPs() int   { return 2 * s.Weights() * s.OutH() * s.OutW() }

// Multiplications returns the multiply-adds of each direction by the definition.
func (s Conv) Multiplications() (forward, backwardData, backwardWeights int) {
	return s.FLOPs() / 2, s.FLOPs() / 2, s.FLOPs() / 2
}

// GroupCount is the number of groups.
func (s Conv) GroupCount() int { return max(s.Groups, 1) }

// Depthwise reports whether each of several channels is a group with one output.
func (s Conv) Depthwise() bool { return s.Groups > 1 && s.Groups == s.C && s.Groups == s.O }

// Pointwise reports whether pixel p of the output depends only on pixel p of the input.
func (s Conv) Pointwise() bool {
	return s.KH*s.KW == 1 && s.StrideH == 1 && s.StrideW == 1 && s.PadH+s.ExtraH == 0 && s.PadW+s.ExtraW == 0
}

// DirectName returns the name of the algorithms that compute s by its definition.
func (s Conv) DirectName() string {
	if s.KH*s.KW == 1 {
		return "1×1"
	}
	return "direct"
}

// Group is the convolution of one group.
func (s Conv) Group() Conv {
	s.C, s.O, s.Groups = s.C/s.GroupCount(), s.O/s.GroupCount(), 0
	return s
}

// Examples returns how many examples of size elements there are in n elements, and panics if
// the last is incomplete.
func Examples(op, name string, n, size int) int {
	if n%size != 0 {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements, no multiple of %d an example", op, name, n, size))
	}
	return n / size
}

// Length panics unless tensor name has want elements.
func Length(op, name string, got, want int) {
	if got != want {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements, want %d", op, name, got, want))
	}
}

// AtLeast panics unless tensor name has want elements or more.
func AtLeast(op, name string, got, want int) {
	if got < want {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements, want %d or more", op, name, got, want))
	}
}

// LastCut returns the number of examples, which is the last of the cuts. It panics unless cuts
// are the boundaries of a power of two of micro-batches with at least one example in total.
func LastCut(op string, cuts []int) int {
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

// A PhaseOf is a phase along one axis.
type PhaseOf struct {
	To, N         int // the first input position, and how many there are, a stride apart
	First         int // the first output position that reaches to
	Taps, LastTap int // kernel positions, and the last of them
}

// PhaseLines returns the phases along one axis that have input positions and taps.
func PhaseLines(size, kernel, stride, pad int) (lines []PhaseOf) {
	for a := range min(stride, kernel) {
		q := (pad - a + stride - 1) / stride
		if to, taps := q*stride+a-pad, (kernel-1-a)/stride+1; to < size {
			lines = append(lines, PhaseOf{To: to, N: (size-1-to)/stride + 1, First: q - (taps - 1), Taps: taps, LastTap: a + (taps-1)*stride})
		}
	}
	return lines
}
