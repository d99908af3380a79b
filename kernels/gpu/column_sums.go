package gpu

// columnSums are the two sums of one column: that of some values, and that of their products with x − mean.
//
//lint:ignore U1000 only the kernels access the fields
type columnSums struct{ sum, productSum float32 }

// sumMoments returns the sums of d and d² for each column of l.forSums. d is x minus an estimate of the span's
// mean if centred is true, and otherwise x. The result is scratch memory.
func (l columnLayouts) sumMoments(s *Stream, x Maps, centred bool) []columnSums {
	return l.sumColumns(s, "column_sums.sumMoments", x, centred)
}

// sumGradients computes the backward pass o. It returns the sums of g and g·(x − mean) for each column of
// l.forSums, where g is the gradient of the activation's input. The result is scratch memory.
func (l columnLayouts) sumGradients(s *Stream, k channelCoefficients, o backwardOperands) []columnSums {
	return l.sumColumns(s, "column_sums.sumGradients", k, o)
}

func (l columnLayouts) sumColumns(s *Stream, function string, args ...any) []columnSums {
	const groupSize = columnsPerGroup * itemsPerColumn
	sums := scratch[columnSums](s, 0, l.forSums.numColumns)
	s.forEachGroup(function, ceilDiv(len(sums), columnsPerGroup), groupSize, append([]any{l.forSums, sums, localFloats(2 * groupSize * rowsPerItem)}, args...)...)
	return sums
}
