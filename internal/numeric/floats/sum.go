package floats

// Sum sets dst[i] = a[i] + b[i]. dst may be a. a and b must be at least as long as dst.
func Sum(dst, a, b []float32) {
	a, b = a[:len(dst)], b[:len(dst)]
	for i := sumBlocks(dst, a, b); i < len(dst); i++ {
		dst[i] = a[i] + b[i]
	}
}
