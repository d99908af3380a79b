package nn

import (
	"fmt"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/rng"
	"convoy/kernels"
)

// structuredDropoutOp randomly zeroes whole examples (stochastic depth) or
// whole channels (channel dropout) in training, and scales the others by 1/(1 −
// dropRate).
type structuredDropoutOp struct {
	epilogue
	kernelPlan *kernels.Gate
	dropRate   float32
	// dropDecisionsPerExample is the number of random keep-or-drop decisions per
	// example: 1 for stochastic depth, or the number of channels for channel
	// dropout.
	dropDecisionsPerExample int
	// randomStreamWordOffset is the number of 32-bit words of each example's random
	// stream that earlier dropout layers consume. This layer skips those words.
	randomStreamWordOffset int
	// channelMultipliers is the dropout mask of the current pass, [N][C]: the
	// factor for each channel of each example, which is 0 for a dropped
	// channel.
	channelMultipliers []float32
}

func newStructuredDropoutOp(b *opBuilder, in Shape, rate float32, dropDecisionsPerExample int) (operator, error) {
	d := &structuredDropoutOp{epilogue: epilogue{outputShape: in}, kernelPlan: kernels.NewGate(in.C, in.numPixels()), dropRate: rate, dropDecisionsPerExample: dropDecisionsPerExample, randomStreamWordOffset: b.dropoutRandomWordsPerExample}
	if rate == 0 {
		return d, nil
	}
	if dropDecisionsPerExample > rng.MaxWords-b.dropoutRandomWordsPerExample {
		return nil, fmt.Errorf("the dropout layers before it use all %d random values of an example: put them after poolings, or take fewer", 2*rng.MaxWords)
	}
	b.dropoutRandomWordsPerExample += dropDecisionsPerExample
	return d, nil
}

func (d *structuredDropoutOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return d.kernelPlan.Bytes(microBatchOffsets[len(microBatchOffsets)-1]), bytesPerFloat * microBatchOffsets[len(microBatchOffsets)-1] * d.outputShape.C
}

// drawMultipliers writes one example's per-channel dropout factors: 0 for a
// dropped channel, and 1/(1 − dropRate) for a kept channel. Outside training,
// all factors are 1.
func (d *structuredDropoutOp) drawMultipliers(r *runContext, example int, factors []float32) {
	var s rng.Stream
	factor, draws := float32(1), 0
	if r.training && d.dropRate > 0 {
		s, draws = rng.At(r.seed, rng.Dropout, uint64(r.step), uint64(r.offsetInGlobalBatch+example)), d.dropDecisionsPerExample
		s.Skip(d.randomStreamWordOffset)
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

// drawAllMultipliers draws the factors of all examples into d.channelMultipliers.
func (d *structuredDropoutOp) drawAllMultipliers(r *runContext) {
	pixel := Shape{d.outputShape.C, 1, 1}
	d.channelMultipliers = floats.Grown(d.channelMultipliers, r.numExamples*pixel.C)
	for i := range r.numExamples {
		d.drawMultipliers(r, i, sliceForExample(d.channelMultipliers, i, pixel))
	}
}

func (d *structuredDropoutOp) forward(r *runContext, x, y kernels.Maps) {
	d.drawAllMultipliers(r)
	d.kernelPlan.Forward(r.pool, d.channelMultipliers, d.activation, x, d.shortcut, y)
}

func (d *structuredDropoutOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	if d.activation.Kind != kernels.FusedIdentity {
		d.kernelPlan.BackwardFactors(r.pool, d.channelMultipliers, d.activation, x, d.shortcut, gy, nil)
	}
	if gx.V != nil {
		d.kernelPlan.BackwardData(r.pool, d.channelMultipliers, nil, gy, kernels.Sink{Maps: gx}, accumulate)
	}
}
