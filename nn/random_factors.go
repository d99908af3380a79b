package nn

import (
	"fmt"

	"convoy/internal/numeric/rng"
	"convoy/kernels"
)

// randomFactors drops whole examples or whole channels.
type randomFactors struct {
	epilogue
	plan    *kernels.Gate
	rate    float32
	draws   int       // for each example: 1, or one for each channel
	word    int       // its place in an example's random words, which it shares with dropout
	factors []float32 // [N][C]
}

func newRandomFactors(b *binder, in Shape, rate float32, draws int) (operator, error) {
	d := &randomFactors{epilogue: epilogue{shape: in}, plan: kernels.NewGate(in.C, in.pixels()), rate: rate, draws: draws, word: b.drops}
	if rate == 0 {
		return d, nil
	}
	if draws > rng.MaxWords-b.drops {
		return nil, fmt.Errorf("the dropout layers before it use all %d random values of an example: put them after poolings, or take fewer", 2*rng.MaxWords)
	}
	b.drops += draws
	return d, nil
}

func (d *randomFactors) memory(cuts []int) (packed, activations int) {
	return d.plan.Bytes(cuts[len(cuts)-1]), floatBytes * cuts[len(cuts)-1] * d.shape.C
}

// draw sets what each channel of an example is multiplied by.
func (d *randomFactors) draw(r *run, example int, factors []float32) {
	var s rng.Stream
	factor, draws := float32(1), 0
	if r.training && d.rate > 0 {
		s, draws = rng.At(r.seed, rng.Dropout, uint64(r.step), uint64(r.first+example)), d.draws
		s.Skip(d.word)
	}
	for c := range factors {
		switch {
		case c >= draws:
		case s.Float32() < d.rate:
			factor = 0
		default:
			factor = 1 / (1 - d.rate)
		}
		factors[c] = factor
	}
}

func (d *randomFactors) forward(r *run, x, y kernels.Maps) {
	pixel := Shape{d.shape.C, 1, 1}
	d.factors = r.maps(&d.factors, pixel).V
	for i := range r.n {
		d.draw(r, i, example(d.factors, i, pixel))
	}
	d.plan.Forward(r.pool, d.factors, d.activation, x, d.shortcut, y)
}

func (d *randomFactors) backward(r *run, x, _, gy, gx kernels.Maps, add bool) {
	if d.activation.Kind != kernels.FusedIdentity {
		d.plan.BackwardFactors(r.pool, d.factors, d.activation, x, d.shortcut, gy, nil)
	}
	if gx.V != nil {
		d.plan.BackwardData(r.pool, d.factors, nil, gy, kernels.Sink{Maps: gx}, add)
	}
}
