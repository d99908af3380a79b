package similar

// The bounds in this file come from near-duplicates of CIFAR-10, MNIST and photos of flowers,
// saved as JPEG down to quality 30 and as WebP, and resized with the usual filters.

// tolerance says how far the thumbnails of near-duplicates may differ.
type tolerance struct {
	at, side int     // of the thumbnails that decide
	noise    float64 // bounds the root mean square of their difference, in levels of 255
	share    float64 // bounds it too, as a share of the image's detail
	resized  bool
}

func toleranceOf(a, b *Print) tolerance {
	aHeight, aWidth := a.Size()
	bHeight, bWidth := b.Size()
	side, resized := min(aHeight, aWidth, bHeight, bWidth), aHeight != bHeight || aWidth != bWidth
	// In a larger image, each pixel of a thumbnail averages more of the compression's noise.
	t := tolerance{at: fineAt, side: fineSide, noise: 2.5 + 90/float64(side), share: 0.085, resized: resized}
	if resized && side < 3*fineSide/2 { // the smaller image lacks the fine detail
		t.at, t.side, t.share = coarseAt, coarseSide, 0.12
	}
	return t
}

// alike reports whether one image looks like a near-duplicate of the other, which may be mirrored,
// and then the mean square of their difference.
func alike(a, b *Print) (squares float64, ok bool) {
	t := toleranceOf(a, b)
	for _, mirrored := range []bool{false, true} {
		if !ok && t.near(a[coarseAt:], b[coarseAt:], mirrored) && t.sameColours(a, b, mirrored) {
			squares, ok = t.admits(a[t.at:], b[t.at:], mirrored)
		}
	}
	return squares / float64(t.side*t.side), ok
}

// column returns where column x of a thumbnail is in its duplicate.
func column(x, side int, mirrored bool) int {
	if mirrored {
		return side - 1 - x
	}
	return x
}

// near quickly rejects most pairs, by their coarse thumbnails.
func (t tolerance) near(a, b []byte, mirrored bool) bool {
	left := int(float64(t.noise*t.noise) * coarseSide * coarseSide)
	if t.resized {
		left *= 3 // admits allows for the blur
	}
	for row := 0; row < coarseSide*coarseSide && left >= 0; row += coarseSide {
		for x := range coarseSide {
			d := int(a[row+x]) - int(b[row+column(x, coarseSide, mirrored)])
			left -= d * d
		}
	}
	return left >= 0
}

func (t tolerance) sameColours(a, b *Print, mirrored bool) bool {
	const n = printEnd - colourAt
	squares := 0
	for i := range n {
		x := i % colourSide
		d := int(int8(a[colourAt+i])) - int(int8(b[colourAt+i-x+column(x, colourSide, mirrored)]))
		squares += d * d
	}
	return float64(squares) <= float64(t.noise*t.noise)*n
}

// admits compares two thumbnails. An image's detail is its Laplacian: two different images with the
// same lighting or background differ by much of that. A filter for resizing blurs or sharpens, which
// adds a multiple of the Laplacian, so that part of the difference does not count. No single pixel may
// differ far, as it does where a small object has changed.
func (t tolerance) admits(a, b []byte, mirrored bool) (squares float64, ok bool) {
	var sum, difference, detail [fineSide * fineSide]int
	side, area := t.side, t.side*t.side
	for i := range area {
		x := i % side
		p, q := int(a[i]), int(b[i-x+column(x, side, mirrored)])
		sum[i], difference[i] = p+q, p-q
	}
	var details, product int // detail has twice the Laplacian of the mean image
	for i := range area {
		y, x := i/side, i%side
		detail[i] = 4*sum[i] - sum[max(y-1, 0)*side+x] - sum[min(y+1, side-1)*side+x] - sum[y*side+max(x-1, 0)] - sum[y*side+min(x+1, side-1)]
		details, product = details+detail[i]*detail[i], product+detail[i]*difference[i]
	}
	const mostBlur, mostNoises = 0.075, 4.5
	var blur float64
	if t.resized {
		blur = max(-mostBlur, min(mostBlur, float64(product)/float64(details+1)))
	}
	for i := range area {
		d := float64(difference[i]) - float64(blur*float64(detail[i]))
		squares += float64(d * d)
		if max(d, -d) > mostNoises*t.noise {
			return 0, false
		}
	}
	return squares, squares <= min(t.noise*t.noise*float64(area), t.share*t.share*float64(details)/4)
}
