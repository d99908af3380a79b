package core

import (
	"cmp"

	"convoy/internal/numeric/floats"
	"convoy/nn"
)

// Mixes reports whether training examples are mixed with others, so that Mix must follow Train.
func (p *Preparation) Mixes() bool { return p.augment.Mixes() }

// Mix applies mixup or cutmix to examples that Train has prepared: those at the positions from
// first on in an epoch's order. It changes images and labels in place and fills second. labels gets
// the class with the larger share of each image, so that accuracy keeps its meaning.
//
// The examples at the positions 2k and 2k+1 are mixed into each other, with the random numbers of
// pair k, like timm's Mixup in the mode "pair". An odd last example takes the one before it. Mix
// prepares a partner that is not among the images, so the result does not depend on how an epoch is
// divided into calls.
func (p *Preparation) Mix(s Split, order *Order, epoch, first int, images []float32, labels []int32, second []nn.SecondLabel) {
	size := p.Len()
	for k := 0; k < len(labels); k++ {
		position, own := first+k, images[k*size:(k+1)*size]
		m := p.augment.Mixture(epoch, position/2, p.toHeight, p.toWidth)
		if position%2 == 0 && k+1 < len(labels) {
			m.Apply(own, images[(k+1)*size:(k+2)*size], p.toHeight, p.toWidth)
			a, b := labels[k], labels[k+1]
			labels[k], second[k] = m.Labels(a, b)
			k++
			labels[k], second[k] = m.Labels(b, a)
			continue
		}
		partner := position ^ 1
		if partner == cmp.Or(order.length, s.Len()) {
			partner = max(position-1, 0)
		}
		w := p.take()
		w.partner.index[0], w.partner.input = order.At(partner), floats.Grown(w.partner.input, size)
		p.Train(s, order.EpochAt(epoch, partner), w.partner.index[:], w.partner.input, w.partner.label[:])
		m.Apply(own, w.partner.input, p.toHeight, p.toWidth)
		labels[k], second[k] = m.Labels(labels[k], w.partner.label[0])
		p.give(w)
	}
}

// partner is the memory for an example that Mix prepares itself.
type partner struct {
	index [1]int
	label [1]int32
	input []float32
}
