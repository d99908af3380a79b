package text

import "strconv"

// Significant writes a measurement with three significant digits and no exponent. It keeps all
// digits before the point, and at most two after it.
func Significant(x float64) string {
	decimals := 2
	for limit := 10.0; decimals > 0 && x >= limit; limit *= 10 {
		decimals--
	}
	return strconv.FormatFloat(x, 'f', decimals, 64)
}
