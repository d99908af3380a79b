package similar

import (
	"cmp"
	"slices"
)

// The bounds in this file come from near-duplicates of CIFAR-10, MNIST and photos of flowers,
// saved as JPEG down to quality 30 and as WebP, and resized with the usual filters.

// tolerance says how far the thumbnails of near-duplicates may differ.
type tolerance struct {
	at, side int     // of the thumbnails that decide
	noise    float64 // bounds the root mean square of their difference, in levels of 255
	share    float64 // bounds it too, as a share of the image's detail
	resized  bool
	turn     turn // of the second image
}

func toleranceOf(a, b *Print, by turn) tolerance {
	aHeight, aWidth := a.Size()
	bHeight, bWidth := by.size(b.Size())
	side, resized := min(aHeight, aWidth, bHeight, bWidth), aHeight != bHeight || aWidth != bWidth
	// In a larger image, each pixel of a thumbnail averages more of the compression's noise.
	t := tolerance{at: fineAt, side: fineSide, noise: 2.5 + 90/float64(side), share: 0.085, resized: resized, turn: by}
	if resized && side < 3*fineSide/2 { // the smaller image lacks the fine detail
		t.at, t.side, t.share = coarseAt, coarseSide, 0.12
	}
	return t
}

// alike reports whether a looks like a near-duplicate of b after one of the turns. It returns the
// mean square of their difference.
func alike(a, b *Print, turns []turn) (squares float64, ok bool) {
	for _, by := range turns {
		t := toleranceOf(a, b, by)
		if !t.near(a[coarseAt:], b[coarseAt:]) || !t.sameColours(a, b) {
			continue
		}
		if squares, ok := t.admits(a[t.at:], b[t.at:]); ok {
			return squares / float64(t.side*t.side), true
		}
	}
	return 0, false
}

// nearestTurn returns the one of the turns after which b's fine thumbnail is nearest to a's.
func nearestTurn(a, b *Print, turns []turn) turn {
	return slices.MinFunc(turns, func(s, t turn) int { return cmp.Compare(s.squares(a, b), t.squares(a, b)) })
}

// squares sums the squared differences between a's fine thumbnail and b's turned one.
func (t turn) squares(a, b *Print) (sum int) {
	first, down, right := t.steps(fineSide, fineSide)
	for i, v := range a[fineAt:coarseAt] {
		d := int(v) - int(b[fineAt+first+i/fineSide*down+i%fineSide*right])
		sum += d * d
	}
	return sum
}

// coarseSquares bounds the sum of the squared differences between the coarse thumbnails.
func (t tolerance) coarseSquares() int {
	squares := int(float64(t.noise*t.noise) * coarseSide * coarseSide)
	if t.resized {
		squares *= 3 // admits allows for the blur
	}
	return squares
}

// near quickly rejects most pairs, by their coarse thumbnails.
func (t tolerance) near(a, b []byte) bool {
	left := t.coarseSquares()
	first, down, right := t.turn.steps(coarseSide, coarseSide)
	for k := 0; k < coarseSide && left >= 0; k++ {
		y := (k + coarseSide/2) % coarseSide // the centre first, where images differ most
		for x := range coarseSide {
			d := int(a[y*coarseSide+x]) - int(b[first+y*down+x*right])
			left -= d * d
		}
	}
	return left >= 0
}

func (t tolerance) sameColours(a, b *Print) bool {
	const n, area = printEnd - colourAt, colourSide * colourSide
	squares := 0
	first, down, right := t.turn.steps(colourSide, colourSide)
	for i := range n {
		plane, y, x := colourAt+i/area*area, i%area/colourSide, i%colourSide
		d := int(int8(a[colourAt+i])) - int(int8(b[plane+first+y*down+x*right]))
		squares += d * d
	}
	return float64(squares) <= float64(t.noise*t.noise)*n
}

// admits compares two thumbnails. An image's detail is its Laplacian: two different images with the
// same lighting or background differ by much of that. A filter for resizing blurs or sharpens, which
// adds a multiple of the Laplacian, so that part of the difference does not count. No single pixel may
// differ far, as it does where a small object has changed.
func (t tolerance) admits(a, b []byte) (squares float64, ok bool) {
	var sum, difference, detail [fineSide * fineSide]int
	side, area := t.side, t.side*t.side
	first, down, right := t.turn.steps(side, side)
	for i := range area {
		p, q := int(a[i]), int(b[first+i/side*down+i%side*right])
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
