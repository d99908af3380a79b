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
	// Rate is the probability that a value is dropped, in [0, 1).
	Rate float32
}

func (l Dropout) String() string { return fmt.Sprintf("Dropout %v", l.Rate) }
func (Dropout) typeName() string { return "dropout" }

var dropoutSchema = newLayerSchema(Dropout{Rate: 0.4}, Shape{5, 2, 3}, "Dropout: sets random values to 0 during training.",
	dropRateAttribute(func(l *Dropout) *float32 { return &l.Rate }, "Probability that a value is dropped."),
)

// dropRateAttribute defines the job-file attribute "rate" of a dropout layer:
// the drop probability, in [0, 1).
func dropRateAttribute[L Layer](field func(*L) *float32, meaning string) attributeSchema[L] {
	return floatAttribute("rate", "from 0 to below 1", func(v float32) bool { return checkDropRate(v) == nil }, field, meaning)
}

func checkDropRate(rate float32) error {
	if !(rate >= 0 && rate < 1) {
		return fmt.Errorf("a rate of %v: want one from 0 to below 1", rate)
	}
	return nil
}

// numDropRateLevels is the number of steps to which a dropout rate is
// quantised. Each keep-or-drop decision uses 16 random bits.
const numDropRateLevels = 1 << 16

func (l Dropout) buildOp(b *opBuilder, in Shape) (operator, error) {
	if err := checkDropRate(l.Rate); err != nil {
		return nil, err
	}
	words := (in.Len() + 1) / 2
	// All dropout layers draw from one random stream per example, and that
	// stream has a limited length.
	if words > rng.MaxWords-b.dropoutRandomWordsPerExample {
		return nil, fmt.Errorf("the dropout layers up to this one have %d values, the limit is %d: put them after poolings, or take fewer", 2*b.dropoutRandomWordsPerExample+in.Len(), 2*rng.MaxWords)
	}
	d := &dropoutOp{shape: in, rate: l.Rate, keepThreshold: uint32(l.Rate * numDropRateLevels), randomStreamWordOffset: b.dropoutRandomWordsPerExample}
	d.drawMaskTask = d.drawMask
	b.dropoutRandomWordsPerExample += words
	return d, nil
}

// dropoutOp is the operator of element-wise dropout. It draws each example's
// mask from that example's own random stream, so the mask does not depend on
// threads or workers.
type dropoutOp struct {
	shape Shape
	rate  float32
	// keepThreshold is the dropout rate scaled to 16 bits. A value is kept if
	// its 16 random bits are at least keepThreshold.
	keepThreshold uint32
	// randomStreamWordOffset is the number of 32-bit words of each example's random
	// stream that earlier dropout layers consume. This layer skips those words.
	randomStreamWordOffset int

	// keepMask is the dropout mask of the current pass, in NHWC order: 1 for a
	// value that is kept, and 0 for a value that is dropped.
	keepMask []uint8
	// activeRun gives the parallel tasks that draw the dropout mask access to
	// the current pass. It is nil at all other times.
	activeRun    *runContext
	drawMaskTask func(example int)
}

func (d *dropoutOp) outShape() Shape { return d.shape }
func (d *dropoutOp) traits() opTraits {
	return opTraits{canRunInPlace: true, keepsPositiveInputsPositive: true}
}

func (d *dropoutOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return 0, microBatchOffsets[len(microBatchOffsets)-1] * d.shape.Len()
}

func (d *dropoutOp) forward(r *runContext, x, y kernels.Maps) {
	switch {
	case r.training:
		d.drawMasks(r)
		kernels.Dropout(r.pool, d.rate, d.keepMask, x.V, y.V)
	case !startAtSameAddress(x, y):
		kernels.CopyMaps(r.pool, r.numExamples*d.shape.numPixels(), d.shape.C, x, y)
	}
}

// drawMasks draws the dropout masks of all examples into d.keepMask.
func (d *dropoutOp) drawMasks(r *runContext) {
	d.keepMask = floats.Grown(d.keepMask, r.numExamples*d.shape.Len())
	d.activeRun = r
	r.pool.Run(r.numExamples, d.drawMaskTask)
	d.activeRun = nil
}

// drawMask draws the dropout mask of one example, from a random stream that
// depends only on the seed, the step and the example's position in the batch.
func (d *dropoutOp) drawMask(example int) {
	n, r := d.shape.Len(), d.activeRun
	s := rng.At(r.seed, rng.Dropout, uint64(r.step), uint64(r.offsetInGlobalBatch+example))
	s.Skip(d.randomStreamWordOffset)
	keep := d.keepMask[example*n : (example+1)*n]
	for i := 0; i < n; i += 2 {
		bits := s.Uint32()
		keep[i] = dropoutKeepFlag(bits%numDropRateLevels, d.keepThreshold)
		if i+1 < n {
			keep[i+1] = dropoutKeepFlag(bits/numDropRateLevels, d.keepThreshold)
		}
	}
}

func dropoutKeepFlag(bits, threshold uint32) uint8 {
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
