package lanes

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/isa"
)

// A batchInLanesMaps holds feature maps in a blocked layout with 16 examples innermost,
// one in each SIMD lane: [group of 16 examples][c][padded h][padded w][16]. The
// spatial padding always stays zero.
type batchInLanesMaps struct {
	c, h, w, padH, padW int
	data                []float32
}

// rowBytes returns the stride between two rows of the feature maps in bytes,
// including the padding.
func (m *batchInLanesMaps) rowBytes() int { return (m.w + 2*m.padW) * vectorBytes }

// planeBytes returns the stride between two channels of the feature maps in
// bytes, including the padding.
func (m *batchInLanesMaps) planeBytes() int { return (m.h + 2*m.padH) * m.rowBytes() }

// floatsPerExample returns the number of floats in the feature maps of one
// example, including the padding.
func (m *batchInLanesMaps) floatsPerExample() int { return m.c * m.planeBytes() / vectorBytes }

// allocateExampleGroups makes room in the feature maps for the given number of groups
// of 16 examples. Newly allocated memory is zero, so the padding is zero too.
func (m *batchInLanesMaps) allocateExampleGroups(groups int) {
	m.data = floats.GrownAligned(m.data, groups*m.floatsPerExample()*numLanes)
}

// pixelAddress returns the address of the 16-lane vector for channel c, row y
// and column x in the feature maps of one group of examples. The position may
// lie in the padding.
func (m *batchInLanesMaps) pixelAddress(group, c, y, x int) unsafe.Pointer {
	at := (group*m.c+c)*m.planeBytes() + (y+m.padH)*m.rowBytes() + (x+m.padW)*vectorBytes
	return unsafe.Pointer(&m.data[at/4])
}

// row returns row y of channel c in the feature maps of one group of 16
// examples. The row has 16 floats for each pixel, and excludes the padding.
func (m *batchInLanesMaps) row(group, c, y int) []float32 {
	at := ((group*m.c+c)*m.planeBytes() + (y+m.padH)*m.rowBytes() + m.padW*vectorBytes) / 4
	return m.data[at : at+m.w*numLanes]
}

// An exampleIndexByLane describes a group of up to 16 examples that are
// computed together. For each SIMD lane, it holds the example's index in the
// batch, or −1 if the lane is unused.
type exampleIndexByLane [numLanes]int

// A microBatchPlacement says which SIMD lanes hold the examples of a
// micro-batch. The first example is in lane firstLane of the example group
// firstExampleGroup. The other examples fill the following lanes, and then the
// following groups.
type microBatchPlacement struct {
	numExamples, firstExampleGroup, firstLane int
}

// assignExamplesToLanes distributes the batch's examples over groups of 16 SIMD
// lanes. Each micro-batch gets its own consecutive lanes. If no micro-batch has
// more than 8, 4, 2 or 1 examples, then 2, 4, 8 or 16 micro-batches share one
// group.
func (l *Plan) assignExamplesToLanes(cuts []int) {
	maxExamples := 0
	for m := range len(cuts) - 1 {
		maxExamples = max(maxExamples, cuts[m+1]-cuts[m])
	}
	// lanes that a micro-batch gets in a group of 16 examples: a power of
	// two
	width := 1
	for width < min(maxExamples, numLanes) {
		width *= 2
	}
	l.exampleGroups, l.microBatchPlacements, l.numExamples = l.exampleGroups[:0], l.microBatchPlacements[:0], cuts[len(cuts)-1]
	// first lane of the latest micro-batch in the last group of 16 examples
	slotFirstLane := numLanes
	for m := range len(cuts) - 1 {
		n := cuts[m+1] - cuts[m]
		micro := microBatchPlacement{numExamples: n}
		for i := range n {
			if i%width == 0 {
				if slotFirstLane += width; slotFirstLane > numLanes-width {
					l.exampleGroups = append(l.exampleGroups, exampleIndexByLane{-1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1})
					slotFirstLane = 0
				}
			}
			if i == 0 {
				micro.firstExampleGroup, micro.firstLane = len(l.exampleGroups)-1, slotFirstLane
			}
			l.exampleGroups[len(l.exampleGroups)-1][slotFirstLane+i%width] = cuts[m] + i
		}
		l.microBatchPlacements = append(l.microBatchPlacements, micro)
	}
}

// zeroExample is an all-zero example that is loaded into the SIMD lanes that
// have no real example. It must never be written.
var zeroExample [maxStageFloatsPerExample]float32

// transposeExamples copies one group of 16 examples between the NCHW tensor
// nchw and the feature maps m, which have one example in each SIMD lane. It
// copies into m if toLanes is true, and out of m otherwise. It does not touch
// the padding of m.
//
// placeholder stands in for the example of an unused lane. Pass zeroExample
// when copying into m, so that unused lanes become zero, and scratch memory
// when copying out of m.
func (m *batchInLanesMaps) transposeExamples(b *laneBlocks, group int, g *exampleIndexByLane, nchw, placeholder []float32, toLanes bool) {
	rows, width := m.c*m.h, m.w
	if m.padH == 0 && m.padW == 0 {
		// without padding, all pixels of an example form one contiguous row
		rows, width = 1, m.c*m.h*m.w
	}
	for l := 0; l < numLanes; l += 4 {
		e := [4][]float32{placeholder, placeholder, placeholder, placeholder}
		for i, example := range g[l : l+4] {
			if example >= 0 {
				e[i] = nchw[example*rows*width:]
			}
		}
		whole := width / 4 * 4
		if whole > 0 {
			m.transpose4x4Blocks(b, group, l, &e, rows, width, toLanes)
		}
		if whole < width {
			m.transposeRowTails(group, l, &e, rows, width, whole, toLanes)
		}
	}
}

// transpose4x4Blocks copies four examples between their NCHW slices and the
// four SIMD lanes that begin at firstLane. It transposes blocks of 4 pixels × 4
// examples, and skips the last width%4 pixels of each row.
func (m *batchInLanesMaps) transpose4x4Blocks(b *laneBlocks, group, firstLane int, examples *[4][]float32, rows, width int, toLanes bool) {
	f := loops.Active().transposeFromLanes
	if toLanes {
		f = loops.Active().transposeToLanes
	}
	perPlane := m.h
	if rows == 1 {
		perPlane = 1
	}
	*b = laneBlocks{numRows: uintptr(perPlane), columnsDiv4: uintptr(width / 4), nchwRowSkipBytes: uintptr(4 * (width % 4))}
	b.batchInLanesRowSkipBytes = uintptr((width%4 + 2*m.padW) * vectorBytes)
	for c := 0; c < rows; c += perPlane {
		b.batchInLanes = advanceUnlessNil(m.pixelAddress(group, c/perPlane, 0, 0), 4*firstLane)
		for i, example := range examples {
			b.nchwExamples[i] = unsafe.Pointer(&example[c*width])
		}
		f(b)
	}
}

// transposeRowTails copies the pixels that do not fill a 4×4 block between four
// NCHW examples and their SIMD lanes. It copies each row from firstColumn to
// its end, one float at a time.
func (m *batchInLanesMaps) transposeRowTails(group, firstLane int, examples *[4][]float32, rows, width, firstColumn int, toLanes bool) {
	for r := range rows {
		at := m.pixelAddress(group, r/m.h, r%m.h, 0)
		for i, example := range examples {
			for x := firstColumn; x < width; x++ {
				p := isa.Float32At(at, uintptr(x*vectorBytes), firstLane+i)
				if toLanes {
					*p = example[r*width+x]
				} else {
					example[r*width+x] = *p
				}
			}
		}
	}
}
