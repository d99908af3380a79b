//go:build long

package main

import (
	"math"
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/nn"
)

// One fast turn does not make a rival the better one.
func TestBetterRival(t *testing.T) {
	steady, lucky := []float64{11, 21, 11}, []float64{10, 20, 30}
	for _, figures := range []map[string][]float64{{onnxRuntime: steady, openVINO: lucky}, {onnxRuntime: lucky, openVINO: steady}} {
		if got := betterRival(row{Figures: figures}); !slices.Equal(got, steady) {
			t.Errorf("%v: got %v", figures, got)
		}
	}
}

// Statistics do not count, and a tensor without a gradient counts only in the whole.
func TestRelativeErrors(t *testing.T) {
	tensors := make([]nn.Tensor, 4)
	for i := range tensors {
		tensors[i].Offset, tensors[i].Len = i, 1
	}
	tensors[3].Role = gradient.Statistic
	whole, each := relativeErrors(tensors, []float32{3, 1, 4, 9}, []float32{3, 4, 0, 1})
	if math.Abs(whole-1) > 1e-12 || !slices.Equal(each, []float64{0, 0.75}) {
		t.Errorf("whole %v, each %v", whole, each)
	}
}
