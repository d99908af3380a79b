package depthwise

import (
	"iter"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A RowRing is a ring buffer of the most recent image rows of a feature map,
// for a block of channels and with zero padding. Each row is loaded once,
// however many output rows read it. The buffer begins with one row of zeros,
// which stands for all padding rows. Neighbouring rows share the zero padding
// between them. A RowRing with memory belongs to one task.
type RowRing struct {
	// mapHeight and mapWidth are the size of the whole feature map, in pixels.
	mapHeight, mapWidth int
	// firstColumn is the first image column that the convolution reads, which
	// is negative in the left padding. paddedWidth is the number of columns
	// that it reads, including the padding.
	firstColumn, paddedWidth int
	numRowSlots, pixelStride int

	data []float32
	// leftPadding is how many of the columns that the convolution reads lie
	// left of the image. numUnpaddedColumns is how many lie inside the image.
	leftPadding, numUnpaddedColumns int
	// zeroPixelsBetweenRows is the number of zero pixels between two rows of the ring
	// buffer. They are the right padding of one row and the left padding of the
	// next.
	zeroPixelsBetweenRows int
	// loadedExample is the example whose rows the ring buffer holds, or −1 if
	// it is empty. loadedRowEnd is the exclusive end of the image rows that
	// have been loaded.
	loadedExample, loadedRowEnd int
}

func NewRowRing(height, width, firstColumn, paddedWidth, rows, pitch int) RowRing {
	r := RowRing{mapHeight: height, mapWidth: width, firstColumn: firstColumn, paddedWidth: paddedWidth, numRowSlots: min(rows, height), pixelStride: pitch}
	r.leftPadding = min(max(-firstColumn, 0), paddedWidth)
	r.numUnpaddedColumns = max(min(paddedWidth-r.leftPadding, width-max(firstColumn, 0)), 0)
	r.zeroPixelsBetweenRows = max(r.leftPadding, paddedWidth-r.leftPadding-r.numUnpaddedColumns)
	return r
}

// slotFirstPixel returns the position in the ring buffer, in pixels, at which
// the image row in the given slot begins. The row's left padding lies before
// that position.
func (r *RowRing) slotFirstPixel(slot int) int {
	return r.paddedWidth + r.zeroPixelsBetweenRows + slot*(r.numUnpaddedColumns+r.zeroPixelsBetweenRows)
}

// BufferFloats returns the size of the ring buffer. It includes one spare SIMD
// vector, because a vector load may read past the channels of the last pixel.
func (r *RowRing) BufferFloats() int {
	return tensor.RoundUp16(r.slotFirstPixel(r.numRowSlots)*r.pixelStride) + tensor.MaxVectorFloats
}

// InitFromScratch places an empty ring buffer at the start of scratch, and
// writes its zero padding. It returns the rest of scratch.
func (r *RowRing) InitFromScratch(scratch []float32) []float32 {
	r.data, r.loadedExample = scratch[:r.BufferFloats()], -1
	clear(r.data[:r.slotFirstPixel(0)*r.pixelStride])
	for i := range r.numRowSlots {
		clear(r.data[(r.slotFirstPixel(i)+r.numUnpaddedColumns)*r.pixelStride:][:r.zeroPixelsBetweenRows*r.pixelStride])
	}
	return scratch[len(r.data):]
}

// initAdjacentRings places n empty ring buffers of r's size one after another
// in scratch, and points r at the first one. It returns the rest of scratch.
func (r *RowRing) initAdjacentRings(scratch []float32, n int) []float32 {
	for i := n - 1; i >= 0; i-- {
		r.InitFromScratch(scratch[i*r.BufferFloats():])
	}
	return scratch[n*r.BufferFloats():]
}

// Row returns the pixels of image row h in the ring buffer, without the zero
// padding.
func (r *RowRing) Row(h int) tensor.Maps {
	return tensor.Maps{V: r.data, Pitch: r.pixelStride}.FromPixel(r.slotFirstPixel(h % r.numRowSlots))
}

// loadRows copies those image rows of the range b into the ring buffer that it
// does not hold yet. It issues a burst of prefetches after each row.
func (r *RowRing) loadRows(t *taskState, from *strips.ConvInput, b rowRange) {
	for row, pixel := range r.claimSlotsForMissingRows(b) {
		from.LoadStrip(t.thread, row, strips.Strip{FirstPixel: pixel, NumPixels: r.numUnpaddedColumns, FirstChannel: t.firstChannel, NumChannels: t.numChannels})
		t.prefetcher.issueBurst()
	}
}

// claimSlotsForMissingRows yields each image row of the range b that the ring buffer lacks:
// the row's slot in the ring, and the index of its first pixel in the feature
// maps. The caller must fill the slot. Within one example, neither end of b may
// decrease from one call to the next.
func (r *RowRing) claimSlotsForMissingRows(b rowRange) iter.Seq2[tensor.Maps, int] {
	return func(yield func(tensor.Maps, int) bool) {
		if b.example != r.loadedExample {
			r.loadedExample, r.loadedRowEnd = b.example, 0
		}
		for r.loadedRowEnd = max(r.loadedRowEnd, b.low); r.loadedRowEnd < min(b.high, r.mapHeight) && r.numUnpaddedColumns > 0; r.loadedRowEnd++ {
			if !yield(r.Row(r.loadedRowEnd), (b.example*r.mapHeight+r.loadedRowEnd)*r.mapWidth+max(r.firstColumn, 0)) {
				return
			}
		}
	}
}

// fillRowOffsets fills offsetTable with the byte offsets in the ring buffer of
// consecutive image rows, beginning with firstRow. Each row gets linesPerRow
// entries, for successive columns from firstColumn on. Rows outside of the
// image point to the row of zeros.
func (r *RowRing) fillRowOffsets(offsetTable []uintptr, firstRow, firstColumn, linesPerRow int) {
	slot := max(firstRow, 0) % r.numRowSlots
	for h := firstRow; len(offsetTable) > 0; h++ {
		pixel := firstColumn - r.firstColumn
		if h >= 0 && h < r.mapHeight {
			pixel += r.slotFirstPixel(slot) - r.leftPadding
			if slot++; slot == r.numRowSlots {
				slot = 0
			}
		}
		for j := range linesPerRow {
			offsetTable[j] = uintptr(4 * (pixel + j) * r.pixelStride)
		}
		offsetTable = offsetTable[linesPerRow:]
	}
}

// AllocOffsetTable places a table of n byte offsets at the start of scratch. It
// returns the table and the rest of scratch.
func AllocOffsetTable(scratch []float32, n int) ([]uintptr, []float32) {
	return unsafe.Slice((*uintptr)(unsafe.Pointer(&scratch[0])), n), scratch[OffsetTableFloats(n):]
}

func OffsetTableFloats(entries int) int { return tensor.RoundUp16(2 * entries) }

// A rowRange is the image rows [low, high) of one example. The range may extend
// into the padding above and below the image.
type rowRange struct{ example, low, high int }

// rowsAfter returns the rows of b that come after the range earlier. It returns
// all of b if the two ranges belong to different examples.
func (b rowRange) rowsAfter(earlier rowRange) rowRange {
	if b.example == earlier.example {
		b.low = max(b.low, earlier.high)
	}
	return b
}

// pixelRange clips the rows of b to an image of the given size. It returns the
// index of their first pixel, counted over all examples, and their number of
// pixels.
func (b rowRange) pixelRange(height, width int) (first, n int) {
	low := min(max(b.low, 0), height)
	return (b.example*height + low) * width, max(min(b.high, height)-low, 0) * width
}

// A stripPrefetcher prefetches the feature maps of a task's next strip of rows.
// It issues small bursts of prefetches between the kernel calls of the current
// strip, so that memory and arithmetic work at the same time.
//
// A core with few line fill buffers stalls during most of a burst. So
// contiguous maps instead go to the thread's strips.LineFetch, if the SIMD
// kernels of this instruction set prefetch from that queue. Each task has its
// own stripPrefetcher.
type stripPrefetcher struct {
	prefetchKernel func(sp *pixelFetch)
	streams        [6]prefetchStream
	// numStreams is the number of entries of streams that are in use.
	numStreams int
	// burstsIssued counts the bursts of prefetches since the current strip of
	// rows began.
	burstsIssued int
	// expectedBursts is the number of prefetch bursts during the previous strip
	// of rows, but at least 4. The current strip will have about as many, which
	// determines the size of each burst.
	expectedBursts      int
	threadPrefetchQueue *strips.LineFetch
}

// A prefetchStream tracks the prefetching of one feature map: the next address,
// how many pixels remain to be prefetched, and how many pixels each burst
// prefetches.
type prefetchStream struct {
	pixelFetch
	remainingPixels, pixelsPerBurst uintptr
}

// beginStrip resets the prefetcher for a new strip of rows. It drops the
// unfinished prefetches, and remembers how many bursts the previous strip had.
func (sp *stripPrefetcher) beginStrip() {
	sp.expectedBursts, sp.burstsIssued, sp.numStreams = max(sp.burstsIssued, 4), 0, 0
	sp.threadPrefetchQueue.Clear()
}

// maxGapFloatsForContiguousPrefetch is the most unused floats between the pixels of a
// channel window at which the window is still prefetched as one contiguous
// range. The unused floats are then prefetched too.
const maxGapFloatsForContiguousPrefetch = 40

// addRows schedules a range of channels of the image rows b of the feature maps
// m for prefetching. It does nothing if m or b is empty.
func (sp *stripPrefetcher) addRows(m tensor.Maps, b rowRange, height, width, firstChannel, channels int) {
	first, n := b.pixelRange(height, width)
	if m.V == nil || n == 0 {
		return
	}
	f := pixelFetch{firstPixelAddress: uintptr(m.Address(first, firstChannel)), pixelStride: uintptr(4 * m.Pitch)}
	if m.Pitch-channels <= maxGapFloatsForContiguousPrefetch && maxRowFloatsWithoutBlocking() > 0 {
		sp.threadPrefetchQueue.Push(m.Address(first, firstChannel), n*m.Pitch)
		return
	}
	f.cacheLinesPerPixel = uintptr(tensor.RoundUp16(channels) / 16)
	if m.Pitch == channels {
		const linesPerRun = 4 // cache lines that are prefetched as if they were one pixel
		f.pixelStride, f.cacheLinesPerPixel, n = linesPerRun*floats.Alignment, linesPerRun, (n*channels+16*linesPerRun-1)/(16*linesPerRun)
	}
	sp.streams[sp.numStreams] = prefetchStream{f, uintptr(n), uintptr((n + sp.expectedBursts - 1) / sp.expectedBursts)}
	sp.numStreams++
}

// issueBurst prefetches the next few pixels of each feature map that is
// scheduled for prefetching.
func (sp *stripPrefetcher) issueBurst() {
	sp.burstsIssued++
	for i := range sp.numStreams {
		m := &sp.streams[i]
		if m.numPixels = min(m.remainingPixels, m.pixelsPerBurst); m.numPixels > 0 {
			sp.prefetchKernel(&m.pixelFetch)
			m.firstPixelAddress += m.numPixels * m.pixelStride
			m.remainingPixels -= m.numPixels
		}
	}
}

// ConflictFreePitch returns a pixel stride, in floats, for a number of channels
// that is a multiple of 16. The stride is an odd number of cache lines, so that
// the pixels spread over all cache sets.
func ConflictFreePitch(channels int) int { return channels | 16 }
