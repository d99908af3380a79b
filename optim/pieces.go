package optim

import "convoy/digest"

// A small network has fewer digest leaves (64 KiB pieces of a vector that are
// hashed separately) than a large machine has threads, and one leaf's hash
// cannot be divided among threads. For such a network, the Optimizer makes two
// passes: the first does the arithmetic in pieces smaller than a leaf, and the
// second hashes the leaves.
const (
	// floatsPerLeafPiece is the number of floats in one task when a vector is
	// too short to give each thread whole 64 KiB digest leaves.
	floatsPerLeafPiece = digest.LeafFloats / 8
	// minThreadsForSmallTasks is the smallest thread pool for which the
	// Optimizer divides short vectors into small parallel tasks. With fewer
	// threads, the speed-up does not pay for moving the values between CPU
	// caches.
	minThreadsForSmallTasks = 8
)

// numThreads returns the size of the Optimizer's thread pool, or 1 if there is
// no pool or the pool does not report its size.
func (o *Optimizer) numThreads() int {
	if r, ok := o.runner.(interface{ Threads() int }); ok {
		return r.Threads()
	}
	return 1
}

// shouldSplitLeaves reports whether a vector of numFloats floats should be
// processed in tasks smaller than a 64 KiB digest leaf. That is the case if the
// thread pool is large and the vector is too short to give each thread two
// leaves.
func (o *Optimizer) shouldSplitLeaves(numFloats int) bool {
	return o.numThreads() >= minThreadsForSmallTasks && numFloats > floatsPerLeafPiece && digest.Leaves(numFloats) < 2*o.numThreads()
}

func numLeafPieces(numFloats int) int {
	return (numFloats + floatsPerLeafPiece - 1) / floatsPerLeafPiece
}

// computeMeanPiece computes piece i of the mean gradient. Each piece has
// floatsPerLeafPiece elements.
func (o *Optimizer) computeMeanPiece(i int) {
	o.computeMeanRange(o.grad.Data[i*floatsPerLeafPiece:min((i+1)*floatsPerLeafPiece, len(o.grad.Data))], i*floatsPerLeafPiece)
}

// updateStatePiece applies the optimizer step to piece i of the parameter
// vector; each piece has floatsPerLeafPiece parameters. The gradient must be
// dense (no layer sent as per-example factors), and Ahead must not have begun
// the step.
func (o *Optimizer) updateStatePiece(i int) {
	first, end := i*floatsPerLeafPiece, min((i+1)*floatsPerLeafPiece, len(o.state.Params))
	if !o.state.isRangeFrozenInStage(first, end) {
		o.state.copyLeafToSnapshots(first / digest.LeafFloats)
		o.updateParamRange(first, end)
	}
}
