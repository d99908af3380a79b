// Package remap copies the pixels of feature maps to other positions, and sums their gradients back. It
// serves padding, cropping, and the space-to-batch transform of dilated convolutions.
//
// Start with PixelMap, and its methods Gather and ScatterSum. The tests of the operations that use it cover
// it: go test ./kernels/... ./nn/...
package remap

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// A CopyRun describes Length consecutive positions of a remapped image along one axis, beginning at
// DstStart. They are copied from the source positions SrcStart, SrcStart+Axis.SrcStride, and so on.
type CopyRun struct{ DstStart, SrcStart, Length int }

// An Axis describes, for the rows or for the columns, how one or more copies of an image read their
// source.
type Axis struct {
	SrcSize, DstSize  int // length of the axis in the source image, and in each copy
	SrcStride         int
	RunsByOutputImage [][]CopyRun // each copy's runs, ordered by DstStart; other positions are zero
}

// ClippedRun returns the run for a copy whose position 0 corresponds to the source position first. It
// clips the run to the source image. The result is empty if the copy lies completely outside of the
// source.
func (a Axis) ClippedRun(first int) []CopyRun {
	low, high := max(a.SrcStride-1-first, 0)/a.SrcStride, min((a.SrcSize-first+a.SrcStride-1)/a.SrcStride, a.DstSize)
	if low >= high {
		return nil
	}
	return []CopyRun{{low, first + low*a.SrcStride, high - low}}
}

// A PixelMap describes how to make padded, cropped or subsampled copies of each
// example's feature maps. It makes one copy for each pair of a copy in Rows and
// a copy in Columns. The copies are stored in row-major order, like examples.
type PixelMap struct {
	Channels      int
	Rows, Columns Axis
}

// OutputImagesPerExample returns how many remapped copies Gather makes of each example.
func (m *PixelMap) OutputImagesPerExample() int {
	return len(m.Rows.RunsByOutputImage) * len(m.Columns.RunsByOutputImage)
}

// OutputFloatsPerExample returns the total size of the remapped copies of one example.
func (m *PixelMap) OutputFloatsPerExample() int {
	return m.OutputImagesPerExample() * m.Rows.DstSize * m.Columns.DstSize * m.Channels
}

// Gather reads n examples from source, and writes their padded, cropped or subsampled copies to copies.
func (m *PixelMap) Gather(p *threads.Pool, n int, source, copies tensor.Maps) {
	j := remapJob{PixelMap: m, source: source, remappedImages: copies, processRow: (*remapJob).gatherRow, totalRows: n * len(m.Rows.RunsByOutputImage) * m.Rows.DstSize}
	j.run(p)
}

// ScatterSum is the backward pass of Gather. It sets each pixel of source to the sum of that pixel's
// copies, in row-major order from +0. With add, it adds the sum to the pixel.
func (m *PixelMap) ScatterSum(p *threads.Pool, n int, copies, source tensor.Maps, add bool) {
	j := remapJob{PixelMap: m, source: source, remappedImages: copies, processRow: (*remapJob).scatterSumRow, totalRows: n * m.Rows.SrcSize}
	if add {
		p.Reserve(m.Columns.SrcSize * m.Channels)
		j.processRow = (*remapJob).scatterAddRow
	}
	j.run(p)
}

// A remapJob is the thread pool job of Gather and ScatterSum. Each task writes a range of image rows.
type remapJob struct {
	*PixelMap
	source, remappedImages tensor.Maps
	processRow             func(j *remapJob, th *threads.Thread, row int)
	totalRows, rowsPerTask int
}

var remapJobs = threads.NewLocal[remapJob]()

func (j remapJob) run(p *threads.Pool) {
	j.rowsPerTask = max(1, threads.TaskFloats/(max(j.Columns.SrcSize, j.Columns.DstSize)*j.Channels))
	shared := remapJobs.Of(p.Caller())
	*shared = j
	p.Run((j.totalRows+j.rowsPerTask-1)/j.rowsPerTask, shared)
	*shared = remapJob{}
}

func (j *remapJob) Do(th *threads.Thread, task int) {
	for row := task * j.rowsPerTask; row < min((task+1)*j.rowsPerTask, j.totalRows); row++ {
		j.processRow(j, th, row)
	}
}

// remappedImageRow returns one image row of an example's remapped copy. The copy combines copy a of the
// vertical axis with copy b of the horizontal axis.
func (j *remapJob) remappedImageRow(example, a, b, row int) tensor.Maps {
	return j.remappedImages.FromPixel(((example*j.OutputImagesPerExample()+a*len(j.Columns.RunsByOutputImage)+b)*j.Rows.DstSize + row) * j.Columns.DstSize)
}

// sourcePixelsOfRun returns a strided view of the pixels that the run r reads from a row of the source image.
func (j *remapJob) sourcePixelsOfRun(r CopyRun, row tensor.Maps) tensor.Maps {
	return tensor.Maps{V: row.FromPixel(r.SrcStart).V, Pitch: row.Pitch * j.Columns.SrcStride}
}

// sourcePosition returns the source position from which a position of the copy with the given index is
// read. It returns false if that position is zero padding.
func (a *Axis) sourcePosition(index, position int) (int, bool) {
	for _, r := range a.RunsByOutputImage[index] {
		if position >= r.DstStart && position < r.DstStart+r.Length {
			return r.SrcStart + (position-r.DstStart)*a.SrcStride, true
		}
	}
	return 0, false
}

// gatherRow writes one row of the remapped output: it copies a source image row
// into each of the copies along the column axis (PixelMap.Columns), and zeroes
// their padding. i counts the output rows of all copies along the row axis,
// over all examples.
func (j *remapJob) gatherRow(th *threads.Thread, i int) {
	image, row := i/j.Rows.DstSize, i%j.Rows.DstSize
	example, a := image/len(j.Rows.RunsByOutputImage), image%len(j.Rows.RunsByOutputImage)
	sourceRow, inside := j.Rows.sourcePosition(a, row)
	from := j.source.FromPixel((example*j.Rows.SrcSize + sourceRow) * j.Columns.SrcSize)
	for b, runs := range j.Columns.RunsByOutputImage {
		if !inside {
			runs = nil
		}
		to, done := j.remappedImageRow(example, a, b, row), 0
		for _, r := range runs {
			to.ClearPixels(done, r.DstStart, j.Channels)
			elementwise.CopyMapsOnThread(th, r.Length, j.Channels, j.sourcePixelsOfRun(r, from), to.FromPixel(r.DstStart))
			done = r.DstStart + r.Length
		}
		to.ClearPixels(done, j.Columns.DstSize, j.Channels)
	}
}

func (j *remapJob) scatterSumRow(th *threads.Thread, i int) {
	j.sumGradientsOfSourceRow(th, i, j.source.FromPixel(i*j.Columns.SrcSize))
}

func (j *remapJob) scatterAddRow(th *threads.Thread, i int) {
	width := j.Columns.SrcSize
	sums := tensor.Maps{V: th.Space(width * j.Channels), Pitch: j.Channels}
	j.sumGradientsOfSourceRow(th, i, sums)
	elementwise.AddMapsOnThread(th, width, j.Channels, sums, j.source.FromPixel(i*width))
}

// sumGradientsOfSourceRow sets sums to the gradient of source row i: for each pixel, the sum of all its
// copies. i counts the rows of all examples.
func (j *remapJob) sumGradientsOfSourceRow(th *threads.Thread, i int, sums tensor.Maps) {
	example, row, step := i/j.Rows.SrcSize, i%j.Rows.SrcSize, j.Rows.SrcStride
	sums.ClearPixels(0, j.Columns.SrcSize, j.Channels)
	for a, runs := range j.Rows.RunsByOutputImage {
		for _, r := range runs {
			if offset := row - r.SrcStart; offset >= 0 && offset < r.Length*step && offset%step == 0 {
				j.addRemappedRowToSourceSums(th, example, a, r.DstStart+offset/step, sums)
			}
		}
	}
}

// addRemappedRowToSourceSums adds one row of each horizontal copy of the image to sums, at the pixels' source
// positions. a is the index of the vertical copy.
func (j *remapJob) addRemappedRowToSourceSums(th *threads.Thread, example, a, row int, sums tensor.Maps) {
	for b, runs := range j.Columns.RunsByOutputImage {
		from := j.remappedImageRow(example, a, b, row)
		for _, r := range runs {
			elementwise.AddMapsOnThread(th, r.Length, j.Channels, from.FromPixel(r.DstStart), j.sourcePixelsOfRun(r, sums))
		}
	}
}
