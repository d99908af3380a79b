package nn

import (
	"fmt"

	"convoy/internal/numeric/rng"
	"convoy/kernels"
)

// StochasticDepth sets all values of an example to 0 with probability Rate during training, and
// divides those of the other examples by 1 − Rate. At the end of a Residual's layers it drops
// that branch (Huang et al., "Deep networks with stochastic depth", 2016). It is torchvision's
// StochasticDepth in mode "row", and timm's DropPath. Which examples are dropped depends only on
// the seed, the step, the example's position in the batch, and the layer's place in the network.
//
// If the layers before it are all frozen, it drops nothing. Like their normalisations, it then
// works as in an evaluation, so a frozen backbone gives an image the same features in every step.
type StochasticDepth struct {
	Rate float32 // from 0 to below 1
}

func (l StochasticDepth) String() string { return fmt.Sprintf("StochasticDepth %v", l.Rate) }
func (StochasticDepth) kind() string     { return "stochastic_depth" }

var stochasticDepthForm = newForm(StochasticDepth{Rate: 0.4}, Shape{5, 2, 3}, "Stochastic depth (DropPath): zeroes random examples during training, except after frozen layers. Put it last in a residual block's layers.",
	number("rate", "from 0 to below 1", func(v float32) bool { return v >= 0 && v < 1 }, func(l *StochasticDepth) *float32 { return &l.Rate }, "Probability that an example is dropped."),
)

func (l StochasticDepth) bind(b *binder, in Shape) (operator, error) {
	if !(l.Rate >= 0 && l.Rate < 1) {
		return nil, fmt.Errorf("a rate of %v: want one from 0 to below 1", l.Rate)
	}
	d := &stochasticDepth{epilogue: epilogue{shape: in}, plan: kernels.NewGate(in.C, in.pixels()), word: b.drops}
	if frozen := b.params > 0 && !b.below; frozen || l.Rate == 0 {
		return d, nil
	}
	if b.drops == rng.MaxWords {
		return nil, fmt.Errorf("the dropout layers before it use all %d random values of an example: put them after poolings, or take fewer", 2*rng.MaxWords)
	}
	d.rate = l.Rate
	b.drops++
	return d, nil
}

type stochasticDepth struct {
	epilogue
	plan    *kernels.Gate
	rate    float32
	word    int       // its place in an example's random words, which it shares with dropout
	factors []float32 // [N][C]
}

func (d *stochasticDepth) memory(cuts []int) (packed, activations int) {
	return d.plan.Bytes(cuts[len(cuts)-1]), floatBytes * cuts[len(cuts)-1] * d.shape.C
}

// factor returns what an example is multiplied by.
func (d *stochasticDepth) factor(r *run, example int) float32 {
	if !r.training || d.rate == 0 {
		return 1
	}
	s := rng.At(r.seed, rng.Dropout, uint64(r.step), uint64(r.first+example))
	if s.Skip(d.word); s.Float32() < d.rate {
		return 0
	}
	return 1 / (1 - d.rate)
}

func (d *stochasticDepth) forward(r *run, x, y kernels.Maps) {
	pixel := Shape{d.shape.C, 1, 1}
	d.factors = r.maps(&d.factors, pixel).V
	for i := range r.n {
		factor, channels := d.factor(r, i), example(d.factors, i, pixel)
		for c := range channels {
			channels[c] = factor
		}
	}
	d.plan.Forward(r.pool, d.factors, d.activation, x, d.shortcut, y)
}

func (d *stochasticDepth) backward(r *run, x, _, gy, gx kernels.Maps, add bool) {
	if d.activation.Kind != kernels.FusedIdentity {
		d.plan.BackwardFactors(r.pool, d.factors, d.activation, x, d.shortcut, gy, nil)
	}
	if gx.V != nil {
		d.plan.BackwardData(r.pool, d.factors, nil, gy, kernels.Sink{Maps: gx}, add)
	}
}
