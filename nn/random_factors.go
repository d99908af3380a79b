package nn

import (
	"fmt"

	"convoy/internal/numeric/rng"
	"convoy/kernels"
)

// structuredDropoutOp drops whole examples or whole channels.
type structuredDropoutOp struct {
	epilogue
	plan               *kernels.Gate
	dropRate           float32
	drawsPerExample    int       // for each example: 1, or one for each channel
	rngWordOffset      int       // its place in an example's random words, which it shares with dropout
	channelMultipliers []float32 // [N][C]
}

func newStructuredDropoutOp(b *opBuilder, in Shape, rate float32, draws int) (operator, error) {
	d := &structuredDropoutOp{epilogue: epilogue{shape: in}, plan: kernels.NewGate(in.C, in.numPixels()), dropRate: rate, drawsPerExample: draws, rngWordOffset: b.dropoutRNGWords}
	if rate == 0 {
		return d, nil
	}
	if draws > rng.MaxWords-b.dropoutRNGWords {
		return nil, fmt.Errorf("the dropout layers before it use all %d random values of an example: put them after poolings, or take fewer", 2*rng.MaxWords)
	}
	b.dropoutRNGWords += draws
	return d, nil
}

func (d *structuredDropoutOp) memoryBytes(cuts []int) (packed, activations int) {
	return d.plan.Bytes(cuts[len(cuts)-1]), bytesPerFloat * cuts[len(cuts)-1] * d.shape.C
}

// drawMultipliers sets what each channel of an example is multiplied by.
func (d *structuredDropoutOp) drawMultipliers(r *runContext, example int, factors []float32) {
	var s rng.Stream
	factor, draws := float32(1), 0
	if r.training && d.dropRate > 0 {
		s, draws = rng.At(r.seed, rng.Dropout, uint64(r.step), uint64(r.firstExampleIndex+example)), d.drawsPerExample
		s.Skip(d.rngWordOffset)
	}
	for c := range factors {
		switch {
		case c >= draws:
		case s.Float32() < d.dropRate:
			factor = 0
		default:
			factor = 1 / (1 - d.dropRate)
		}
		factors[c] = factor
	}
}

func (d *structuredDropoutOp) forward(r *runContext, x, y kernels.Maps) {
	pixel := Shape{d.shape.C, 1, 1}
	d.channelMultipliers = r.mapsInBuffer(&d.channelMultipliers, pixel).V
	for i := range r.numExamples {
		d.drawMultipliers(r, i, sliceExample(d.channelMultipliers, i, pixel))
	}
	d.plan.Forward(r.pool, d.channelMultipliers, d.activation, x, d.shortcut, y)
}

func (d *structuredDropoutOp) backward(r *runContext, x, _, gy, gx kernels.Maps, add bool) {
	if d.activation.Kind != kernels.FusedIdentity {
		d.plan.BackwardFactors(r.pool, d.channelMultipliers, d.activation, x, d.shortcut, gy, nil)
	}
	if gx.V != nil {
		d.plan.BackwardData(r.pool, d.channelMultipliers, nil, gy, kernels.Sink{Maps: gx}, add)
	}
}
