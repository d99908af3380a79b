package gpu

// LimitPartialSums sets maxPartialSumFloats, and returns a function that restores it.
func LimitPartialSums(floats int) (restore func()) {
	before := maxPartialSumFloats
	maxPartialSumFloats = floats
	return func() { maxPartialSumFloats = before }
}
