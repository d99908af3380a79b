package similar

import (
	"cmp"
	"encoding/binary"
	"slices"

	"convoy/data/internal/resize"
)

// A Sketch has an image's mean brightness in 4×4 cells, as the sums and the distances of mirrored
// cells. It costs a small part of a Print, and serves to search many images for a few.
type Sketch struct {
	cells [16]int16 // in eighths of a level
	Label int32
}

// SketchOf returns an image's sketch.
func SketchOf(m resize.Planes, label int) Sketch {
	var means [4][4]int64
	edges := [5]int{0, m.Width / 4, m.Width / 2, m.Width - m.Width/2, m.Width - m.Width/4}
	for band := range means {
		top, bottom := band*m.Height/4, (band+1)*m.Height/4
		for cell, span := range [4][2]int{{0, edges[1]}, {edges[1], edges[2]}, {edges[3], edges[4]}, {edges[4], m.Width}} {
			var sum int64
			for c := range m.Channels {
				for row := (c*m.Height + top) * m.Width; row < (c*m.Height+bottom)*m.Width; row += m.Width {
					sum += sumOf(m.Pixels[row+span[0] : row+span[1]])
				}
			}
			means[band][cell] = 8 * sum / int64(max(1, m.Channels*(bottom-top)*(span[1]-span[0])))
		}
	}
	s := Sketch{Label: int32(label)}
	for i := range 8 {
		row, x := means[(i+1)%4], 1-i/4 // the centre first, where images differ most
		left, right := row[x], row[3-x]
		s.cells[i], s.cells[8+i] = int16(left+right), int16(max(left-right, right-left))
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
	sketches []placed // by their first value
	load     Loader
}

type placed struct {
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
	s := Search{make([]placed, len(keys)), load}
	for k, key := range keys {
		s.sketches[k] = placed{sketches[int32(key)], int32(key)}
	}
	return s
}

// nearest returns the nearest images with a sketch's label, and with others.
func (s Search) nearest(to Sketch) (own, others shortlist) {
	from, _ := slices.BinarySearchFunc(s.sketches, to.cells[0]-sketchReach, func(p placed, v int16) int { return cmp.Compare(p.cells[0], v) })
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

// Original returns an image of which m is a near-duplicate with the same label, or −1. Exact
// duplicates do not count. Nor does a match if an image with another label looks the same too: then
// the whole collection looks alike at this size, as with a fixed camera.
func (s Search) Original(m resize.Planes, label int) (int, error) {
	own, others := s.nearest(SketchOf(m, label))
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
		q := PrintOf(other)
		switch _, ok := alike(&p, &q); {
		case p.hash() == q.hash() || ok && k >= len(own):
			return -1, nil
		case ok && original < 0 && samePicture(reduced(m), reduced(other)):
			original = int(c.image)
		}
	}
	return original, nil
}
