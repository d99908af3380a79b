package split

import (
	"math/bits"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// Piece is the size of a K block: the most products that one FMA chain accumulates. Longer chains would
// have a larger rounding error, and shorter ones would add their partial sums more often. Changing it
// changes the results' bits.
const Piece = 256

// A KBlock is one K block of a convolution's sum over its kernel. It covers
// NumKernelRows kernel rows, beginning with FirstKernelRow. In each of these
// rows, it covers ProductsPerRow products, beginning with product
// FirstProductInRow.
type KBlock struct{ Row, Rows, First, N int }

// KBlocks cuts a convolution's sum into K blocks. The sum is over kernelRows
// rows of the kernel, with productsPerRow products each.
func KBlocks(kernelRows, productsPerRow int) (blocks []KBlock) {
	if productsPerRow <= Piece {
		rows := Even(kernelRows, Piece/productsPerRow)
		for i := range rows.Parts {
			blocks = append(blocks, KBlock{rows.From(i), rows.From(i+1) - rows.From(i), 0, productsPerRow})
		}
		return blocks
	}
	parts := Even(productsPerRow, Piece)
	for row := range kernelRows {
		for i := range parts.Parts {
			blocks = append(blocks, KBlock{row, 1, parts.From(i), parts.From(i+1) - parts.From(i)})
		}
	}
	return blocks
}

// A PixelPiece is one K block of a weight gradient's sum over the output
// pixels. It covers NumImageRows image rows of PixelsPerRow pixels each. The
// index FirstPixel counts the pixels of all examples.
type PixelPiece struct{ P, Lines, Width int }

// Pixels returns the number of output pixels in the K block.
func (b PixelPiece) Pixels() int { return b.Lines * b.Width }

// A PixelPieces describes how a weight gradient's sum over a micro-batch's output pixels is cut into K
// blocks.
type PixelPieces struct {
	Examples int       // examples per K block; 0 if one example needs several blocks
	Lines    Partition // divides an example's image rows among K blocks
	Parts    Partition // divides one image row among K blocks, if the row is too long for one
}

func NewPixelPieces(s tensor.Conv) PixelPieces {
	return PixelPieces{
		Examples: Piece / (s.OutH() * s.OutW()),
		Lines:    Even(s.OutH(), max(1, Piece/s.OutW())),
		Parts:    Even(s.OutW(), Piece),
	}
}

// Next returns the weight gradient's K block that begins at the output pixel
// firstPixel. microBatchEnd is the first pixel of the next micro-batch.
func (l PixelPieces) Next(firstPixel, microBatchEnd int) PixelPiece {
	area := l.Lines.N * l.Parts.N
	if l.Examples > 0 {
		n := min(microBatchEnd-firstPixel, l.Examples*area)
		return PixelPiece{firstPixel, n / l.Parts.N, l.Parts.N}
	}
	line, column := firstPixel%area/l.Parts.N, firstPixel%l.Parts.N
	if l.Parts.Parts > 1 {
		i := l.Parts.partStartingAt(column)
		return PixelPiece{firstPixel, 1, l.Parts.From(i+1) - column}
	}
	i := l.Lines.partStartingAt(line)
	return PixelPiece{firstPixel, l.Lines.From(i+1) - line, l.Parts.N}
}

// TreeStep says how to add the sum of one micro-batch with a stack, so that the
// order equals the fixed binary tree of tree.Sum. cuts are the boundaries of
// the micro-batches, and empty micro-batches are skipped. The micro-batch's sum
// is pushed on top of depth other sums. Then, additions times, the top sum is
// popped and added to the sum below it. After the last micro-batch, one sum is
// left.
func TreeStep(cuts []int, microBatch int) (depth, additions int) {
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

// A Summand is one K block of a sum over the pixels of all micro-batches, with its position in the fixed
// summation tree.
type Summand struct {
	PixelPiece
	Begins bool // true for the first K block of a micro-batch
	// Depth is the position of the micro-batch's sum on the stack of the
	// summation tree. TreeAdditions is the number of stack entries to merge
	// after this K block, which is 0 unless it ends a micro-batch.
	Depth, TreeAdditions int
}

// Summands returns the K blocks of all micro-batches in summation order, and reuses the memory of dst.
func (l PixelPieces) Summands(dst []Summand, cuts []int) []Summand {
	dst = dst[:0]
	area := l.Lines.N * l.Parts.N
	for m, high := range cuts[1:] {
		depth, additions := TreeStep(cuts, m)
		for p := cuts[m] * area; p < high*area; {
			s := Summand{PixelPiece: l.Next(p, high*area), Begins: p == cuts[m]*area, Depth: depth}
			if p += s.Pixels(); p == high*area {
				s.TreeAdditions = additions
			}
			dst = append(dst, s)
		}
	}
	return dst
}

// Push adds the K block's partial sum to the stack of the summation tree, and
// merges the subtrees that are then complete. stack returns the vector at a
// depth. All lengths are multiples of tensor.MaxVectorFloats.
func (s *Summand) Push(th *threads.Thread, sum []float32, stack func(depth int) []float32) {
	if s.Begins {
		copy(stack(s.Depth), sum)
	} else {
		elementwise.AddTo(th, stack(s.Depth), sum)
	}
	for i := range s.TreeAdditions {
		elementwise.AddTo(th, stack(s.Depth-i-1), stack(s.Depth-i))
	}
}

// StackDepth returns how many partial sums the stack of the summation tree holds at most, for
// micro-batches with the boundaries cuts.
func StackDepth(cuts []int) int { return bits.Len(uint(len(cuts) - 1)) }

// An ExampleSums adds vectors over the examples of a batch: in float64 within each micro-batch, and in
// the fixed tree across micro-batches. It holds the scratch memory for this, which grows as needed.
type ExampleSums struct {
	MicroBatchTotal []float64 // the float64 accumulators of the current micro-batch
	TreeStack       []float32
}

// Sum returns a sum of vectors of width elements over all examples. For each non-empty micro-batch, it
// calls add, which must add the examples [low, high) to the zeroed vector total. Sum rounds these totals
// to float32, and adds them in the fixed tree of tree.Sum. The result is valid until the next call.
func (s *ExampleSums) Sum(cuts []int, width int, add func(low, high int, total []float64)) []float32 {
	s.MicroBatchTotal, s.TreeStack = floats.Grown(s.MicroBatchTotal, width), floats.Grown(s.TreeStack, width*StackDepth(cuts))
	for m, high := range cuts[1:] {
		if cuts[m] == high {
			continue
		}
		clear(s.MicroBatchTotal)
		add(cuts[m], high, s.MicroBatchTotal)
		depth, additions := TreeStep(cuts, m)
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
