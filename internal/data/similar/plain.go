package similar

import "convoy/internal/data/resize"

// A plain image, such as a tile of sea or forest, has so little detail that compression changes it by as much as
// another one differs from it. Its copies have the same colour, but so do many others. Only the faint texture
// tells them apart: that of a copy correlates with the original's.

// These bound the root mean square difference between a plain image and its copy, in levels of 255: in the fine
// thumbnails, and in the halved colours.
const plainGrey, plainColour = 1.25, 1

// plainSpread bounds the range of a plain image's values. Small marks on an empty background hardly change a
// thumbnail, but have more contrast.
const plainSpread = 100

// plainlyAlike reports whether two plain images have nearly the same thumbnails after one of the turns. It returns
// the mean square of their difference.
func plainlyAlike(a, b *Print, turns []turn) (squares float64, ok bool) {
	if max(a[spreadAt], b[spreadAt]) > plainSpread {
		return 0, false
	}
	for _, by := range turns {
		if !(tolerance{noise: plainGrey, turn: by}).near(a[coarseAt:], b[coarseAt:]) || !(tolerance{noise: plainColour, turn: by}).sameColours(a, b) {
			continue
		}
		if d := float64(by.squares(a, b)) / (fineSide * fineSide); d <= plainGrey*plainGrey && (!ok || d < squares) {
			squares, ok = d, true
		}
	}
	return squares, ok
}

// A verdict is the result of comparing the textures of two plain images.
type verdict int

const (
	otherTexture verdict = iota
	sameTexture
	noTexture // one of them has kept too little to tell
)

// A texture is the Laplacian of a grid of fineSide × fineSide mean brightnesses, in 1/textureUnit of a level. The
// Laplacian drops the gradients that many pictures share.
type texture [fineSide * fineSide]int64

const textureUnit = 16

// textureOf averages the cells without rounding to whole levels, which would add as much as a plain image has.
func textureOf(m resize.Planes) texture {
	grey := new(printer).greyOf(m)
	var means texture
	for i := range means {
		var sum int64
		eachShare(i/fineSide, m.Height, func(y int, height int64) {
			eachShare(i%fineSide, m.Width, func(x int, width int64) { sum += height * width * int64(grey.Pixels[y*m.Width+x]) })
		})
		means[i] = textureUnit * sum / int64(m.Height*m.Width)
	}
	return means.laplacian()
}

// eachShare passes the pixels of a side that a cell covers, each with the covered length in 1/fineSide of a pixel.
func eachShare(cell, side int, see func(pixel int, length int64)) {
	from, to := cell*side, (cell+1)*side
	for pixel := from / fineSide; pixel*fineSide < to; pixel++ {
		see(pixel, int64(min(to, (pixel+1)*fineSide)-max(from, pixel*fineSide)))
	}
}

// maxDetail bounds a cell of a texture, so that one mark that two pictures share does not outweigh the rest.
const maxDetail = 4 * textureUnit

// laplacian leaves the border at 0.
func (t *texture) laplacian() (l texture) {
	for y := 1; y < fineSide-1; y++ {
		for i := y*fineSide + 1; i < (y+1)*fineSide-1; i++ {
			l[i] = min(max(4*t[i]-t[i-1]-t[i+1]-t[i-fineSide]-t[i+fineSide], -maxDetail), maxDetail)
		}
	}
	return l
}

// dot returns the inner product with another texture after a turn of that.
func (t *texture) dot(other *texture, by turn) (sum int64) {
	first, down, right := by.steps(fineSide, fineSide)
	for i, v := range t {
		sum += v * other[first+i/fineSide*down+i%fineSide*right]
	}
	return sum
}

const (
	// The textures of copies correlate by minCorrelation, and strongly compressed ones by about weakCorrelation.
	// For independent textures the standard deviation is about 0.1.
	minCorrelation, weakCorrelation = 0.55, 0.4
	// maxLoss is the ratio of two textures' sums of squares from which compression may have erased the weaker one.
	maxLoss = 4
	// minTexture is the sum of squares below which compression may have erased a texture: half a level in each cell.
	minTexture = (fineSide - 2) * (fineSide - 2) * textureUnit * textureUnit / 4
)

// compareTextures also returns the turn of b under which the textures agree best.
func compareTextures(a, b resize.Planes, turns []turn) (best turn, v verdict) {
	if min(a.Height, a.Width, b.Height, b.Width) < fineSide { // so few pixels correlate by chance
		return upright, otherTexture
	}
	s, t := textureOf(a), textureOf(b)
	var product int64
	for _, by := range turns {
		if p := s.dot(&t, by); p > product {
			best, product = by, p
		}
	}
	ss, tt := s.dot(&s, upright), t.dot(&t, upright)
	correlates := func(by float64) bool { return float64(product)*float64(product) >= by*by*float64(ss)*float64(tt) }
	switch weaker := min(ss, tt); {
	case weaker >= minTexture && correlates(minCorrelation):
		return best, sameTexture
	case weaker < minTexture, maxLoss*weaker < max(ss, tt), correlates(weakCorrelation):
		return best, noTexture
	}
	return best, otherTexture
}
