package kernels

import "testing"

// TestMeasureChannelsKeepsTheBits compares plans that share their measurements with plans that
// measure by themselves. The plans have equal and different foldings and pieces.
func TestMeasureChannelsKeepsTheBits(t *testing.T) {
	const area, pitch = 90, 320
	ends, cuts := []int{5, 24, 96, 128, 136, 288, 320}, []int{0, 0, 1, 1, 5}
	random := noise(3)
	x, shift := Maps{random.floats(5 * area * pitch), pitch}, random.floats(pitch)
	results := func(p *Pool, n *Normalisation) []float32 {
		y, statistics := stale(5*area*n.c), stale(2*n.c)
		n.Forward(p, cuts, nil, shift[:n.c], FusedActivation{}, x, Maps{}, Maps{y, n.c})
		n.Statistics(nil, statistics[:n.c], statistics[n.c:])
		return append(y, statistics...)
	}
	plan := func(c int) *Normalisation { return NewNormalisation(Norm{C: c, Pixels: area, Epsilon: 1e-5}) }
	var want [][]float32
	for _, c := range ends {
		want = append(want, results(newPool(t, 1), plan(c)))
	}
	threads := 1
	eachImpl(t, func(t *testing.T) {
		p, first := newPool(t, threads), 0
		threads += 4
		var plans []*Normalisation
		for _, c := range ends {
			plans = append(plans, plan(c))
		}
		for i, end := range ends {
			MeasureChannels(p, plans[i:], cuts, x, first, end)
			if !plans[i].measured {
				t.Errorf("the plan of %d channels would measure again", end)
			}
			sameBits(t, name(end), results(p, plans[i]), want[i])
			first = end
		}
	})
}
