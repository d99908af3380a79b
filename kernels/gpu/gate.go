package gpu

import "convoy/kernels"

// A Gate computes y = activation(x·factors[n][c] + z), like kernels.Gate. Its [N][C] arguments are device
// slices, whose length gives the number of examples.
type Gate struct{ channels, pixels int }

// NewGate returns a Gate for examples with c channels and the given number of pixels.
func NewGate(c, pixels int) *Gate { return &Gate{c, pixels} }

// Means computes the global average pooling of x: means[n][c] = Σ x / pixels.
func (g *Gate) Means(s *Stream, x Maps, means []float32) {
	l := g.layouts(s, means)
	s.forEach("gate.totals", len(means), l.forSums, l.sumMoments(s, x, false), false, float32(g.pixels), means)
}

// Forward computes y. The residual input z may be empty. y may be the same memory as x.
func (g *Gate) Forward(s *Stream, factors []float32, a kernels.FusedActivation, x, z, y Maps) {
	g.layouts(s, factors).forEachColumn(s, "channelwise.forward", g.coefficients(factors, nil), a, x, z, y)
}

// BackwardFactors overwrites the output gradient gy with the gradient of z. Unless gfactors is nil, it also
// computes gfactors[n][c] = Σ gy·x.
func (g *Gate) BackwardFactors(s *Stream, factors []float32, a kernels.FusedActivation, x, z, gy Maps, gfactors []float32) {
	l, k, o := g.layouts(s, factors), g.coefficients(factors, nil), newBackwardOperands(a, x, z, gy, Maps{}, false)
	if gfactors == nil {
		l.forEachColumn(s, "channelwise.backward", k, o)
		return
	}
	s.forEach("gate.totals", len(gfactors), l.forSums, l.sumGradients(s, k, o), true, float32(1), gfactors)
}

// BackwardData computes gx = FMA(gy, factors[n][c], offsets[n][c]) from the gy that BackwardFactors has left.
// offsets is nil for zeros. With add, the result is added to gx. gx may be the same memory as gy.
func (g *Gate) BackwardData(s *Stream, factors, offsets []float32, gy, gx Maps, add bool) {
	// The kernel multiplies x by a slope of 0. As on the CPU, gy stands in for x.
	g.layouts(s, factors).forEachColumn(s, "channelwise.backward", g.coefficients(factors, offsets), backwardOperands{x: gy, gy: gy, gx: gx, add: add})
}

func (g *Gate) layouts(s *Stream, perExampleAndChannel []float32) columnLayouts {
	return newColumnLayouts(s, g.channels, exampleSpans(len(perExampleAndChannel)/g.channels, g.pixels)...)
}

func (g *Gate) coefficients(factors, offsets []float32) channelCoefficients {
	return channelCoefficients{scale: factors, inputGradOffset: offsets, spanStride: g.channels}
}
