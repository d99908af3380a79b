package split

import (
	"math/bits"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// MaxKBlockSize is the size of a K block: the most products that one FMA chain accumulates. Longer chains would
// have a larger rounding error, and shorter ones would add their partial sums more often. Changing it
// changes the results' bits.
const MaxKBlockSize = 256

// A ConvKBlock is one K block of a convolution's sum over its kernel. It covers
// NumKernelRows kernel rows, beginning with FirstKernelRow. In each of these
// rows, it covers ProductsPerRow products, beginning with product
// FirstProductInRow.
type ConvKBlock struct{ FirstKernelRow, NumKernelRows, FirstProductInRow, ProductsPerRow int }

// ConvKBlocks cuts a convolution's sum into K blocks. The sum is over kernelRows
// rows of the kernel, with productsPerRow products each.
func ConvKBlocks(kernelRows, productsPerRow int) (blocks []ConvKBlock) {
	if productsPerRow <= MaxKBlockSize {
		rows := EvenPartition(kernelRows, MaxKBlockSize/productsPerRow)
		for i := range rows.NumParts {
			blocks = append(blocks, ConvKBlock{rows.PartStart(i), rows.PartStart(i+1) - rows.PartStart(i), 0, productsPerRow})
		}
		return blocks
	}
	parts := EvenPartition(productsPerRow, MaxKBlockSize)
	for row := range kernelRows {
		for i := range parts.NumParts {
			blocks = append(blocks, ConvKBlock{row, 1, parts.PartStart(i), parts.PartStart(i+1) - parts.PartStart(i)})
		}
	}
	return blocks
}

// A WeightGradKBlock is one K block of a weight gradient's sum over the output
// pixels. It covers NumImageRows image rows of PixelsPerRow pixels each. The
// index FirstPixel counts the pixels of all examples.
type WeightGradKBlock struct{ FirstPixel, NumImageRows, PixelsPerRow int }

// NumPixels returns the number of output pixels in the K block.
func (b WeightGradKBlock) NumPixels() int { return b.NumImageRows * b.PixelsPerRow }

// A WeightGradKBlockLayout describes how a weight gradient's sum over a micro-batch's output pixels is cut
// into K blocks.
type WeightGradKBlockLayout struct {
	ExamplesPerKBlock    int       // examples per K block; 0 if one example needs several blocks
	ImageRowsByKBlock    Partition // divides an example's image rows among K blocks
	ImageColumnsByKBlock Partition // divides one image row among K blocks, if the row is too long for one
}

func NewWeightGradKBlockLayout(s tensor.Conv) WeightGradKBlockLayout {
	return WeightGradKBlockLayout{
		ExamplesPerKBlock:    MaxKBlockSize / (s.OutH() * s.OutW()),
		ImageRowsByKBlock:    EvenPartition(s.OutH(), max(1, MaxKBlockSize/s.OutW())),
		ImageColumnsByKBlock: EvenPartition(s.OutW(), MaxKBlockSize),
	}
}

// KBlockAt returns the weight gradient's K block that begins at the output pixel
// firstPixel. microBatchEnd is the first pixel of the next micro-batch.
func (l WeightGradKBlockLayout) KBlockAt(firstPixel, microBatchEnd int) WeightGradKBlock {
	area := l.ImageRowsByKBlock.NumItems * l.ImageColumnsByKBlock.NumItems
	if l.ExamplesPerKBlock > 0 {
		n := min(microBatchEnd-firstPixel, l.ExamplesPerKBlock*area)
		return WeightGradKBlock{firstPixel, n / l.ImageColumnsByKBlock.NumItems, l.ImageColumnsByKBlock.NumItems}
	}
	line, column := firstPixel%area/l.ImageColumnsByKBlock.NumItems, firstPixel%l.ImageColumnsByKBlock.NumItems
	if l.ImageColumnsByKBlock.NumParts > 1 {
		i := l.ImageColumnsByKBlock.PartStartingAt(column)
		return WeightGradKBlock{firstPixel, 1, l.ImageColumnsByKBlock.PartStart(i+1) - column}
	}
	i := l.ImageRowsByKBlock.PartStartingAt(line)
	return WeightGradKBlock{firstPixel, l.ImageRowsByKBlock.PartStart(i+1) - line, l.ImageColumnsByKBlock.NumItems}
}

// TreeSumStackStep says how to add the sum of one micro-batch with a stack, so that the
// order equals the fixed binary tree of tree.Sum. cuts are the boundaries of
// the micro-batches, and empty micro-batches are skipped. The micro-batch's sum
// is pushed on top of depth other sums. Then, additions times, the top sum is
// popped and added to the sum below it. After the last micro-batch, one sum is
// left.
func TreeSumStackStep(cuts []int, microBatch int) (depth, additions int) {
	for size := 1; size <= microBatch; size *= 2 {
		// The sum of a non-empty left subtree waits on the stack for the last examples of its right
		// sibling.
		if first := microBatch &^ (2*size - 1); microBatch&size != 0 && cuts[first] < cuts[first+size] {
			depth++
			if cuts[microBatch+1] == cuts[first+2*size] {
				additions++
			}
		}
	}
	return depth, additions
}

// A TreeSumKBlock is one K block of a sum over the pixels of all micro-batches, with its position in the fixed
// summation tree.
type TreeSumKBlock struct {
	WeightGradKBlock
	StartsMicroBatch bool // true for the first K block of a micro-batch
	// TreeStackDepth is the position of the micro-batch's sum on the stack of the
	// summation tree. NumStackMergesAfter is the number of stack entries to merge
	// after this K block, which is 0 unless it ends a micro-batch.
	TreeStackDepth, NumStackMergesAfter int
}

// ListKBlocks returns the K blocks of all micro-batches in summation order, and reuses the memory of dst.
func (l WeightGradKBlockLayout) ListKBlocks(dst []TreeSumKBlock, cuts []int) []TreeSumKBlock {
	dst = dst[:0]
	area := l.ImageRowsByKBlock.NumItems * l.ImageColumnsByKBlock.NumItems
	for m, high := range cuts[1:] {
		depth, additions := TreeSumStackStep(cuts, m)
		for p := cuts[m] * area; p < high*area; {
			s := TreeSumKBlock{WeightGradKBlock: l.KBlockAt(p, high*area), StartsMicroBatch: p == cuts[m]*area, TreeStackDepth: depth}
			if p += s.NumPixels(); p == high*area {
				s.NumStackMergesAfter = additions
			}
			dst = append(dst, s)
		}
	}
	return dst
}

// AddToTreeStack adds the K block's partial sum to the stack of the summation tree, and
// merges the subtrees that are then complete. stack returns the vector at a
// depth. All lengths are multiples of tensor.MaxVectorFloats.
func (s *TreeSumKBlock) AddToTreeStack(th *threads.Thread, sum []float32, stack func(depth int) []float32) {
	if s.StartsMicroBatch {
		copy(stack(s.TreeStackDepth), sum)
	} else {
		elementwise.AddTo(th, stack(s.TreeStackDepth), sum)
	}
	for i := range s.NumStackMergesAfter {
		elementwise.AddTo(th, stack(s.TreeStackDepth-i-1), stack(s.TreeStackDepth-i))
	}
}

// MaxTreeStackDepth returns how many partial sums the stack of the summation tree holds at most, for
// micro-batches with the boundaries cuts.
func MaxTreeStackDepth(cuts []int) int { return bits.Len(uint(len(cuts) - 1)) }

// A MicroBatchTreeSum adds vectors over the examples of a batch: in float64 within each micro-batch, and in
// the fixed tree across micro-batches. It holds the scratch memory for this, which grows as needed.
type MicroBatchTreeSum struct {
	MicroBatchTotal []float64 // the float64 accumulators of the current micro-batch
	TreeStack       []float32
}

// Sum returns a sum of vectors of width elements over all examples. For each non-empty micro-batch, it
// calls add, which must add the examples [low, high) to the zeroed vector total. Sum rounds these totals
// to float32, and adds them in the fixed tree of tree.Sum. The result is valid until the next call.
func (s *MicroBatchTreeSum) Sum(cuts []int, width int, add func(low, high int, total []float64)) []float32 {
	s.MicroBatchTotal, s.TreeStack = floats.Grown(s.MicroBatchTotal, width), floats.Grown(s.TreeStack, width*MaxTreeStackDepth(cuts))
	for m, high := range cuts[1:] {
		if cuts[m] == high {
			continue
		}
		clear(s.MicroBatchTotal)
		add(cuts[m], high, s.MicroBatchTotal)
		depth, additions := TreeSumStackStep(cuts, m)
		for i, total := range s.MicroBatchTotal {
			v := float32(total)
			for below := range additions {
				v = s.TreeStack[(depth-1-below)*width+i] + v
			}
			s.TreeStack[(depth-additions)*width+i] = v
		}
	}
	return s.TreeStack[:width]
}
