package kernels

import (
	"slices"
	"testing"

	"convoy/kernels/internal/test/kerneltest"
)

// Rows with whole vectors get the bits of single elements, which the generic loops compute.
func TestAdamAndApproach(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		const count, n, pitch = 3, 117, 120
		z := kerneltest.Noise(3)
		got := [][]float32{z.Floats(count * pitch), make([]float32, count*pitch), make([]float32, count*pitch)}
		want := [][]float32{slices.Clone(got[0]), slices.Clone(got[1]), slices.Clone(got[2])}
		s := Scalars{Scale: 0.7, LR: 0.01, Decay: 0.1, Own: [4]float32{3, 11}}
		for _, decoupled := range []bool{true, false, true} {
			grad := z.FloatsWithTiesAndZeros(count * n)
			Adam(&Block{Scalars: s, Rows: count, Len: n, Params: got[0], Slots: got[1:], First: 1, Pitch: pitch, Grad: grad, GradPitch: n}, 0.9, 0.99, 1e-8, decoupled)
			for i := range grad {
				Adam(&Block{Scalars: s, Rows: 1, Len: 1, Params: want[0], Slots: want[1:], First: 1 + i/n*pitch + i%n, Grad: grad[i:]}, 0.9, 0.99, 1e-8, decoupled)
			}
			kerneltest.AssertSameBits(t, "Adam", slices.Concat(got...), slices.Concat(want...))
		}
		Approach(got[0], got[1], 0.3)
		for i, x := range want[0] {
			want[1][i] += float32(0.3 * (x - want[1][i]))
		}
		kerneltest.AssertSameBits(t, "Approach", got[1], want[1])
	})
}
