package nn

// Dense is a block of a DenseNet.
//
// Deprecated: use DenseBlock.
type Dense = DenseBlock

// Losses calls LossesFor with Targets{Sets: sets}, where sets lists the classes
// of each multi-label target.
//
// Deprecated: use LossesFor.
func (r *Run) Losses(scores []float32, labels []int32, sets [][]int32, losses []float64) {
	r.LossesFor(scores, labels, Targets{Sets: sets}, losses)
}
