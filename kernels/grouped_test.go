package kernels

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"convoy/internal/test/skip"
)

// drawConvolution returns a small convolution with groups of any width, and any window.
func drawConvolution(r *rand.Rand) Conv {
	oneOf := func(values ...int) int { return values[r.IntN(len(values))] }
	for {
		groups := oneOf(1, 2, 3, 5, 8, 13, 16, 35)
		s := Conv{
			C: groups * oneOf(1, 2, 3, 4, 8, 10, 17, 33), O: groups * oneOf(1, 2, 3, 4, 8, 10, 17, 50), Groups: groups,
			H: 1 + r.IntN(9), W: oneOf(1, 2, 5, 8, 11, 47, 270), KH: oneOf(1, 2, 3, 3, 5), KW: oneOf(1, 2, 3, 3, 11),
			StrideH: oneOf(1, 1, 2, 3), StrideW: oneOf(1, 1, 2, 4), PadH: r.IntN(4), PadW: r.IntN(4),
		}
		if s.Check() == nil && s.FLOPs() < 1e5 && s.In() < 2e4 {
			return s
		}
	}
}

func TestDrawnConvolutions(t *testing.T) {
	for seed := range 400 {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		s, n := drawConvolution(r), 1+r.IntN(3)
		t.Run(fmt.Sprintf("%+v×%d", s, n), func(t *testing.T) {
			skip.Case(t, seed < 24)
			checkConvolution(t, s, n, uint32(seed))
		})
	}
}
