package nn

import (
	"fmt"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/rng"
	"convoy/kernels"
)

// Dropout sets each value to 0 with probability Rate during training, and divides the
// others by 1 − Rate (Srivastava et al., "Dropout: a simple way to prevent neural
// networks from overfitting", 2014). Which values are dropped depends only on the seed,
// the step, the example's position in the batch, and the value's place in the network.
type Dropout struct {
	Rate float32 // from 0 to below 1
}

func (l Dropout) String() string { return fmt.Sprintf("Dropout %v", l.Rate) }
func (Dropout) kind() string     { return "dropout" }

var dropoutForm = newForm(Dropout{Rate: 0.4}, Shape{5, 2, 3}, "Dropout: sets random values to 0 during training.",
	dropRate(func(l *Dropout) *float32 { return &l.Rate }, "Probability that a value is dropped."),
)

// dropRate is the attribute that says how often a layer drops values.
func dropRate[L Layer](field func(*L) *float32, meaning string) attribute[L] {
	return number("rate", "from 0 to below 1", func(v float32) bool { return checkRate(v) == nil }, field, meaning)
}

func checkRate(rate float32) error {
	if !(rate >= 0 && rate < 1) {
		return fmt.Errorf("a rate of %v: want one from 0 to below 1", rate)
	}
	return nil
}

// dropSteps is the resolution of a rate: each value uses 16 random bits.
const dropSteps = 1 << 16

func (l Dropout) bind(b *binder, in Shape) (operator, error) {
	if err := checkRate(l.Rate); err != nil {
		return nil, err
	}
	words := (in.Len() + 1) / 2
	if words > rng.MaxWords-b.drops { // all layers share an example's stream
		return nil, fmt.Errorf("the dropout layers up to this one have %d values, the limit is %d: put them after poolings, or take fewer", 2*b.drops+in.Len(), 2*rng.MaxWords)
	}
	d := &dropout{shape: in, rate: l.Rate, least: uint32(l.Rate * dropSteps), words: b.drops}
	d.drawTask = d.draw
	b.drops += words
	return d, nil
}

type dropout struct {
	shape Shape
	rate  float32
	least uint32 // a value stays if its random bits are at least this
	words int    // random words for each example that earlier layers use

	keep     []uint8 // whether a value stays, in the order of the maps
	run      *run    // while the mask is drawn
	drawTask func(example int)
}

func (d *dropout) out() Shape     { return d.shape }
func (d *dropout) traits() traits { return traits{inPlace: true, keepsSigns: true} }

func (d *dropout) memory(cuts []int) (packed, activations int) {
	return 0, cuts[len(cuts)-1] * d.shape.Len()
}

func (d *dropout) forward(r *run, x, y kernels.Maps) {
	switch {
	case r.training:
		d.keep = floats.Grown(d.keep, r.n*d.shape.Len())
		d.run = r
		r.pool.Run(r.n, d.drawTask)
		d.run = nil
		kernels.Dropout(r.pool, d.rate, d.keep, x.V, y.V)
	case !same(x, y):
		kernels.CopyMaps(r.pool, r.n*d.shape.pixels(), d.shape.C, x, y)
	}
}

// draw computes one example's mask.
func (d *dropout) draw(example int) {
	n, r := d.shape.Len(), d.run
	s := rng.At(r.seed, rng.Dropout, uint64(r.step), uint64(r.first+example))
	s.Skip(d.words)
	keep := d.keep[example*n : (example+1)*n]
	for i := 0; i < n; i += 2 {
		bits := s.Uint32()
		keep[i] = stays(bits%dropSteps, d.least)
		if i+1 < n {
			keep[i+1] = stays(bits/dropSteps, d.least)
		}
	}
}

func stays(bits, least uint32) uint8 {
	if bits >= least {
		return 1
	}
	return 0
}

func (d *dropout) backward(r *run, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		kernels.Dropout(r.pool, d.rate, d.keep, gy.V, gx.V)
	}
}
