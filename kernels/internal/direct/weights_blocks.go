package direct

import (
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A division says how backward-weights divides the weights into blocks, one for
// each task.
type division struct {
	kernelRows split.Partition
	channels   split.Partition // divides a group's channels, in units of 16
	shares     split.Partition // divides the spans of outputs
}

// maxBlock is how many floats of sums and inputs a block should have at most: most of a
// second-level cache.
const maxBlock = 288 << 10

// choose decides whether threads take different pieces, and how the weights are divided.
func (g *weightGradient) choose(threads int) {
	g.division, g.byPieces = g.divide(threads), false
	if len(g.summands) < 2 {
		return
	}
	blocks, d := g.cost(g.division, threads), g.divide(split.Even(threads, len(g.summands)).Parts)
	if g.s.Pointwise() && d.tasks() == 1 { // otherwise backward-data passes over the maps again
		blocks += float64(2*(g.s.C+g.s.O)) / float64(threads)
	}
	if g.piecesCost(d, threads) < blocks {
		g.division, g.byPieces = d, true
	}
}

// divide returns the division with the shortest time by a simple model
// of a task: its products, plus the copies that make its operands contiguous.
func (g *weightGradient) divide(threads int) (best division) {
	s, least := g.s, -1.0
	spans, groups := g.spans.Parts, tensor.Round16(s.Group().C)/16
	for rows := 1; rows <= s.KH; rows++ {
		for channels := 1; channels <= groups; channels++ {
			for outputs := 1; outputs <= spans; outputs++ {
				d := division{split.Partition{N: s.KH, Parts: rows}, split.Partition{N: groups, Parts: channels}, split.Partition{N: spans, Parts: outputs}}
				if c := g.cost(d, threads); least < 0 || c < least {
					least, best = c, d
				}
			}
		}
	}
	return best
}

// largest returns how many channels the largest block of d reads, how many outputs it has, and
// how many weights each of these.
func (g *weightGradient) largest(d division) (channels, outputs, weights int) {
	channels, outputs = min(16*d.channels.Longest(), g.s.C), min(d.shares.Longest()*g.spans.Longest(), g.spans.N)*g.gemm.Cols
	taps := d.kernelRows.Longest() * g.s.KW
	return channels, outputs, taps * channels
}

// cost estimates how many cycles an output pixel takes on the busiest thread.
func (g *weightGradient) cost(d division, threads int) float64 {
	return g.cycles(d) * float64((d.tasks()+threads-1)/threads)
}

// cycles estimates how long an output pixel takes for a block.
func (g *weightGradient) cycles(d division) float64 {
	s := &g.s
	channels, outputs, weights := g.largest(d)
	products := weights * outputs / 16
	copied := outputs + min(s.StrideH, s.KH)*min(s.StrideW, s.KW)*channels
	if g.pieces.Examples > 1 {
		copied *= d.kernelRows.Longest()
	}
	cycles := products + copied + 16
	if weights*outputs+2*g.xFloats(d) > maxBlock {
		cycles += cycles / 4
	}
	if d.kernelRows.Parts > 1 { // such blocks are written without vectors
		cycles += products / 4
	}
	return float64(cycles)
}

func (d division) tasks() int { return d.kernelRows.Parts * d.channels.Parts * d.shares.Parts }

// take sets b to the block of a task.
func (g *weightGradient) take(b *weightBlock, task int) {
	row, task := task%g.kernelRows.Parts, task/g.kernelRows.Parts
	channel, share := task%g.channels.Parts, task/g.channels.Parts
	b.row, b.rows = g.kernelRows.Part(row)
	b.channel = 16 * g.channels.From(channel)
	b.channels = min(16*g.channels.From(channel+1), g.s.Group().C) - b.channel
	b.bias = g.call.gb != nil && row == 0 && channel == 0
	b.run = g.s.KW * b.channels
	b.tiles = split.NewTiling(b.run, g.gemm.Rows)
	b.span, b.spans = g.shares.Part(share)
	b.output = g.spans.From(b.span) * g.gemm.Cols
	b.outputs = min(g.spans.From(b.span+b.spans)*g.gemm.Cols, g.s.O) - b.output
	b.transposed = g.transposedKernels(b)
}

// xFloats returns how many floats the gathered inputs of a piece take.
func (g *weightGradient) xFloats(d division) int {
	s, q := &g.s, &g.pieces
	channels, _, _ := g.largest(d)
	if s.KH*s.KW == 1 {
		return max(q.Examples, 1) * q.Lines.Longest() * q.Parts.Longest() * (tensor.Round16(channels) + 16)
	}
	line := ((q.Parts.Longest()-1)*s.StrideW + s.KW) * channels
	rows := (q.Lines.Longest()-1)*s.StrideH + d.kernelRows.Longest()
	return tensor.Round16(line * max(rows, q.Examples*s.OutH()))
}

// gyFloats returns the floats of a panel of gradients, whose memory gemm.TapSums.write uses too.
func (g *weightGradient) gyFloats() int {
	return max(split.Piece*g.spans.Longest(), min(16, g.s.C)*g.s.KH*g.s.KW) * g.gemm.Cols
}

func (g *weightGradient) scratch() int {
	_, outputs, weights := g.largest(g.division)
	masked, carry := g.sparseFloats()
	x, gy := g.roundedFloats()
	return x + gy + g.xFloats(g.division) + g.gyFloats() + g.dataFloats() + masked + carry + split.StackDepth(g.call.cuts)*outputs*(weights+1)
}

// The rest of this file brings the operands of the direct backward-weights to its tiles.

// fewTiles is up to how many tiles read gradients in place. With more, a contiguous copy saves
// more time than it takes.
const fewTiles = 16

// panel returns the gradients of a piece for width outputs from o on, and the bytes from pixel
// to pixel. tiles is how many tiles will read them.
func (g *weightGradient) panel(b *weightBlock, q split.PixelPiece, o, width, tiles int) (unsafe.Pointer, uintptr) {
	if b.clipped.n > 0 {
		return g.clippedPanel(b, q, o, width)
	}
	gy := g.gradients(b, q, o)
	spread := gy.Pitch%(2*width) != 0 // the pixels use all sets of the cache
	if !g.loadsPanels() && gy.Holds(q.Pixels(), width) && (tiles <= fewTiles || spread || g.gemm.Integer) {
		return gy.At(0, 0), uintptr(4 * gy.Pitch)
	}
	return g.densePanel(b, q, o, width)
}

// gradients returns the maps of a piece's gradients from the block's output o on.
func (g *weightGradient) gradients(b *weightBlock, q split.PixelPiece, o int) tensor.Maps {
	if b.held.V != nil {
		return b.held.Window(b.output + o)
	}
	return g.call.gy.From(q.P).Window(b.output + o)
}

// densePanel is panel without gaps between the pixels.
func (g *weightGradient) densePanel(b *weightBlock, q split.PixelPiece, o, width int) (unsafe.Pointer, uintptr) {
	switch gy, n := g.gradients(b, q, o), q.Pixels(); {
	case g.loadsPanels():
		if s := (strips.Strip{Pixel: q.P, Pixels: n, Channel: b.output + o, Channels: min(width, b.outputs-o)}); s != b.loaded {
			if s.Channels < width && b.loaded.Pixels == 0 { // subnormal numbers in the last columns would be slow
				clear(b.gy[:split.Piece*width])
			}
			g.call.gy.Load(b.l.th, tensor.Maps{V: b.gy, Pitch: width}, s)
			b.loaded = s
		}
	case !gy.Holds(n, width): // elsewhere, columns without an output read what follows
		for i := range n {
			tensor.PackRow(tensor.Plane(b.gy, i, width), gy.V[i*gy.Pitch:], b.outputs-o, 1)
		}
	case gy.Pitch == width:
		return gy.At(0, 0), uintptr(4 * gy.Pitch)
	default:
		g.gemm.GatherPanel(b.l.th, b.gy, gy, n, width, width)
	}
	return unsafe.Pointer(&b.gy[0]), uintptr(4 * width)
}

// loadsPanels reports whether a formula computes each panel of gradients.
func (g *weightGradient) loadsPanels() bool { return g.call.data == nil && !g.call.gy.Stored() }

// inputsInPlace reports whether tiles read x itself. Wide maps whose pitch is a multiple of
// a large power of two would use few sets of the cache.
func (g *weightGradient) inputsInPlace() bool {
	return g.s.Pointwise() && g.call.x.Stored() && (g.call.sparse || g.gemm.Integer || g.call.x.Pitch%256 != 0 || g.call.x.Pitch <= 512)
}

// gatherPixels copies the inputs of a piece under a kernel of 1×1, and returns their pitch.
func (g *weightGradient) gatherPixels(b *weightBlock, q split.PixelPiece) (pitch int) {
	s, x := &g.s, &g.call.x
	pitch = loadedPitch(b.channels)
	if s.Pointwise() {
		x.Load(b.l.th, tensor.Maps{V: b.x, Pitch: pitch}, strips.Strip{Pixel: q.P, Pixels: q.Pixels(), Channel: b.channel, Channels: b.channels})
		return pitch
	}
	outH, outW := s.OutH(), s.OutW()
	for i := range q.Lines {
		line := q.P/outW + i
		example, h, w := line/outH, line%outH*s.StrideH-s.PadH, q.P%outW*s.StrideW-s.PadW
		for j := range q.Width {
			if dst := b.x[(i*q.Width+j)*pitch:][:b.channels]; h < 0 || h >= s.H || w < 0 || w >= s.W {
				clear(dst)
			} else {
				x.Load(b.l.th, tensor.Maps{V: dst, Pitch: b.channels}, strips.Strip{Pixel: (example*s.H+h)*s.W + w, Pixels: 1, Channel: b.channel, Channels: b.channels})
			}
			w += s.StrideW
		}
	}
	return pitch
}

// gatherRows copies n input rows as the pixels of a piece see them from a kernel row on, with
// the zeros around the image. The piece lies in one example.
func (g *weightGradient) gatherRows(b *weightBlock, q split.PixelPiece, line, row, n int) {
	s := &g.s
	example, oh, ow := q.P/(s.OutH()*s.OutW()), q.P/s.OutW()%s.OutH(), q.P%s.OutW()
	top := oh*s.StrideH + row - s.PadH
	for i := range n {
		g.gatherRow(b, b.x[i*line:][:line], example, top+i, ow*s.StrideW-s.PadW)
	}
}

// gatherLines copies the input row under a kernel row for some lines of each example of a piece.
func (g *weightGradient) gatherLines(b *weightBlock, q split.PixelPiece, lines lineRange, line, row int) {
	s := &g.s
	first := q.P / (s.OutH() * s.OutW())
	for e := range q.Lines / s.OutH() {
		for i := range lines.n {
			g.gatherRow(b, tensor.Plane(b.x, e*lines.n+i, line), first+e, (lines.first+i)*s.StrideH+row-s.PadH, -s.PadW)
		}
	}
}

func (g *weightGradient) gatherRow(b *weightBlock, dst []float32, example, row, left int) {
	s := &g.s
	if row < 0 || row >= s.H {
		clear(dst)
		return
	}
	g.call.x.LoadRow(b.l.th, dst, strips.Strip{Pixel: (example*s.H + row) * s.W, Pixels: s.W, Channel: b.channel, Channels: b.channels}, left)
}

// byPanels reports whether each panel of gradients is prefetched during the one before it,
// which saves room in the cache. This needs enough tiles. Otherwise whole pieces are.
func (g *weightGradient) byPanels(b *weightBlock) bool {
	return g.call.data == nil && !g.call.sparse && b.outputs > 128 && b.rows*b.run > 64
}

// prefetch makes the tiles of q fetch the operands of as many pixels behind it.
func (g *weightGradient) prefetch(b *weightBlock, q split.PixelPiece) {
	s, l, gy, next := &g.s, b.l, &g.call.gy, q.P+q.Pixels()
	n, iterations := min(q.Pixels(), b.end-next), g.iterations(b, q)
	if n == 0 {
		return
	}
	if low, high := g.inputEnd(next), g.inputEnd(next+n); low < high && s.StrideH <= s.KH {
		l.ahead.Fetch(b.tile, 0, g.call.x.Maps, tensor.Maps{}, strips.Strip{Pixel: low, Pixels: high - low, Channel: b.channel, Channels: b.channels}, iterations)
	}
	if !g.byPanels(b) {
		l.ahead.Fetch(b.tile, 1, gy.Maps, gy.Second, strips.Strip{Pixel: next, Pixels: n, Channel: b.output, Channels: b.outputs}, iterations)
	}
}

// iterations returns how many prefetch iterations all tiles of a piece take.
func (g *weightGradient) iterations(b *weightBlock, q split.PixelPiece) int {
	if g.call.sparse {
		return split.Even(q.Pixels(), gemm.SparseDepth).Parts * b.rows * b.run * b.spans
	}
	return g.gemm.Iterations(g.gemm.Depth(q.Pixels())) * b.rows * b.tiles.Parts * split.Even(b.outputs, g.gemm.Cols).Parts
}

// inputEnd returns the input pixel behind the rows that the output pixels before end read.
func (g *weightGradient) inputEnd(end int) int {
	s := &g.s
	line := (end - 1) / s.OutW()
	return (line/s.OutH()*s.H + min(max(line%s.OutH()*s.StrideH-s.PadH+s.KH, 0), s.H)) * s.W
}

// prefetchPanel makes the tiles of the outputs from o on fetch the gradients of the next
// panel, or of the next two if they are narrow.
func (g *weightGradient) prefetchPanel(b *weightBlock, q split.PixelPiece, o int) {
	width := max(g.gemm.Cols, gemm.IterationBytes/4)
	if o%width != 0 || !g.byPanels(b) {
		return
	}
	if o += width; o >= b.outputs {
		o, q.P = 0, q.P+q.Pixels()
	}
	if n := min(q.Pixels(), b.end-q.P); n > 0 {
		b.l.ahead.Fetch(&b.l.tile, 1, g.call.gy.Maps, g.call.gy.Second, strips.Strip{Pixel: q.P, Pixels: n, Channel: b.output + o, Channels: min(width, b.outputs-o)}, n)
	}
}
