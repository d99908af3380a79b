package nn

import (
	"fmt"

	"convoy/internal/numeric/rng"
	"convoy/kernels"
)

// structuredDropoutOp randomly zeroes whole examples (stochastic depth) or
// whole channels (channel dropout) in training, and scales the others by 1/(1 −
// dropRate).
type structuredDropoutOp struct {
	epilogue
	plan     *kernels.Gate
	dropRate float32
	// drawsPerExample is the number of random keep-or-drop decisions per
	// example: 1 for stochastic depth, or the number of channels for channel
	// dropout.
	drawsPerExample int
	// rngWordOffset is the number of 32-bit words of each example's random
	// stream that earlier dropout layers consume. This layer skips those words.
	rngWordOffset int
	// channelMultipliers is the dropout mask of the current pass, [N][C]: the
	// factor for each channel of each example, which is 0 for a dropped
	// channel.
	channelMultipliers []float32
}

func newStructuredDropoutOp(b *opBuilder, in Shape, rate float32, drawsPerExample int) (operator, error) {
	d := &structuredDropoutOp{epilogue: epilogue{shape: in}, plan: kernels.NewGate(in.C, in.numPixels()), dropRate: rate, drawsPerExample: drawsPerExample, rngWordOffset: b.numDropoutRNGWords}
	if rate == 0 {
		return d, nil
	}
	if drawsPerExample > rng.MaxWords-b.numDropoutRNGWords {
		return nil, fmt.Errorf("the dropout layers before it use all %d random values of an example: put them after poolings, or take fewer", 2*rng.MaxWords)
	}
	b.numDropoutRNGWords += drawsPerExample
	return d, nil
}

func (d *structuredDropoutOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return d.plan.Bytes(microBatchOffsets[len(microBatchOffsets)-1]), bytesPerFloat * microBatchOffsets[len(microBatchOffsets)-1] * d.shape.C
}

// drawMultipliers writes one example's per-channel dropout factors: 0 for a
// dropped channel, and 1/(1 − dropRate) for a kept channel. Outside training,
// all factors are 1.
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
		d.drawMultipliers(r, i, exampleValues(d.channelMultipliers, i, pixel))
	}
	d.plan.Forward(r.pool, d.channelMultipliers, d.activation, x, d.shortcut, y)
}

func (d *structuredDropoutOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	if d.activation.Kind != kernels.FusedIdentity {
		d.plan.BackwardFactors(r.pool, d.channelMultipliers, d.activation, x, d.shortcut, gy, nil)
	}
	if gx.V != nil {
		d.plan.BackwardData(r.pool, d.channelMultipliers, nil, gy, kernels.Sink{Maps: gx}, accumulate)
	}
}
