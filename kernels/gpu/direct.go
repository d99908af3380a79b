package gpu

import (
	"convoy/kernels"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A correlation is the forward pass of a direct or depthwise convolution, or one stride phase of its
// backward-data pass.
type correlation struct {
	patches               patches
	kernelHeight, outputs int
	strides               weightStrides
	// packedWeights is [kernel row][kernel column][input][output]. It and blocks are set by pack.
	packedWeights []float32
	blocks        kBlocks
}

// weightStrides locate a correlation's weights in the layer's tensor. first is the index of the weight at which
// all four coordinates are 0.
type weightStrides struct{ first, output, input, kernelRow, kernelColumn int }

func (c *correlation) pack(s *Stream, w []float32) {
	productsPerRow := c.patches.kernelWidth.value * c.patches.channels.value
	if c.packedWeights == nil {
		blocks := split.ConvKBlocks(c.kernelHeight, productsPerRow)
		c.blocks = singleSum(s, c.kernelHeight*productsPerRow, func(i, _ int) int { return blocks[i].NumKernelRows * blocks[i].ProductsPerRow })
	}
	Grow(s, &c.packedWeights, c.kernelHeight*productsPerRow*c.outputs)
	s.forEach("direct.packWeights", len(c.packedWeights), c.patches.kernelWidth, c.patches.channels, newDivisor(c.outputs), c.strides, w, c.packedWeights)
}

// correlations holds the correlations of a layer's forward and backward-data passes, and computes them with
// the function correlate.
type correlations struct {
	shape       kernels.Conv
	forwardPass correlation
	// phases omits the stride phases that no kernel tap reaches.
	phases    []correlation
	correlate func(s *Stream, c *correlation, n int, x Maps, e epilogue, y Maps)
}

// newCorrelations plans a convolution that has one group, or is depthwise.
func newCorrelations(s kernels.Conv) correlations {
	taps, groups := s.KH*s.KW, max(s.Groups, 1)
	inputs, outputs := s.C/groups, s.O/groups
	c := correlations{shape: s, forwardPass: correlation{
		patches: forwardPatches(s, inputs), kernelHeight: s.KH, outputs: s.O, strides: weightStrides{0, inputs * taps, taps, s.KW, 1},
	}}
	for _, rows := range tensor.BackwardDataStridePhases(s.H, s.KH, s.StrideH, s.PadH) {
		for _, columns := range tensor.BackwardDataStridePhases(s.W, s.KW, s.StrideW, s.PadW) {
			c.phases = append(c.phases, correlation{
				patches: phasePatches(s, outputs, rows, columns), kernelHeight: rows.NumTaps, outputs: s.C,
				strides: weightStrides{rows.LastTap*s.KW + columns.LastTap, taps, inputs * taps, -s.StrideH * s.KW, -s.StrideW},
			})
		}
	}
	return c
}

func (c *correlations) pack(s *Stream, w []float32, backward bool) {
	c.forwardPass.pack(s, w)
	for i := 0; backward && i < len(c.phases); i++ {
		c.phases[i].pack(s, w)
	}
}

func (c *correlations) forward(s *Stream, n int, x Maps, e epilogue, y Maps) {
	c.correlate(s, &c.forwardPass, n, x, e, y)
}

func (c *correlations) backwardData(s *Stream, n int, gy, gx Maps, add bool) {
	reached := 0
	for i := range c.phases {
		reached += c.phases[i].patches.pixelsPerExample()
	}
	if pixels := c.shape.H * c.shape.W; reached < pixels && !add {
		ClearMaps(s, n*pixels, c.shape.C, gx)
	}
	for i := range c.phases {
		c.correlate(s, &c.phases[i], n, gy, epilogue{accumulates: add}, gx)
	}
}

// A direct convolution is an implicit GEMM, whose rows or products are the patches of the input.
type direct struct {
	correlations
	weightSum batchSum
}

func newDirect(s kernels.Conv) *direct {
	d := &direct{correlations: newCorrelations(s)}
	d.correlate = d.multiplyPatches
	return d
}

func (d *direct) multiplyPatches(s *Stream, c *correlation, n int, x Maps, e epilogue, y Maps) {
	pixels := c.patches.pixelsPerExample()
	g := gemm{
		m: n * pixels, n: c.outputs, rowsPerExample: pixels, patches: c.patches, blocks: c.blocks, epilogue: e,
		a: matrixOf(x), aLayout: patchPerRow, b: matrix{values: c.packedWeights, stride: c.outputs}, bLayout: kOutermost, c: matrixOf(y),
	}
	if d.shape.Pointwise() {
		g.aLayout = kInnermost
	}
	g.run(s)
}

// minWorkGroupsPerMicroBatch is the number of tiles of a weight gradient that keeps a large GPU busy with the
// usual 8 to 16 micro-batches. A gradient with fewer tiles gets a work-group for each K block instead.
const minWorkGroupsPerMicroBatch = 32

func (d *direct) backwardWeights(s *Stream, x, gy Maps, cuts []int, gw []float32) {
	shape, sum := d.shape, &d.weightSum
	sum.updateForPixels(s, cuts, shape)
	g := gemm{m: shape.KH * shape.KW * shape.C, n: shape.O, allColumns: shape.O, patches: d.forwardPass.patches, a: matrixOf(x), aLayout: patchPerK, bLayout: kOutermost, blocks: sum.byMicroBatch}
	if shape.Pointwise() {
		g.aLayout = kOutermost
	}
	dividesSums := g.numTiles() < minWorkGroupsPerMicroBatch
	if dividesSums {
		g.blocks = sum.byKBlock()
	}
	for first, step := 0, outputsAtATime(shape.O, g.blocks.numSums*g.m); first < shape.O; first += step {
		g.n, g.b = min(step, shape.O-first), matrixOf(gy.Window(first))
		sums := scratch[float32](s, partialSumsSlot, g.blocks.numSums*g.m*g.n)
		g.c = matrix{sums, g.n, g.m * g.n}
		g.run(s)
		if dividesSums {
			sums = sum.addKBlocks(s, g.m*g.n, sums)
		}
		sum.addMicroBatches(s, shape.KH*shape.KW, shape.C, g.n, sums, gw[first*g.m:])
	}
}
