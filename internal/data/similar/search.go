package similar

import (
	"cmp"
	"encoding/binary"
	"slices"

	"convoy/internal/data/resize"
)

// A Sketch has an image's mean brightness in 4×4 cells, as the sums and the distances of mirrored
// cells. It costs a small part of a Print, and serves to search many images for a few.
type Sketch struct {
	cells [16]int16 // in eighths of a level
	Label int32
}

// SketchOf returns an image's sketch.
func SketchOf(m resize.Planes, label int) Sketch { return meansOf(m).sketch(upright, label) }

// cellMeans has the mean brightness of 4×4 cells that lie symmetrically, in eighths of a level.
type cellMeans [16]int16

func meansOf(m resize.Planes) (means cellMeans) {
	quarters := func(n int) [4][2]int { return [4][2]int{{0, n / 4}, {n / 4, n / 2}, {n - n/2, n - n/4}, {n - n/4, n}} }
	for y, rows := range quarters(m.Height) {
		for x, columns := range quarters(m.Width) {
			var sum int64
			for c := range m.Channels {
				for row := (c*m.Height + rows[0]) * m.Width; row < (c*m.Height+rows[1])*m.Width; row += m.Width {
					sum += sumOf(m.Pixels[row+columns[0] : row+columns[1]])
				}
			}
			means[4*y+x] = int16(8 * sum / int64(max(1, m.Channels*(rows[1]-rows[0])*(columns[1]-columns[0]))))
		}
	}
	return means
}

// sketch returns that of the turned image.
func (means cellMeans) sketch(by turn, label int) Sketch {
	s := Sketch{Label: int32(label)}
	first, down, right := by.steps(4, 4)
	for i := range 8 {
		row, x := first+(i+1)%4*down, 1-i/4 // the centre first, where images differ most
		a, b := means[row+x*right], means[row+(3-x)*right]
		s.cells[i], s.cells[8+i] = a+b, max(a-b, b-a)
	}
	return s
}

func sumOf(pixels []byte) (sum int64) {
	const even = 0x00ff00ff00ff00ff
	for ; len(pixels) >= 8; pixels = pixels[8:] {
		v := binary.LittleEndian.Uint64(pixels)
		sum += int64((v&even + v>>8&even) * 0x0001000100010001 >> 48)
	}
	for _, v := range pixels {
		sum += int64(v)
	}
	return sum
}

// sketchReach is the largest difference of one value in the sketches of near-duplicates.
const sketchReach = 2 * 8 * 10

// A Search finds near-duplicates of single images in a collection.
type Search struct {
	sketches []numbered // by their first value
	load     Loader
}

type numbered struct {
	Sketch
	image int32
}

// NewSearch takes the sketches of the images that load returns.
func NewSearch(sketches []Sketch, load Loader) Search {
	keys := make([]uint64, len(sketches))
	for i := range sketches {
		keys[i] = uint64(sketches[i].cells[0])<<32 | uint64(i)
	}
	slices.Sort(keys)
	s := Search{make([]numbered, len(keys)), load}
	for k, key := range keys {
		s.sketches[k] = numbered{sketches[int32(key)], int32(key)}
	}
	return s
}

// nearest returns the nearest images with a sketch's label, and with others.
func (s Search) nearest(to Sketch) (own, others shortlist) {
	from, _ := slices.BinarySearchFunc(s.sketches, to.cells[0]-sketchReach, func(p numbered, v int16) int { return cmp.Compare(p.cells[0], v) })
next:
	for k := from; k < len(s.sketches) && s.sketches[k].cells[0] <= to.cells[0]+sketchReach; k++ {
		p, squares := &s.sketches[k], 0
		for i := range p.cells {
			d := int(p.cells[i] - to.cells[i])
			if squares += d * d; i%4 == 3 && squares > 3*sketchReach*sketchReach {
				continue next
			}
		}
		if p.Label == to.Label {
			own.add(p.image, float64(squares))
		} else {
			others.add(p.image, float64(squares))
		}
	}
	return own, others
}

// nearestTurned is nearest for all turns of an image. An upright match comes before an equally good
// turned one, so that exact duplicates are among the nearest.
func (s Search) nearestTurned(m resize.Planes, label int) (own, others shortlist) {
	means := meansOf(m)
	own, others = s.nearest(means.sketch(upright, label))
	matches := slices.Clone(own)
	for _, by := range []turn{flip, transpose, transpose | flip} {
		turned, _ := s.nearest(means.sketch(by, label))
		for _, c := range turned {
			matches = append(matches, match{c.image, c.distance + 1})
		}
	}
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Compare(a.distance, b.distance) })
	own = nil
	for _, c := range matches {
		own.add(c.image, c.distance)
	}
	return own, others
}

// Original returns an image of which m is a near-duplicate with the same label, or −1. Exact
// duplicates do not count. Nor does a match if an image with another label looks the same too: then
// the whole collection looks alike at this size, as with a fixed camera.
func (s Search) Original(m resize.Planes, label int) (int, error) {
	own, others := s.nearestTurned(m, label)
	if own == nil {
		return -1, nil
	}
	p, original := PrintOf(m), -1
	for k, c := range slices.Concat(own, others) {
		if p.Blank() || k >= len(own) && original < 0 {
			break
		}
		other, err := s.load(int(c.image))
		if err != nil {
			return -1, err
		}
		q, turns := PrintOf(other), allTurns
		if k >= len(own) {
			turns = uprightTurns
		}
		switch _, ok := alike(&p, &q, turns); {
		case p.hash() == q.hash() || ok && k >= len(own):
			return -1, nil
		case ok && original < 0 && samePicture(Reduced(m), Reduced(other), nearestTurn(&p, &q, turns)):
			original = int(c.image)
		}
	}
	return original, nil
}
