package core

import "convoy/internal/numeric/rng"

// mostDraws is how often an example is drawn in place of a skipped one, before a labelled one is taken.
const mostDraws = 32

// skipping is the part of an Order that leaves examples out.
type skipping struct {
	skips              func(example int) bool // nil if there are none
	seed               uint64
	epoch              int
	examples, labelled int
}

// Skipping returns an epoch's order in which random other examples of the same window take the places of
// some unlabelled ones. So the steps stay as the recipe counts them. The order is safe for concurrent use
// if skips is.
func Skipping(o Order, m *Manifest, seed uint64, epoch int, skips func(example int) bool) Order {
	o.skipping = skipping{skips, seed, epoch, m.Train, m.Labelled()}
	return o
}

// instead returns the example that takes the place of a skipped one.
func (o *Order) instead(position int) int {
	low, high := 0, o.examples
	if o.window > 0 {
		first, end := o.bounds(o.Window(position))
		low, high = o.starts[first], o.starts[end]
	}
	random := rng.At(o.seed, rng.Substitute, uint64(o.epoch), uint64(position))
	for range mostDraws {
		if example := o.permuted(low + int(random.Uint32()%uint32(high-low))); !o.skips(example) {
			return example
		}
	}
	return int(random.Uint32() % uint32(o.labelled))
}
