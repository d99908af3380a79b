package pngfile

// These are the filter types. Each predicts a byte from its neighbours.
const (
	filterNone = iota
	filterSub
	filterUp
	filterAverage
	filterPaeth
)

// unfilter computes row[i] = filtered[i] + predict(row[i-step], above[i], above[i-step]). The three
// rows have one length, and inflate.Padding bytes of spare capacity.
func unfilter(filter byte, row, filtered, above []byte, step int) {
	filtered, above = filtered[:len(row)], above[:len(row)]
	switch {
	case filter == filterNone:
		copy(row, filtered)
	case unfilterVectors(filter, row, filtered, above, step):
	case filter == filterUp:
		for i := range row {
			row[i] = filtered[i] + above[i]
		}
	default:
		for k := range step {
			unfilterChannel(filter, row[k:], filtered[k:], above[k:], uint(step))
		}
	}
}

// unfilterChannel is unfilter for one byte of each pixel, and a filter that uses the left neighbour.
func unfilterChannel(filter byte, row, filtered, above []byte, step uint) {
	n := uint(len(row))
	filtered, above = filtered[:n], above[:n]
	var left, corner byte
	switch filter {
	case filterSub:
		for i := uint(0); i < n; i += step {
			left += filtered[i]
			row[i] = left
		}
	case filterAverage:
		for i := uint(0); i < n; i += step {
			left = filtered[i] + byte((uint(left)+uint(above[i]))/2)
			row[i] = left
		}
	case filterPaeth:
		for i := uint(0); i < n; i += step {
			left = filtered[i] + byte(paeth(int(left), int(above[i]), int(corner)))
			corner = above[i]
			row[i] = left
		}
	}
}

// paeth returns the first of three neighbours that is nearest to left + up − corner.
func paeth(left, up, corner int) int {
	a, b := up-corner, left-corner
	toLeft, toUp, toCorner := a*a, b*b, (a+b)*(a+b)
	if toCorner < toUp {
		up = corner
	}
	if min(toUp, toCorner) < toLeft {
		left = up
	}
	return left
}

// gather writes byte k of each pixel of a row to dst. A pixel of fewer than 8 bits becomes one byte.
func gather(dst, row []byte, pixelBits, k int) {
	switch step := pixelBits / 8; step {
	case 0:
		mask := byte(1)<<pixelBits - 1
		for x := range dst {
			bit := x * pixelBits
			dst[x] = row[bit>>3] >> (-(bit + pixelBits) & 7) & mask
		}
	case 1:
		copy(dst, row)
	default:
		for x := gatherVectors(dst, row, step, k); x < len(dst); x++ {
			dst[x] = row[x*step+k]
		}
	}
}
