package optim

import "convoy/digest"

// A small network has fewer digest leaves (64 KiB pieces of a vector that are
// hashed separately) than a large machine has threads, and one leaf's hash
// cannot be divided among threads. For such a network, the Optimizer makes two
// passes: the first does the arithmetic in pieces smaller than a leaf, and the
// second hashes the leaves.
const (
	// floatsPerDigestLeafPiece is the number of floats in one task when a vector is
	// too short to give each thread whole 64 KiB digest leaves.
	floatsPerDigestLeafPiece = digest.LeafFloats / 8
	// minThreadsToSplitDigestLeaves is the smallest thread pool for which the
	// Optimizer divides short vectors into small parallel tasks. With fewer
	// threads, the speed-up does not pay for moving the values between CPU
	// caches.
	minThreadsToSplitDigestLeaves = 8
)

// numThreads returns the size of the Optimizer's thread pool, or 1 if there is
// no pool or the pool does not report its size.
func (o *Optimizer) numThreads() int {
	if r, ok := o.runner.(interface{ Threads() int }); ok {
		return r.Threads()
	}
	return 1
}

// shouldUseSubLeafTasks reports whether a vector of numFloats floats should be
// processed in tasks smaller than a 64 KiB digest leaf. That is the case if the
// thread pool is large and the vector is too short to give each thread two
// leaves.
func (o *Optimizer) shouldUseSubLeafTasks(numFloats int) bool {
	return o.numThreads() >= minThreadsToSplitDigestLeaves && numFloats > floatsPerDigestLeafPiece && digest.Leaves(numFloats) < 2*o.numThreads()
}

func numDigestLeafPieces(numFloats int) int {
	return (numFloats + floatsPerDigestLeafPiece - 1) / floatsPerDigestLeafPiece
}

// averageGradientPiece computes piece i of the mean gradient. Each piece has
// floatsPerDigestLeafPiece elements.
func (o *Optimizer) averageGradientPiece(i int) {
	o.averageGradientRange(o.grad.Data[i*floatsPerDigestLeafPiece:min((i+1)*floatsPerDigestLeafPiece, len(o.grad.Data))], i*floatsPerDigestLeafPiece)
}

// updateStatePiece applies the optimizer step to piece i of the parameter
// vector; each piece has floatsPerDigestLeafPiece parameters. The gradient must be
// dense (no layer sent as per-example factors), and Ahead must not have begun
// the step.
func (o *Optimizer) updateStatePiece(i int) {
	first, end := i*floatsPerDigestLeafPiece, min((i+1)*floatsPerDigestLeafPiece, len(o.state.Params))
	if !o.state.isRangeFrozenInStage(first, end) {
		o.state.copyDigestLeafToSnapshots(first / digest.LeafFloats)
		o.updateParamRange(first, end)
	}
}
