package gpu

import (
	"slices"

	"convoy/kernels"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A batchSum is the order of a weight gradient's sum over a batch: K blocks of pixels or Winograd tiles, which
// are added in order within each micro-batch, and the fixed tree of the micro-batches.
type batchSum struct {
	// cuts are the boundaries of the micro-batches for which the other fields are valid.
	cuts []int
	// byMicroBatch has one sum for each micro-batch that is not empty.
	byMicroBatch kBlocks
	microBatches []microBatch
}

// update plans the sum for the micro-batches cuts, unless they are unchanged. An example has itemsPerExample
// pixels or tiles. lengthAt returns the length of the K block that begins at the item first, in a micro-batch
// that ends before the item end.
func (b *batchSum) update(s *Stream, cuts []int, itemsPerExample int, lengthAt func(first, end int) int) {
	if slices.Equal(b.cuts, cuts) {
		return
	}
	starts, firstBlocks := []int32{0}, []int32{0}
	for m, high := range cuts[1:] {
		for item, end := cuts[m]*itemsPerExample, high*itemsPerExample; item < end; {
			item += lengthAt(item, end)
			starts = append(starts, int32(item))
		}
		if cuts[m] < high {
			firstBlocks = append(firstBlocks, int32(len(starts)-1))
		}
	}
	*b = batchSum{slices.Clone(cuts), kBlocks{table(s, starts), table(s, firstBlocks), len(firstBlocks) - 1}, microBatchTable(s, cuts)}
}

// updateForPixels plans the sum over the output pixels of a direct convolution.
func (b *batchSum) updateForPixels(s *Stream, cuts []int, shape kernels.Conv) {
	blocks := split.NewWeightGradKBlockLayout(internalShape(shape))
	b.update(s, cuts, shape.OutH()*shape.OutW(), func(first, end int) int { return blocks.KBlockAt(first, end).NumPixels() })
}

func internalShape(s kernels.Conv) tensor.Conv {
	return tensor.Conv{
		C: s.C, H: s.H, W: s.W, O: s.O, KH: s.KH, KW: s.KW, StrideH: s.StrideH, StrideW: s.StrideW,
		PadH: s.PadH, PadW: s.PadW, ExtraH: s.ExtraH, ExtraW: s.ExtraW, Groups: s.Groups, NoBias: s.NoBias,
	}
}

// byKBlock returns the K blocks with one sum for each.
func (b *batchSum) byKBlock() kBlocks {
	return kBlocks{starts: b.byMicroBatch.starts, numSums: len(b.byMicroBatch.starts) - 1}
}

// The partial sums of a weight gradient use these slots of the scratch memory. The slots below them hold the
// operands of Winograd's algorithm.
const (
	partialSumsSlot = iota + 2
	microBatchSumsSlot
)

// maxPartialSumFloats limits the memory for the partial sums of a weight gradient (256 MiB). A larger gradient
// is computed for some output channels at a time. Only tests change it.
var maxPartialSumFloats = 1 << 26

// outputsAtATime returns for how many of the output channels a weight gradient is computed at a time, if each
// needs the given number of partial sums.
func outputsAtATime(outputs, floatsPerOutput int) int {
	return min(outputs, max(maxPartialSumFloats/floatsPerOutput/largeTile*largeTile, smallTile))
}

// addKBlocks adds the partial sums [K block][size] within each micro-batch, and returns [micro-batch][size].
func (b *batchSum) addKBlocks(s *Stream, size int, partial []float32) []float32 {
	sums := scratch[float32](s, microBatchSumsSlot, len(b.microBatches)*size)
	s.forEach("sums.sumKBlocks", len(sums), newDivisor(size), b.byMicroBatch.firstBlockBySum, partial, sums)
	return sums
}

// addMicroBatches adds the sums [micro-batch][taps][inputs][outputs] in the fixed tree, and writes the total to
// gw in PyTorch's order [outputs][inputs][taps].
func (b *batchSum) addMicroBatches(s *Stream, taps, inputs, outputs int, sums, gw []float32) {
	size := taps * inputs * outputs
	s.forEach("sums.sumMicroBatches", size, taps, newDivisor(inputs), newDivisor(outputs), b.microBatches, len(b.microBatches), sums, gw[:size])
}

// biasGradient sums each channel of gy over all pixels, and writes the result to gb.
func (b *batchSum) biasGradient(s *Stream, gy Maps, gb []float32) {
	blocks := b.byKBlock()
	partial := scratch[float32](s, partialSumsSlot, blocks.numSums*len(gb))
	s.forEach("sums.sumPixels", len(partial), newDivisor(len(gb)), blocks.starts, gy, partial)
	b.addMicroBatches(s, 1, 1, len(gb), b.addKBlocks(s, len(gb), partial), gb)
}
