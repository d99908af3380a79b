package kernels

import (
	"slices"
	"testing"

	"convoy/kernels/internal/test/kerneltest"
)

// TestPositionsOfTheTrainedSize are not interpolated, so they enter the tokens exactly.
func TestPositionsOfTheTrainedSize(t *testing.T) {
	const c, side, tokens = 19, 3, 10
	random, e := kerneltest.Noise(1), NewPositions(c, side, side, side)
	class, embedding, x := random.Floats(c), random.Floats(tokens*c), random.Floats((tokens-1)*c)
	want, y := slices.Concat(class, x), kerneltest.NaNBuffer(tokens*c)
	kerneltest.AddInto(want, embedding)
	e.Pack(class, embedding)
	e.Forward(newPool(t, 1), 1, Maps{x, c}, Maps{y, c})
	kerneltest.AssertSameBits(t, "tokens", y, want)
}

// TestPositionsGradientInHalves has the same bits however the micro-batches are divided among callers.
func TestPositionsGradientInHalves(t *testing.T) {
	const c, size = 5, 5 * 7
	random, e := kerneltest.Noise(2), NewPositions(c, 2, 3, 4)
	gy := random.Floats(5 * size)
	halves := slices.Clone(e.Backward([]int{0, 2, 2}, Maps{gy, c}))
	kerneltest.AddInto(halves, e.Backward([]int{0, 1, 3}, Maps{gy[2*size:], c}))
	kerneltest.AssertSameBits(t, "gradient", halves, e.Backward([]int{0, 2, 2, 3, 5}, Maps{gy, c}))
}
