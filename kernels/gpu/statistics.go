package gpu

// InputStatistics sums each feature of the flat vectors x over all examples, and also its squared deviations
// from mean. While a feature's mean is 0, each example contributes its variance instead of a square. The
// examples of a micro-batch are added in order, and the micro-batches in the fixed tree.
func InputStatistics(s *Stream, cuts []int, mean, variance []float32, x Maps, sums, squares []float32) {
	microBatches := microBatchTable(s, cuts)
	s.forEach("statistics.inputStatistics", len(mean), len(microBatches), microBatches, mean, variance, x, sums, squares)
}
