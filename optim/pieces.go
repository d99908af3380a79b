package optim

import "convoy/digest"

// A small network has fewer leaves than a large machine has threads, and the digest of a leaf cannot be
// divided. So its arithmetic runs first, in pieces of a leaf, and a second run digests the leaves.
const (
	pieceFloats = digest.LeafFloats / 8
	manyThreads = 8 // with fewer, that does not pay for moving the values between caches
)

// threads returns the number of the runner's threads.
func (o *Optimizer) threads() int {
	if r, ok := o.runner.(interface{ Threads() int }); ok {
		return r.Threads()
	}
	return 1
}

// inPieces reports whether a vector of n floats is too short to give each thread two leaves.
func (o *Optimizer) inPieces(n int) bool {
	return o.threads() >= manyThreads && n > pieceFloats && digest.Leaves(n) < 2*o.threads()
}

func piecesOf(n int) int { return (n + pieceFloats - 1) / pieceFloats }

// meanPiece computes a piece of the mean.
func (o *Optimizer) meanPiece(i int) {
	o.mean(o.grad.Data[i*pieceFloats:min((i+1)*pieceFloats, len(o.grad.Data))], i*pieceFloats)
}

// updatePiece updates a piece of the state, which must have neither factors nor an update ahead.
func (o *Optimizer) updatePiece(i int) {
	first, end := i*pieceFloats, min((i+1)*pieceFloats, len(o.state.Params))
	if !o.state.fixed(first, end) {
		o.state.keep(first / digest.LeafFloats)
		o.updateRange(first, end)
	}
}
