package similar

import "convoy/internal/data/resize"

// A turn is one of the eight symmetries of a square: a rotation by a multiple of 90°, with or
// without mirroring. Each bit is one reflection.
type turn uint8

const (
	mirror    turn = 1 << iota // exchanges left and right
	flip                       // exchanges top and bottom
	transpose                  // exchanges rows and columns
	upright   turn = 0
)

// uprightTurns leave the top of an image at the top.
var (
	uprightTurns = []turn{upright, mirror}
	allTurns     = []turn{upright, mirror, flip, flip | mirror, transpose, transpose | mirror, transpose | flip, transpose | flip | mirror}
)

// size returns the size of a turned image.
func (t turn) size(height, width int) (int, int) {
	if t&transpose != 0 {
		return width, height
	}
	return height, width
}

// steps says where an image has the pixels of the turned image: row y and column x of that are at
// first + y×down + x×right.
func (t turn) steps(height, width int) (first, down, right int) {
	down, right = width, 1
	if t&transpose != 0 {
		down, right = right, down
	}
	rows, columns := t.size(height, width)
	if t&mirror != 0 {
		first, right = (columns-1)*right, -right
	}
	if t&flip != 0 {
		first, down = first+(rows-1)*down, -down
	}
	return first, down, right
}

// of returns the turned image, which is m itself if t is upright.
func (t turn) of(m resize.Planes) (to resize.Planes) {
	if t == upright {
		return m
	}
	rows, columns := t.size(m.Height, m.Width)
	to.Reshape(m.Channels, rows, columns)
	first, down, right := t.steps(m.Height, m.Width)
	for c := range m.Channels {
		from, plane := m.Plane(c), to.Plane(c)
		for y := range rows {
			for x := range columns {
				plane[y*columns+x] = from[first+y*down+x*right]
			}
		}
	}
	return to
}
