package nn

// Dense is a block of a DenseNet.
//
// Deprecated: use DenseBlock.
type Dense = DenseBlock

// Losses is LossesFor with the Sets of Targets.
//
// Deprecated: use LossesFor.
func (r *Run) Losses(scores []float32, labels []int32, sets [][]int32, losses []float64) {
	r.LossesFor(scores, labels, Targets{Sets: sets}, losses)
}
