package kernels

import "testing"

func TestMultiplications(t *testing.T) {
	const pairs = 32 * 64
	for _, c := range []struct {
		side, kernel, pad, groups int
		direct                    bool
		want                      [3]int
	}{
		{8, 3, 1, 1, true, [3]int{pairs * 9 * 64, pairs * 9 * 64, pairs * 9 * 64}},
		{8, 3, 1, 1, false, [3]int{pairs * 4 * 36, pairs * 4 * 36, pairs * 4 * 36}},
		{8, 3, 1, 2, false, [3]int{pairs * 2 * 36, pairs * 2 * 36, pairs * 2 * 36}},
		{7, 3, 1, 1, false, [3]int{pairs * (36 + 30 + 30 + 25), pairs * (36 + 30 + 30 + 25), pairs * 4 * 36}},
		{14, 3, 0, 1, false, [3]int{pairs * 9 * 36, pairs * 23 * 23, pairs * 9 * 36}},
		{8, 5, 2, 1, false, [3]int{pairs * 16 * 36, pairs * 16 * 36, pairs * 16 * 36}},
	} {
		s := Conv{C: 32, H: c.side, W: c.side, O: 64, KH: c.kernel, KW: c.kernel, StrideH: 1, StrideW: 1, PadH: c.pad, PadW: c.pad, Groups: c.groups}
		var got [3]int
		got[0], got[1], got[2] = NewConvolution(s, c.direct).Multiplications()
		if got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
