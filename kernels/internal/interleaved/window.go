package interleaved

import (
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// An inputRowWindow is a sliding window over a convolution's input: a thread's
// interleaved, zero-padded copy of the rows [firstRow, endRow).
type inputRowWindow struct {
	data             []float32
	firstRow, endRow int
}

// paddedRowFloats returns the size of one input row in an inputRowWindow, with
// interleaved channels and zero padding.
func (p *groupRangePass) paddedRowFloats() int {
	return p.horizontalAxis.paddedInSize * p.inLayout.pixelStride
}

// slideInputWindow advances the window w to the input rows that the output rows
// [firstOutputRow, endOutputRow) read. It keeps the rows that the window
// already holds, and loads the others from x.
func (p *groupRangePass) slideInputWindow(ts *threadState, w *inputRowWindow, x *strips.ConvInput, firstOutputRow, endOutputRow int) {
	rows, rowFloats := &p.verticalAxis, p.paddedRowFloats()
	first, end := rows.firstPaddedInputOf(firstOutputRow), rows.paddedInputEndOf(endOutputRow-1)
	if w.firstRow < first && first < w.endRow {
		copy(w.data, w.data[(first-w.firstRow)*rowFloats:(w.endRow-w.firstRow)*rowFloats])
	}
	from := max(first, w.endRow)
	w.firstRow, w.endRow = first, max(end, w.endRow)
	example, row := from/rows.paddedInSize, from%rows.paddedInSize
	for i := from; i < end; i++ {
		switch h := row + rows.firstPaddedInput; {
		// The stride exceeds the kernel's height, and no output reads this
		// input row.
		case rows.inStride > rows.kernelSize && row%rows.inStride >= rows.kernelSize:
		case h < 0 || h >= rows.inSize:
			clear(tensor.NthSlice(w.data, i-first, rowFloats))
		default:
			p.loadPaddedRow(ts, tensor.NthSlice(w.data, i-first, rowFloats), x, example*rows.inSize+h)
		}
		if row++; row == rows.paddedInSize {
			example, row = example+1, 0
		}
	}
}

func (p *groupRangePass) loadPaddedRow(ts *threadState, dst []float32, x *strips.ConvInput, row int) {
	a, pitch := &p.horizontalAxis, p.inLayout.pixelStride
	if p.inLayout.bands != nil {
		p.inLayout.loadRowInterleavingBands(ts, dst, x, p.inLayout.featureMapStrip(row*a.inSize, a.inSize), a.firstPaddedInput)
		return
	}
	before, from := min(max(-a.firstPaddedInput, 0), a.paddedInSize), max(a.firstPaddedInput, 0)
	inside := max(min(a.paddedInSize-before, a.inSize-from), 0)
	clear(dst[:before*pitch])
	if inside > 0 {
		p.inLayout.loadInterleaved(ts, dst[before*pitch:], x, row*a.inSize+from, inside)
	}
	clear(dst[(before+inside)*pitch:])
}

// additionalInputStrip returns the region of the input that the output rows [firstRow,
// endRow) read, without the input rows that output row firstRow−1 has already
// read.
func (p *groupRangePass) additionalInputStrip(firstRow, endRow int) strips.Strip {
	first, end := p.verticalAxis.unpaddedInputEndOf(firstRow-1), p.verticalAxis.unpaddedInputEndOf(endRow-1)
	return p.inLayout.featureMapStrip(first*p.horizontalAxis.inSize, (end-first)*p.horizontalAxis.inSize)
}
