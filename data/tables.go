package data

import (
	"errors"
	"fmt"
	"math"

	"convoy/internal/text/printable"
)

// tabled is a split read from tables or arrays: pixels, and a number for each
// picture's class.
type tabled struct {
	numbers []int
	pixels  rows
	// shape is channels, height and width. If it is unknown, size is their
	// product.
	shape       [3]int
	size        int
	interleaved bool // the channels of each pixel are adjacent
}

// tables holds the splits of a set. If there are no test examples, test has no
// numbers.
type tables struct {
	train, test tabled
	notes       []string
}

// leftOut adds a note about something that is not used.
func (t *tables) leftOut(name, why string) {
	t.notes = append(t.notes, printable.Text(name+" left out: "+why))
}

// set combines the splits to a set.
func (t tables) set() (source, error) {
	if t.train.size != 0 {
		if err := t.findShape(); err != nil {
			return source{}, err
		}
	}
	shape := t.train.shape
	if len(t.test.numbers) > 0 && t.test.shape != shape {
		return source{}, fmt.Errorf("training pictures are %v, test pictures %v (channels, height, width): take both from one set", shape, t.test.shape)
	}
	size := shape[0] * shape[1] * shape[2]
	if size > maxImageBytes {
		return source{}, errLargeImages(size)
	}
	classes, names, class, err := numbered(t.train.numbers, t.test.numbers, size)
	if err != nil {
		return source{}, err
	}
	s := source{about: Manifest{Classes: classes, ClassNames: names, Channels: shape[0], Height: shape[1], Width: shape[2]}, notes: t.notes}
	train := t.train.held(class)
	if names == nil {
		s.about.ClassNames = knownClasses(s.about, train)
	}
	s.train = train
	if len(t.test.numbers) > 0 {
		s.test = t.test.held(class)
	}
	return s, nil
}

func errLargeImages(size int) error {
	return fmt.Errorf("its pictures have %d values, and an example has at most %d: make them smaller", size, maxImageBytes)
}

// held converts the pixels to the order of a set.
func (t tabled) held(class func(int) uint16) held {
	h := held{rows: t.pixels, labels: make([]uint16, len(t.numbers))}
	for i, n := range t.numbers {
		h.labels[i] = class(n)
	}
	if c, height, width := t.shape[0], t.shape[1], t.shape[2]; t.interleaved && c > 1 {
		h.rows = h.transposed(height*width, c)
	}
	return h
}

// findShape determines the pictures' shape from their number of values. They
// must be square, in grey or RGB.
func (t *tables) findShape() (err error) {
	size := t.train.size
	if len(t.test.numbers) > 0 && t.test.size != size {
		return fmt.Errorf("training pictures have %d values, test pictures %d: take both from one set", size, t.test.size)
	}
	shape, found := squareOf(size)
	if !found {
		return errors.New("its pictures have " + fmt.Sprint(size) + " values: want a square, such as 28×28 or 32×32×3")
	}
	if size > maxImageBytes {
		return errLargeImages(size)
	}
	t.train.shape, t.test.shape = shape, shape
	if shape[0] == 3 {
		t.train.interleaved, err = t.train.looksInterleaved()
		t.test.interleaved = t.train.interleaved
	}
	return err
}

// squareOf returns the shape of the square picture with this number of values.
func squareOf(size int) (shape [3]int, found bool) {
	for _, channels := range []int{1, 3} {
		if side := int(math.Sqrt(float64(size / channels))); side > 0 && side*side*channels == size {
			return [3]int{channels, side, side}, true
		}
	}
	return shape, false
}

// looksInterleaved reports whether the colours of each pixel are adjacent, as
// numpy and Keras flatten pictures, or in separate planes, as in CIFAR.
// Neighbouring pixels are similar, so it chooses the interpretation with the
// smaller differences.
func (t tabled) looksInterleaved() (bool, error) {
	const enough = 1000 // pictures
	side := t.shape[1]
	picture := make([]byte, 3*side*side)
	var planes, together int
	for i := range min(enough, len(t.numbers)) {
		if err := t.pixels.image(i, picture); err != nil {
			return false, err
		}
		planes += apart(picture, 1) + apart(picture, side)
		together += apart(picture, 3) + apart(picture, 3*side)
	}
	return together <= planes, nil
}

// apart returns the sum of the differences between values at distance step.
func apart(values []byte, step int) (sum int) {
	for i := step; i < len(values); i++ {
		d := int(values[i]) - int(values[i-step])
		sum += max(d, -d)
	}
	return sum
}

// oneClass presents all examples as members of class 0 while some are set
// aside.
type oneClass struct{ labelled }

func (oneClass) label(int) int { return 0 }

// setAnyAside is like setAside, but ignores the classes. It serves sets with
// one picture of each class, where no class can give one away.
func (s source) setAnyAside(o Options) source {
	classes := s.about.Classes
	s.train, s.about.Classes = oneClass{s.train.(labelled)}, 1
	s = s.setAside(o)
	s.about.Classes = classes
	s.notes = append(s.notes, "one picture of each class: the accuracy says nothing")
	return s
}
