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
func (Dropout) typeName() string { return "dropout" }

var dropoutSchema = newLayerSchema(Dropout{Rate: 0.4}, Shape{5, 2, 3}, "Dropout: sets random values to 0 during training.",
	dropRateAttribute(func(l *Dropout) *float32 { return &l.Rate }, "Probability that a value is dropped."),
)

// dropRateAttribute is the attribute that says how often a layer drops values.
func dropRateAttribute[L Layer](field func(*L) *float32, meaning string) attributeSchema[L] {
	return floatAttribute("rate", "from 0 to below 1", func(v float32) bool { return checkDropRate(v) == nil }, field, meaning)
}

func checkDropRate(rate float32) error {
	if !(rate >= 0 && rate < 1) {
		return fmt.Errorf("a rate of %v: want one from 0 to below 1", rate)
	}
	return nil
}

// dropRateResolution is the resolution of a rate: each value uses 16 random bits.
const dropRateResolution = 1 << 16

func (l Dropout) buildOp(b *opBuilder, in Shape) (operator, error) {
	if err := checkDropRate(l.Rate); err != nil {
		return nil, err
	}
	words := (in.Len() + 1) / 2
	if words > rng.MaxWords-b.dropoutRNGWords { // all layers share an example's stream
		return nil, fmt.Errorf("the dropout layers up to this one have %d values, the limit is %d: put them after poolings, or take fewer", 2*b.dropoutRNGWords+in.Len(), 2*rng.MaxWords)
	}
	d := &dropoutOp{shape: in, rate: l.Rate, keepThreshold: uint32(l.Rate * dropRateResolution), rngWordOffset: b.dropoutRNGWords}
	d.drawMaskTask = d.drawMask
	b.dropoutRNGWords += words
	return d, nil
}

type dropoutOp struct {
	shape         Shape
	rate          float32
	keepThreshold uint32 // a value stays if its random bits are at least this
	rngWordOffset int    // random words for each example that earlier layers use

	keepMask     []uint8     // whether a value stays, in the order of the maps
	activeRun    *runContext // while the mask is drawn
	drawMaskTask func(example int)
}

func (d *dropoutOp) outShape() Shape { return d.shape }
func (d *dropoutOp) traits() opTraits {
	return opTraits{canRunInPlace: true, keepsPositiveInputsPositive: true}
}

func (d *dropoutOp) memoryBytes(cuts []int) (packed, activations int) {
	return 0, cuts[len(cuts)-1] * d.shape.Len()
}

func (d *dropoutOp) forward(r *runContext, x, y kernels.Maps) {
	switch {
	case r.training:
		d.keepMask = floats.Grown(d.keepMask, r.numExamples*d.shape.Len())
		d.activeRun = r
		r.pool.Run(r.numExamples, d.drawMaskTask)
		d.activeRun = nil
		kernels.Dropout(r.pool, d.rate, d.keepMask, x.V, y.V)
	case !sharesMemory(x, y):
		kernels.CopyMaps(r.pool, r.numExamples*d.shape.numPixels(), d.shape.C, x, y)
	}
}

// drawMask computes one example's mask.
func (d *dropoutOp) drawMask(example int) {
	n, r := d.shape.Len(), d.activeRun
	s := rng.At(r.seed, rng.Dropout, uint64(r.step), uint64(r.firstExampleIndex+example))
	s.Skip(d.rngWordOffset)
	keep := d.keepMask[example*n : (example+1)*n]
	for i := 0; i < n; i += 2 {
		bits := s.Uint32()
		keep[i] = keepFlag(bits%dropRateResolution, d.keepThreshold)
		if i+1 < n {
			keep[i+1] = keepFlag(bits/dropRateResolution, d.keepThreshold)
		}
	}
}

func keepFlag(bits, threshold uint32) uint8 {
	if bits >= threshold {
		return 1
	}
	return 0
}

func (d *dropoutOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		kernels.Dropout(r.pool, d.rate, d.keepMask, gy.V, gx.V)
	}
}
