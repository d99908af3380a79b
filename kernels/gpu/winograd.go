package gpu

import (
	"math"

	"convoy/kernels"
	"convoy/kernels/internal/winograd"
)

// A transformed tile has pointsPerSide×pointsPerSide points.
const (
	pointsPerSide = 6
	pointsPerTile = pointsPerSide * pointsPerSide
)

// A winogradConvolution computes what winograd.Plan defines. Each pass transforms all tiles of its operands,
// multiplies them in one GEMM with a plane for each point, and transforms the products back.
type winogradConvolution struct {
	shape                     kernels.Conv
	forwardPass, backwardPass winogradPass
	weightSum                 batchSum
}

// A winogradPass is the forward or the backward-data pass of a winogradConvolution.
type winogradPass struct {
	in, out tiling
	// packedWeights is [point][input][output]. It and blocks are set by pack.
	packedWeights []float32
	blocks        kBlocks
}

// A tiling places rows×columns tiles on feature maps of height×width pixels. The first tile begins at (top,
// left), and the tiles are size pixels apart.
type tiling struct {
	channels, rows, columns        divisor
	size, height, width, top, left int
}

func (t tiling) tilesPerExample() int { return t.rows.value * t.columns.value }

func newWinograd(s kernels.Conv) *winogradConvolution {
	pass := func(in, out mapShape, padH, padW int) winogradPass {
		size := pointsPerSide + 1 - s.KH
		rows, columns := newDivisor(ceilDiv(out.height, size)), newDivisor(ceilDiv(out.width, size))
		return winogradPass{
			in:  tiling{newDivisor(in.channels), rows, columns, size, in.height, in.width, -padH, -padW},
			out: tiling{newDivisor(out.channels), rows, columns, size, out.height, out.width, 0, 0},
		}
	}
	x, y := mapShape{s.C, s.H, s.W}, mapShape{s.O, s.OutH(), s.OutW()}
	return &winogradConvolution{shape: s, forwardPass: pass(x, y, s.PadH, s.PadW), backwardPass: pass(y, x, s.KH-1-s.PadH, s.KW-1-s.PadW)}
}

type mapShape struct{ channels, height, width int }

func (c *winogradConvolution) pack(s *Stream, w []float32, backward bool) {
	c.forwardPass.pack(s, c.shape.KH, w, false)
	if backward {
		c.backwardPass.pack(s, c.shape.KH, w, true)
	}
}

func (p *winogradPass) pack(s *Stream, kernelSize int, w []float32, isBackward bool) {
	inputs, outputs := p.in.channels.value, p.out.channels.value
	if p.packedWeights == nil {
		p.blocks = evenKBlocks(s, inputs, winograd.MaxKBlockChannels)
	}
	Grow(s, &p.packedWeights, pointsPerTile*inputs*outputs)
	s.forEach("winograd.transformFilter", inputs*outputs, define{"IN", kernelSize}, define{"OUT", pointsPerSide}, inputs, p.out.channels, isBackward, w, p.packedWeights)
}

func (c *winogradConvolution) forward(s *Stream, n int, x Maps, e epilogue, y Maps) {
	c.forwardPass.run(s, n, x, e, y)
}

func (c *winogradConvolution) backwardData(s *Stream, n int, gy, gx Maps, add bool) {
	c.backwardPass.run(s, n, gy, epilogue{accumulates: add}, gx)
}

func (p *winogradPass) run(s *Stream, n int, x Maps, e epilogue, y Maps) {
	tiles, inputs, outputs := n*p.in.tilesPerExample(), p.in.channels.value, p.out.channels.value
	g := gemm{
		m: tiles, n: outputs, planes: pointsPerTile, rowsPerExample: p.in.tilesPerExample(), blocks: p.blocks,
		a: p.in.transform(s, n, pointsPerSide, skippedProducts{}, x, 0), aLayout: kInnermost,
		b: matrix{p.packedWeights, outputs, inputs * outputs}, bLayout: kOutermost,
		c: matrix{scratch[float32](s, 1, pointsPerTile*tiles*outputs), outputs, tiles * outputs},
	}
	g.run(s)
	s.forEach("winograd.restoreTile", g.c.planeStride, define{"IN", pointsPerSide}, define{"OUT", p.out.size},
		g.c.planeStride, p.out, g.c.values, e.bias, e.accumulates, e.appliesReLU, y)
}

// skippedProducts says which products the CPU leaves out of a weight gradient: those at the points ∞ of the
// last row or column of tiles. The transform writes value there instead. That is −0 for one factor and +0 for
// the other, whose product changes no sum.
type skippedProducts struct {
	skipsLastRow, skipsLastColumn bool
	value                         float32
}

// transform transforms side×side pixels at each tile of x, and returns the points [point][tile][channel] in a
// slot of the scratch memory.
func (t tiling) transform(s *Stream, n, side int, skipped skippedProducts, x Maps, slot int) matrix {
	planeSize := n * t.tilesPerExample() * t.channels.value
	points := scratch[float32](s, slot, pointsPerTile*planeSize)
	s.forEach("winograd.transformTile", planeSize, define{"IN", side}, define{"OUT", pointsPerSide}, planeSize, t, skipped, x, points)
	return matrix{points, t.channels.value, planeSize}
}

func (c *winogradConvolution) backwardWeights(s *Stream, x, gy Maps, cuts []int, gw []float32) {
	shape, sum, in, out := internalShape(c.shape), &c.weightSum, c.forwardPass.in, c.forwardPass.out
	n, tiles, taps, limit := cuts[len(cuts)-1], in.tilesPerExample(), shape.KH*shape.KW, winograd.KBlockTileLimit(shape)
	sum.update(s, cuts, tiles, func(first, end int) int { return winograd.KBlockTiles(tiles, limit, first, end) })

	var skipped skippedProducts
	if winograd.SkipsEdgeProducts(shape, tiles) {
		skipped = skippedProducts{skipsLastRow: out.height%out.size != 0, skipsLastColumn: out.width%out.size != 0}
	}
	gyPoints := out.transform(s, n, out.size, skipped, gy, 1)
	skipped.value = float32(math.Copysign(0, -1))
	g := gemm{
		m: shape.C, allColumns: shape.O, planes: pointsPerTile, blocks: sum.byMicroBatch,
		a: in.transform(s, n, pointsPerSide, skipped, x, 0), aLayout: kOutermost, b: gyPoints, bLayout: kOutermost,
	}
	microBatches := len(sum.microBatches)
	for first, step := 0, outputsAtATime(shape.O, pointsPerTile*microBatches*shape.C); first < shape.O; first += step {
		g.n, g.b.values = min(step, shape.O-first), gyPoints.values[first:]
		pairs := shape.C * g.n
		g.c = matrix{scratch[float32](s, partialSumsSlot, pointsPerTile*microBatches*pairs), g.n, pairs}
		g.run(s)
		sums := scratch[float32](s, microBatchSumsSlot, microBatches*taps*pairs)
		s.forEach("winograd.restoreFilter", microBatches*pairs, define{"IN", pointsPerSide}, define{"OUT", shape.KH}, microBatches*pairs, newDivisor(pairs), g.c.values, sums)
		sum.addMicroBatches(s, taps, shape.C, g.n, sums, gw[first*shape.C*taps:])
	}
}
