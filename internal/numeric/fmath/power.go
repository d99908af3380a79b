package fmath

// Power returns x to the power of k ≥ 0. It squares repeatedly, starting with the
// lowest bit of k.
func Power(x float64, k int) float64 {
	y := 1.0
	for ; k > 0; k >>= 1 {
		if k&1 == 1 {
			y = float64(y * x)
		}
		x *= x
	}
	return y
}
