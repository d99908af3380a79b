//go:build long

package lab

import (
	"slices"
	"testing"

	"convoy/kernels"
)

func TestLimit(t *testing.T) {
	if got, want := *newLimit(2e9, 1e9, 4, 8e9, 2), (Limit{ArithmeticBound, 2e9, 1e9, 8e9, 0.5, 0.25}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if got, want := *newLimit(2e9, 1e9, 4, 1e9, 2), (Limit{MemoryBound, 2e9, 1e9, 1e9, 1, 0.5}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestTrainingLimitCountsEachLayerButNotTheImagesGradient(t *testing.T) {
	first, inner := Layer{Batch: 2, Linear: &kernels.Linear{I: 8, O: 4}}, Layer{Batch: 4, Linear: &kernels.Linear{I: 4, O: 4}}
	measured := limits{}
	for _, l := range []Layer{first, inner} {
		measured[l.geometry()] = LayerResult{
			Layer: l, Forward: KernelRate{Limit: &Limit{Seconds: 1}},
			BackwardData: KernelRate{Limit: &Limit{Seconds: 2}}, BackwardWeights: KernelRate{Limit: &Limit{Seconds: 4}},
		}
	}
	if got, want := measured.training([]Layer{first, inner, inner}), 1/(5.0/2+2*7.0/4); got != want {
		t.Errorf("%v images/s, want %v", got, want)
	}
}

// The parts together touch each line once, also if there are more parts than lines.
func TestTrafficMovesEachLine(t *testing.T) {
	for _, parts := range []int{1, 3, 40} {
		in, out, lines := make([]float32, 5*lineFloats+1), make([]float32, 7*lineFloats-3), 0
		in[5*lineFloats] = 1
		found, moved := 0, reading(in, nil).writing(out)
		for part := range parts {
			clear(out)
			found += int(min(moved.move(part, parts), 1))
			lines += len(slices.DeleteFunc(slices.Clone(out), func(x float32) bool { return x == 0 }))
		}
		if found != 1 || lines != 7 {
			t.Errorf("%d parts read the last line %d times, and wrote %d lines", parts, found, lines)
		}
	}
}

func TestCallsCountOperationsAndBytes(t *testing.T) {
	for _, c := range []struct {
		kernel, stride     int
		direct             bool
		operations, floats [3]int
	}{
		{3, 1, true, [3]int{9 * 64, 9 * 64, 9 * 64}, [3]int{2*64*48 + 9*512, 2*64*48 + 9*512, 2*64*48 + 9*512}},
		{3, 1, false, [3]int{4 * 36, 4 * 36, 4 * 36}, [3]int{2*64*48 + 9*512, 2*64*48 + 9*512, 2*64*48 + 9*512}},
		{1, 2, false, [3]int{16, 16, 16}, [3]int{2*16*48 + 512, 2*(16*32+64*16) + 512, 2*16*48 + 512}},
	} {
		s := kernels.Conv{C: 16, H: 8, W: 8, O: 32, KH: c.kernel, KW: c.kernel, StrideH: c.stride, StrideW: c.stride, PadH: c.kernel / 2, PadW: c.kernel / 2, NoBias: true}
		calls := Layer{Model: "resnet20", Batch: 2, Conv: &s}.calls(nil, KernelOptions{Direct: c.direct})
		for i, got := range calls[forward:] {
			if got.operations != 2*2*512*c.operations[i] || got.bytes() != 4*c.floats[i] {
				t.Errorf("%+v, direction %d: %d operations, %d bytes", c, i, got.operations, got.bytes())
			}
		}
	}
}
