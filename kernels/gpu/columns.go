package gpu

import "convoy/kernels/internal/norm"

// Activations, normalisations and gates view feature maps as a matrix, as the CPU's package norm does. A row
// is one pixel, or several adjacent pixels if there are few channels. The rows are cut into blocks, and a
// column is one position of all rows of a block. So a column has one channel, and neighbouring columns are
// neighbours in memory. The CPU adds each column of a per-channel sum in order.

const (
	// rowsPerItem is the number of values of a column that a work-item loads before it computes. These kernels
	// are limited by memory bandwidth, and a GPU reaches that only with many loads in flight.
	rowsPerItem = 8
	// A work-group of a sum handles columnsPerGroup columns. itemsPerColumn work-items compute the terms of a
	// column in parallel, and the first of them adds the terms in order.
	columnsPerGroup, itemsPerColumn = 32, 8
)

func columnConstants() map[string]any {
	return map[string]any{"ROWS_PER_ITEM": rowsPerItem, "COLUMNS_PER_GROUP": columnsPerGroup, "ITEMS_PER_COLUMN": itemsPerColumn}
}

// A pixelSpan is a range of pixels that share their per-channel coefficients, such as a micro-batch. Blocks
// are counted from its first pixel.
type pixelSpan struct {
	firstPixel, endPixel int32
	// meanSamples are the pixels from which a normalisation estimates the mean.
	meanSamples [4]int32
}

func newPixelSpan(first, end int) pixelSpan {
	span := pixelSpan{firstPixel: int32(first), endPixel: int32(end)}
	for i, pixel := range norm.MeanSamplePixels(first, end) {
		span.meanSamples[i] = int32(pixel)
	}
	return span
}

// exampleSpans returns a span for each of n examples.
func exampleSpans(n, pixelsPerExample int) []pixelSpan {
	spans := make([]pixelSpan, n)
	for i := range spans {
		spans[i] = newPixelSpan(i*pixelsPerExample, (i+1)*pixelsPerExample)
	}
	return spans
}

// A columnLayout numbers the columns of feature maps as [span][block][pixel of a row][channel]. Every span
// has as many blocks as the longest, so columns may be empty.
type columnLayout struct {
	spans                                 []pixelSpan // a device slice
	channels, pixelsPerRow, blocksPerSpan divisor
	rowsPerBlock, numColumns              int
}

// columnLayouts holds the two ways to cut the same feature maps into columns.
type columnLayouts struct {
	// forElements has one work-item's rows in a column, and forSums has the CPU's blocks.
	forElements, forSums columnLayout
}

func newColumnLayouts(s *Stream, channels int, spans ...pixelSpan) columnLayouts {
	pixelsPerRow, rowsPerSumBlock := norm.ReductionOrder(channels)
	maxRows := 1
	for _, span := range spans {
		maxRows = max(maxRows, ceilDiv(int(span.endPixel-span.firstPixel), pixelsPerRow))
	}
	stored := table(s, spans)
	layout := func(rowsPerBlock int) columnLayout {
		blocks := ceilDiv(maxRows, rowsPerBlock)
		return columnLayout{
			spans: stored, channels: newDivisor(channels), pixelsPerRow: newDivisor(pixelsPerRow), blocksPerSpan: newDivisor(blocks),
			rowsPerBlock: min(rowsPerBlock, maxRows), numColumns: len(spans) * blocks * pixelsPerRow * channels,
		}
	}
	return columnLayouts{layout(rowsPerItem), layout(rowsPerSumBlock)}
}

// layoutsOfPixels returns the layouts of feature maps whose pixels all have the same coefficients.
func layoutsOfPixels(s *Stream, pixels, channels int) columnLayouts {
	return newColumnLayouts(s, channels, newPixelSpan(0, pixels))
}

// forEachColumn calls a function on the device with the index of each column of l.forElements, that layout,
// and args.
func (l columnLayouts) forEachColumn(s *Stream, function string, args ...any) {
	s.forEach(function, l.forElements.numColumns, append([]any{l.forElements}, args...)...)
}
