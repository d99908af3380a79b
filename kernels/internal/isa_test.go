package internal_test

import (
	"math/big"
	"testing"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/test/kerneltest"
)

// TestFMA compares with exact arithmetic, over the whole range of exponents.
func TestFMA(t *testing.T) {
	skip.Under(t, skip.Bochs, "runs no assembly")
	z := kerneltest.Noise(1)
	scales := []float32{1, 1e-45, 3e-39, 1e-20, 1e19, 1.5, 1 << 24, 1.0 / (1 << 24), 1.0 / (1 << 25)}
	for i := range 200000 {
		x, y, v := z.Next()*scales[i%9], z.Next()*scales[i/9%9], z.Next()*scales[i/81%9]
		if i%7 == 0 {
			v = -float32(float64(x) * float64(y))
		}
		checkFMA(t, x, y, v)
	}
}

// TestFMAHalfway has sums that lie halfway between two float32 only after rounding to float64.
func TestFMAHalfway(t *testing.T) {
	for _, sign := range []float32{1, -1} {
		checkFMA(t, 1+0x1p-12, 1+0x1p-12, sign*0x1p-60)
		checkFMA(t, 1+0x1p-12, 1+0x3p-12, sign*0x1p-60)
		checkFMA(t, sign*0x1.000002p-75, 0x1.fffffcp-76, 0x1.000004p-127) // a denormal result
	}
}

func checkFMA(t *testing.T, x, y, z float32) {
	exact := new(big.Float).SetPrec(400).Mul(big.NewFloat(float64(x)), big.NewFloat(float64(y)))
	exact.Add(exact, big.NewFloat(float64(z)))
	want, _ := exact.Float32()
	if got := isa.FMA(x, y, z); got != want {
		t.Fatalf("fma(%g, %g, %g) = %g, want %g", x, y, z, got, want)
	}
}
