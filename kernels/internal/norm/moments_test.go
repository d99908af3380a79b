package norm

import (
	"fmt"
	"testing"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/test/kerneltest"
)

// TestMeasureChannelsKeepsTheBits compares plans that share their measurements with plans that
// measure by themselves. The plans have equal and different foldings and pieces.
func TestMeasureChannelsKeepsTheBits(t *testing.T) {
	const area, pitch = 90, 320
	ends, cuts := []int{5, 24, 96, 128, 136, 288, 320}, []int{0, 0, 1, 1, 5}
	random := kerneltest.Noise(3)
	x, shift := tensor.Maps{V: random.Floats(5 * area * pitch), Pitch: pitch}, random.Floats(pitch)
	results := func(p *threads.Pool, n *Normalisation) []float32 {
		y, statistics := kerneltest.NaNBuffer(5*area*n.numChannels), kerneltest.NaNBuffer(2*n.numChannels)
		n.Forward(p, cuts, nil, shift[:n.numChannels], Activation{}, x, tensor.Maps{}, tensor.Maps{V: y, Pitch: n.numChannels})
		n.WriteSumsForRunningStats(nil, statistics[:n.numChannels], statistics[n.numChannels:])
		return append(y, statistics...)
	}
	plan := func(c int) *Normalisation { return NewNormalisation(Shape{C: c, Pixels: area, Epsilon: 1e-5}) }
	var want [][]float32
	for _, c := range ends {
		want = append(want, results(kerneltest.NewPool(t, 1), plan(c)))
	}
	threads := 1
	kerneltest.EachISA(t, func(t *testing.T) {
		p, first := kerneltest.NewPool(t, threads), 0
		threads += 4
		var plans []*Normalisation
		for _, c := range ends {
			plans = append(plans, plan(c))
		}
		for i, end := range ends {
			ComputeSharedBatchMoments(p, plans[i:], func(n *Normalisation) *Normalisation { return n }, cuts, x, first, end)
			if !plans[i].momentsPrecomputed {
				t.Errorf("the plan of %d channels would measure again", end)
			}
			kerneltest.AssertSameBits(t, fmt.Sprint(end), results(p, plans[i]), want[i])
			first = end
		}
	})
}
