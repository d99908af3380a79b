package nn

import (
	"fmt"

	"convoy/kernels"
)

// Gate multiplies its input, or the output of Shortcut, by the output of
// Layers, as in channel or spatial attention. For feature maps of C×H×W, Layers
// must produce one factor per channel (C×1×1), per pixel (1×H×W) or per value.
// The inner layers are named like those of a Residual.
type Gate struct {
	Layers Chain
	// Shortcut holds the layers whose output the gate multiplies. If it is
	// empty, the gate multiplies its input.
	Shortcut Chain
}

func (Gate) String() string    { return "Gate" }
func (Gate) typeName() string  { return "gate" }
func (Gate) isCompositeLayer() {}

var gateSchema = newLayerSchema(Gate{Layers: Chain{Conv{Out: 3, Kernel: 1}, Sigmoid{}}}, Shape{3, 2, 3}, "Multiplies its input by the output of its layers, as in channel or spatial attention.",
	nestedLayersAttribute("layers", func(l *Gate) *Chain { return &l.Layers }, "Compute a factor for each channel, for each pixel or for each value."),
	nestedLayersAttribute("shortcut", func(l *Gate) *Chain { return &l.Shortcut }, "Layers whose output is multiplied instead of the input.").withZeroDefault(),
)

func (l Gate) withDefaultInit(i Init) Layer {
	return Gate{l.Layers.Initialised(i), l.Shortcut.Initialised(i)}
}

func (l Gate) buildOp(b *opBuilder, in Shape) (operator, error) {
	main, shortcut, err := Residual(l).buildBranches(b, in)
	if err != nil {
		return nil, err
	}
	g := &gateOp{gateBranch: main, valueBranch: shortcut, shape: in}
	if shortcut != nil {
		g.shape = shortcut.outShape()
	}
	b.addToSummary(l, Info{Out: g.shape})
	switch s := g.shape; main.outShape() {
	case s, Shape{1, s.H, s.W}:
	case Shape{s.C, 1, 1}:
		if _, squeezes := main.nodes[0].firstSourceLayer.(GlobalAvgPool); squeezes && shortcut == nil && len(main.nodes) > 1 {
			main.nodes = main.nodes[1:]
			return newSqueezeExciteOp(in, main), nil
		}
		g.perChannelPlan = kernels.NewGate(s.C, s.numPixels())
	default:
		return nil, fmt.Errorf("layer %s (%s), input %v: its layers end in %v: want %v, %v or %v", b.layerName(), l, in, main.outShape(), Shape{s.C, 1, 1}, Shape{1, s.H, s.W}, s)
	}
	return g, nil
}

// gateOp is the operator that multiplies its input, or a shortcut branch's
// output, by multipliers that another branch computes from the same input.
type gateOp struct {
	// gateBranch computes the gate's multipliers, and valueBranch computes the
	// values that they multiply. valueBranch is nil if the gate multiplies its
	// input.
	gateBranch, valueBranch *opChain
	shape                   Shape
	// perChannelPlan is the kernel for a gate with one multiplier per channel.
	// It is nil for a gate with multipliers per pixel or per value.
	perChannelPlan *kernels.Gate

	gateMultipliers, gradGateMultipliers []float32
	valueBranchOutput                    []float32
	// broadcastBuffer holds a spatial gate's per-pixel multipliers, repeated
	// for every channel. The backward pass also uses it for the gradient of
	// those repeated multipliers.
	broadcastBuffer []float32
}

func (g *gateOp) outShape() Shape { return g.shape }
func (g *gateOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}
func (g *gateOp) isPerPixel() bool { return g.gateBranch.outShape().C < g.shape.C }

func (g *gateOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	n, values := microBatchOffsets[len(microBatchOffsets)-1], 2*g.gateBranch.outShape().Len()
	if g.valueBranch != nil {
		values += g.shape.Len()
	}
	if g.isPerPixel() {
		values += g.shape.Len()
	}
	if g.perChannelPlan != nil {
		packedBytes = g.perChannelPlan.Bytes(n)
	}
	return packedBytes, bytesPerFloat * n * values
}

// valuesAndMultipliers returns the two feature maps that the gate multiplies. values is the
// input x or valueBranch's output, and factors is the gate branch's output.
func (g *gateOp) valuesAndMultipliers(r *runContext, x kernels.Maps) (values, factors kernels.Maps) {
	if g.valueBranch != nil {
		x = r.mapsInBuffer(&g.valueBranchOutput, g.shape)
	}
	return x, r.mapsInBuffer(&g.gateMultipliers, g.gateBranch.outShape())
}

func (g *gateOp) forward(r *runContext, x, y kernels.Maps) {
	values, factors := g.valuesAndMultipliers(r, x)
	g.gateBranch.forward(r, x, factors)
	if g.valueBranch != nil {
		g.valueBranch.forward(r, x, values)
	}
	g.applyGate(r, values, factors, y)
}

func (g *gateOp) applyGate(r *runContext, values, factors, y kernels.Maps) {
	if g.perChannelPlan != nil {
		g.perChannelPlan.Forward(r.pool, factors.V, kernels.FusedActivation{}, values, kernels.Maps{}, y)
		return
	}
	if g.isPerPixel() {
		all := r.mapsInBuffer(&g.broadcastBuffer, g.shape)
		kernels.BroadcastChannels(r.pool, g.shape.C, factors.V, all)
		factors = all
	}
	kernels.MultiplyMaps(r.pool, r.numExamples*g.shape.numPixels(), g.shape.C, values, factors, y)
}

func (g *gateOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	values, factors := g.valuesAndMultipliers(r, x)
	gfactors, pixels := r.mapsInBuffer(&g.gradGateMultipliers, g.gateBranch.outShape()), r.numExamples*g.shape.numPixels()
	switch {
	case g.perChannelPlan != nil:
		g.perChannelPlan.BackwardFactors(r.pool, factors.V, kernels.FusedActivation{}, values, kernels.Maps{}, gy, gfactors.V)
	case g.isPerPixel():
		all := r.mapsInBuffer(&g.broadcastBuffer, g.shape)
		kernels.MultiplyMaps(r.pool, pixels, g.shape.C, gy, values, all)
		kernels.SumChannels(r.pool, g.shape.C, all, gfactors.V)
	default:
		kernels.MultiplyMaps(r.pool, pixels, g.shape.C, gy, values, gfactors)
	}
	g.applyGate(r, gy, factors, gy)
	g.gateBranch.backward(r, x, factors, gfactors, gx, accumulate)
	switch {
	case g.valueBranch != nil:
		g.valueBranch.backward(r, x, values, gy, gx, true)
	case gx.V != nil:
		kernels.AddMaps(r.pool, pixels, g.shape.C, gy, gx)
	}
}
