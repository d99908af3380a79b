package winograd

import (
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/tensor"
)

// A tileGrid divides the output image of a convolution into square Winograd
// tiles. The last row and the last column of tiles may cross the image's edge.
type tileGrid struct {
	// outputH and outputW are the height and width of the output image, in
	// pixels.
	outputH, outputW int
	// tileRows and tileColumns are the numbers of Winograd tiles along the
	// image's height and width.
	tileRows, tileColumns int
	// tileSize is the side of an output tile in pixels, which is also the
	// stride between tiles.
	tileSize int
}

func newTileGrid(h, w, tileSize int) tileGrid {
	return tileGrid{h, w, (h + tileSize - 1) / tileSize, (w + tileSize - 1) / tileSize, tileSize}
}

func (g tileGrid) tilesPerImage() int { return g.tileRows * g.tileColumns }

// tileOrigin returns the example that a tile belongs to, and the row and column
// of the tile's top left output pixel. The tile index counts the tiles of all
// examples.
func (g tileGrid) tileOrigin(tile int) (example, y, x int) {
	return tile / g.tilesPerImage(), tile / g.tileColumns % g.tileRows * g.tileSize, tile % g.tileColumns * g.tileSize
}

// These constants classify Winograd tiles by the image edges that they cross.
// The interpolation point ∞ contributes only to a tile's last row or column of
// outputs. So a tile that crosses one edge needs only 30 of the 36 points, and
// a tile in the corner needs 25. If tiles are sorted in the order of these
// constants, the tiles that need a given point are adjacent.
const (
	crossesRightEdge = iota
	crossesNoEdge
	crossesBottomEdge
	crossesBothEdges
	numTileEdgeKinds
)

// A tileIterator visits consecutive Winograd tiles. It assigns each tile a row
// in the GEMM matrices of transformed tiles. Copying an iterator saves its
// position.
type tileIterator struct {
	grid *tileGrid
	// remainingTiles is the number of tiles that the iterator has not visited yet.
	remainingTiles int
	// example, tileTopRow and tileLeftColumn locate the current tile's top left output pixel.
	// gemmRow is that tile's row in the GEMM matrices.
	example, tileTopRow, tileLeftColumn, gemmRow int
	groupsGEMMRowsByEdgeKind                     bool
	// nextGEMMRowByEdgeKind holds the next free GEMM row for each kind of tile, such as
	// crossesRightEdge.
	nextGEMMRowByEdgeKind [numTileEdgeKinds]int
}

// iterateTiles returns an iterator over n tiles, beginning with firstTile. The
// iterator assigns the GEMM rows in the order in which it visits the tiles.
func (g *tileGrid) iterateTiles(firstTile, n int) tileIterator {
	example, y, x := g.tileOrigin(firstTile)
	return tileIterator{grid: g, remainingTiles: n, example: example, tileTopRow: y, tileLeftColumn: x - g.tileSize, gemmRow: -1}
}

// groupedByEdgeKind returns a copy of the iterator that assigns adjacent GEMM
// rows to the tiles that cross the same image edges. The tiles are still
// visited in the same order.
func (it tileIterator) groupedByEdgeKind() tileIterator {
	if g := it.grid; g.outputH%g.tileSize == 0 && g.outputW%g.tileSize == 0 {
		it.nextGEMMRowByEdgeKind[crossesBottomEdge], it.nextGEMMRowByEdgeKind[crossesBothEdges] = it.remainingTiles, it.remainingTiles
		return it
	}
	it.groupsGEMMRowsByEdgeKind = true
	count := it
	for count.next() {
	}
	for kind := 1; kind < numTileEdgeKinds; kind++ {
		it.nextGEMMRowByEdgeKind[kind] = it.nextGEMMRowByEdgeKind[kind-1] + count.nextGEMMRowByEdgeKind[kind-1]
	}
	return it
}

// next advances the iterator to the next Winograd tile, and reports whether
// there is one.
func (it *tileIterator) next() bool {
	if it.remainingTiles == 0 {
		return false
	}
	it.remainingTiles--
	g := it.grid
	if it.tileLeftColumn += g.tileSize; it.tileLeftColumn >= g.outputW {
		if it.tileLeftColumn, it.tileTopRow = 0, it.tileTopRow+g.tileSize; it.tileTopRow >= g.outputH {
			it.tileTopRow, it.example = 0, it.example+1
		}
	}
	it.gemmRow++
	if it.groupsGEMMRowsByEdgeKind {
		kind := it.edgeKind()
		it.gemmRow = it.nextGEMMRowByEdgeKind[kind]
		it.nextGEMMRowByEdgeKind[kind]++
	}
	return true
}

func (it *tileIterator) edgeKind() int {
	switch right, bottom := it.tileLeftColumn+it.grid.tileSize > it.grid.outputW, it.tileTopRow+it.grid.tileSize > it.grid.outputH; {
	case right && bottom:
		return crossesBothEdges
	case right:
		return crossesRightEdge
	case bottom:
		return crossesBottomEdge
	}
	return crossesNoEdge
}

// gemmRowsNeedingPoint returns the range of GEMM rows whose tiles need one of the
// 36 Winograd points. Tiles that cross an image edge do not need the points at
// ∞. The iterator must come from groupedByEdgeKind, and must not have advanced.
func (it *tileIterator) gemmRowsNeedingPoint(point int) (first, n int) {
	end := it.remainingTiles
	if point%6 == 5 {
		first, end = it.nextGEMMRowByEdgeKind[crossesNoEdge], it.nextGEMMRowByEdgeKind[crossesBothEdges]
	}
	if point/6 == 5 {
		end = it.nextGEMMRowByEdgeKind[crossesBottomEdge]
	}
	return first, end - first
}

// multipliedPointsPerImage returns the total number of Winograd points that are
// multiplied for all tiles of one image. It omits the points that the tiles at
// the image's edges do not need.
func (g tileGrid) multipliedPointsPerImage() int {
	along := func(tiles, pixels int) int { return 6*tiles - min(pixels%g.tileSize, 1) }
	return along(g.tileRows, g.outputH) * along(g.tileColumns, g.outputW)
}

// pointsPerTile is the number of values in a transformed Winograd tile, 6×6.
// Each point takes one multiplication for each pair of an input and an output
// channel.
const pointsPerTile = 36

// transformedTiles holds tiles in the Winograd domain, as one GEMM matrix
// [tile][channel] for each of the 36 points. The channels are divided into
// blocks, so the layout is [channel block][36 points][tile][channel].
type transformedTiles struct {
	data     []float32
	numTiles int
	// paddedChannels is the total number of channels, rounded up to a multiple
	// of 16.
	paddedChannels int
	// channelsPerBlock is the width of a channel block, a multiple of 16. The
	// last block may be narrower.
	channelsPerBlock int
	// rowPaddingFloats is the number of unused floats after each tile's row in
	// a GEMM matrix.
	rowPaddingFloats int
	// isTileMajor is true if each block of 16 channels has the layout [tile][36
	// points][channel], which the kernel for short micro-batches (shortSums)
	// reads.
	isTileMajor bool
}

// allocTransformedTiles places a buffer for Winograd-transformed tiles at the
// start of memory. It returns the buffer and the rest of memory.
func allocTransformedTiles(memory []float32, tiles, channels, channelsPerBlock int) (transformedTiles, []float32) {
	m := transformedTiles{numTiles: tiles, paddedChannels: tensor.RoundUp16(channels), channelsPerBlock: channelsPerBlock}
	n := m.sizeInFloats()
	m.data = memory[:n]
	return m, memory[n:]
}

func (m *transformedTiles) sizeInFloats() (n int) {
	for c := 0; c < m.paddedChannels; c += m.channelsPerBlock {
		n += pointsPerTile * m.pointMatrixFloats(m.channelBlockWidth(c))
	}
	return n
}

// transformedTilesFloats returns how many floats allocTransformedTiles takes
// for the given numbers of tiles and channels.
func transformedTilesFloats(tiles, channels, channelsPerBlock int) int {
	m := transformedTiles{numTiles: tiles, paddedChannels: tensor.RoundUp16(channels), channelsPerBlock: channelsPerBlock}
	return m.sizeInFloats()
}

// channelBlockWidth returns the number of channels in the channel block that
// begins at firstChannel.
func (m *transformedTiles) channelBlockWidth(firstChannel int) int {
	return min(m.channelsPerBlock, m.paddedChannels-firstChannel)
}

// pointMatrixFloats returns the size of the GEMM matrix at one Winograd point,
// for a block of width channels. It adds one cache line, so that the 36
// matrices do not map to the same cache sets.
func (m *transformedTiles) pointMatrixFloats(width int) int {
	return m.numTiles*(width+m.rowPaddingFloats) + 16
}

// channelBlock returns a view of the transformed tiles for the block of
// channels that begins at firstChannel.
func (m *transformedTiles) channelBlock(firstChannel int) transformedChannelBlock {
	if m.isTileMajor {
		return transformedChannelBlock{data: m.data[firstChannel/16*m.numTiles*tileMajorStrideFloats:], tileStride: tileMajorStrideFloats, pointStride: 16}
	}
	width := m.channelBlockWidth(firstChannel)
	return transformedChannelBlock{
		data:       m.data[firstChannel/m.channelsPerBlock*pointsPerTile*m.pointMatrixFloats(m.channelsPerBlock):],
		tileStride: width + m.rowPaddingFloats, pointStride: m.pointMatrixFloats(width),
	}
}

// A transformedChannelBlock is a view of one block of channels of Winograd-transformed
// tiles. It is indexed by point, tile and channel.
type transformedChannelBlock struct {
	data []float32
	// tileStride is the distance between successive tiles, in floats.
	tileStride int
	// pointStride is the distance between successive Winograd points, in
	// floats.
	pointStride int
}

func (b *transformedChannelBlock) address(point, tile, channel int) unsafe.Pointer {
	return unsafe.Pointer(&b.data[point*b.pointStride+tile*b.tileStride+channel])
}

// channelTailPatchFloats is the size of a scratch buffer for 16 channels of one 6×6
// input patch. A patch is copied there if a vector load of its last channels
// would read past the end of the feature maps.
const channelTailPatchFloats = pointsPerTile * 16

// tileTransformScratchFloats is the size of the scratch memory for transforming Winograd
// tiles: the transform's intermediate results, followed by the buffer for one
// input patch.
const tileTransformScratchFloats = columnPassScratchFloats + channelTailPatchFloats

// imagePatches describes the squares of patchSize×patchSize pixels in the
// feature maps that correspond to the Winograd tiles. The patch of tile (0, 0)
// begins padH rows above and padW columns left of the image.
type imagePatches struct {
	maps                     tensor.Maps
	channels, imageH, imageW int
	padH, padW               int
	grid                     tileGrid
	patchSize, transformKind int
}

// transformTiles applies the Winograd transform to the image patch of each tile
// that the iterator w visits, and writes the results to the buffer to.
func (ip *imagePatches) transformTiles(ts *threadState, scratch []float32, w tileIterator, to *transformedTiles) {
	f, t, pitch := loops.Active().transforms[ip.transformKind], &ts.transformArgs, ip.maps.Pitch
	*t = transform{scratch: unsafe.Pointer(&scratch[0]), constants: &transformCoefficients}
	for c := 0; c < to.paddedChannels; c += to.channelsPerBlock {
		b, width, w := to.channelBlock(c), to.channelBlockWidth(c), w
		t.dstRowStride, t.dstColumnStride = uintptr(4*6*b.pointStride), uintptr(4*b.pointStride)
		for w.next() {
			y, x := w.tileTopRow-ip.padH, w.tileLeftColumn-ip.padW
			first := ((w.example*ip.imageH+y)*ip.imageW+x)*pitch + c
			valid := min(max(first, 0), len(ip.maps.V)-1)
			t.src, t.srcRowStride, t.srcColumnStride = unsafe.Pointer(&ip.maps.V[valid]), uintptr(4*ip.imageW*pitch), uintptr(4*pitch)
			t.outOfBoundsBits, t.srcByteOffset = outOfBoundsMask(ip.patchSize, y, ip.imageH)|outOfBoundsMask(ip.patchSize, x, ip.imageW)<<8, uintptr(4*(first-valid))
			t.dst, t.channelsDiv16 = b.address(0, w.gemmRow, 0), uintptr(width/16)
			// If the channels are not a multiple of 16, the extra SIMD lanes
			// harmlessly read the floats that follow. At the end of the feature
			// maps nothing follows, so the last channels go through a buffer.
			if c+width > ip.channels && first+(ip.patchSize-1)*(ip.imageW+1)*pitch+width > len(ip.maps.V) {
				if t.channelsDiv16--; t.channelsDiv16 > 0 {
					f(t)
				}
				ip.copyChannelTailToBuffer(t, scratch[columnPassScratchFloats:][:channelTailPatchFloats], first+width-16)
				t.dst, t.channelsDiv16 = b.address(0, w.gemmRow, width-16), 1
			}
			f(t)
		}
	}
	*t = transform{}
}

// copyChannelTailToBuffer copies the last channels of one image patch, which are
// fewer than 16, to the zero-padded buffer patch. It then makes that buffer the
// source of the transform t. firstElement is the index of these channels in the
// feature maps.
func (ip *imagePatches) copyChannelTailToBuffer(t *transform, patch []float32, firstElement int) {
	for i := range ip.patchSize {
		for j := range ip.patchSize {
			if t.isInsideImage(i, j) {
				tensor.PackPaddedRow(tensor.NthSlice(patch, i*ip.patchSize+j, 16), ip.maps.V[firstElement+(i*ip.imageW+j)*ip.maps.Pitch:], ip.channels%16, 1)
			}
		}
	}
	t.src, t.srcRowStride, t.srcColumnStride, t.srcByteOffset = unsafe.Pointer(&patch[0]), uintptr(4*16*ip.patchSize), 4*16, 0
}

// prefetch sets the stream f to prefetch the image rows that the tiles
// [firstTile, endTile) touch, except those that earlier tiles have touched.
func (ip *imagePatches) prefetch(f *gemm.Prefetch, firstTile, endTile, iterations int) {
	if low, high := ip.pixelEndOfTiles(firstTile), ip.pixelEndOfTiles(endTile); low < high {
		f.SetFeatureMaps(ip.maps.FromPixel(low), high-low, ip.channels, iterations)
	}
}

// pixelEndOfTiles returns the exclusive end, as a pixel index, of the image
// rows that the tiles before endTile touch.
func (ip *imagePatches) pixelEndOfTiles(endTile int) int {
	if endTile == 0 {
		return 0
	}
	example, y, _ := ip.grid.tileOrigin(endTile - 1)
	return (example*ip.imageH + min(max(y-ip.padH+ip.patchSize, 0), ip.imageH)) * ip.imageW
}

// channelWindow returns the same image patches, restricted to at most n
// channels from firstChannel on.
func (ip imagePatches) channelWindow(firstChannel, n int) imagePatches {
	ip.maps, ip.channels = ip.maps.ChannelWindow(firstChannel), min(n, ip.channels-firstChannel)
	return ip
}
