// Package arrays reads the formats that hold the pixels of many images in one file: IDX, CIFAR, NumPy
// and tables with a row of pixels for each image.
package arrays

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"convoy/internal/data/dataset"
	"convoy/internal/data/reader"
	"convoy/internal/notice"
)

// rows are images in a file, one after the other.
type rows struct {
	from  io.ReaderAt
	width int     // bytes from one image to the next
	order []int32 // where each pixel is in its row; nil if they are in order
}

func (r rows) image(i int, pixels []byte) error {
	row := pixels
	if r.order != nil {
		row = make([]byte, r.width)
	}
	if n, err := r.from.ReadAt(row, int64(i)*int64(r.width)); n < len(row) && err == io.EOF {
		return dataset.ErrChanged
	} else if n < len(row) {
		return err
	}
	for k, at := range r.order {
		pixels[k] = row[at]
	}
	return nil
}

// transposed returns r with each image read as a matrix of a × b values, and
// transposed.
func (r rows) transposed(a, b int) rows {
	order := make([]int32, a*b)
	for i := range order {
		order[i] = int32(i%a*b + i/a)
		if r.order != nil {
			order[i] = r.order[order[i]]
		}
	}
	r.order = order
	return r
}

// tabled is a split read from tables or arrays: pixels, and a number for each
// image's class.
type tabled struct {
	count       int // of images
	numbers     []int
	pixels      rows
	shape       dataset.Shape
	size        int  // values of an image, if its shape is unknown
	interleaved bool // the channels of each pixel are adjacent
}

// tables holds the splits of a set. One without examples has no numbers.
type tables struct {
	train, val, test tabled
	notes            notice.List
	leftOut          []dataset.LeftOut
}

// leaveOut records that the n images of an array or a table are not used.
func (t *tables) leaveOut(name string, n int, reason, why string) {
	t.notes.Add(notice.Notef("unused_arrays", "%s left out: %s", name, why))
	t.leftOut = append(t.leftOut, dataset.LeftOutRows(reason, name, n)...)
}

// set combines the splits to a set.
func (t tables) set() (dataset.Set, error) {
	if err := t.checkShapes(); err != nil {
		return dataset.Set{}, err
	}
	numbers := slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.train.numbers, t.test.numbers))))
	t.checkVal(numbers)
	classes, names, class, err := numbered(numbers, t.train.shape.Bytes())
	if err != nil {
		return dataset.Set{}, err
	}
	s := t.labelled(class)
	s.Classes, s.ClassNames = classes, names
	if names == nil {
		s.ClassNames = knownClasses(s)
	}
	return s, nil
}

// labelled returns the examples, with the label that each of their numbers stands for.
func (t tables) labelled(label func(int) int32) dataset.Set {
	return dataset.Set{Shape: t.train.shape, Notes: t.notes, LeftOut: t.leftOut, Train: t.train.examples(label), Val: t.val.examples(label), Test: t.test.examples(label)}
}

// checkShapes is checkShape, and compares the training and test images.
func (t *tables) checkShapes() error {
	err := t.checkShape()
	if err == nil && len(t.test.numbers) > 0 && t.test.shape != t.train.shape {
		return fmt.Errorf("training images are %v, test images %v: take both from one set", t.train.shape, t.test.shape)
	}
	return err
}

// checkShape finds the images' shape if it is unknown.
func (t *tables) checkShape() error {
	if size := max(t.train.size, t.train.shape.Bytes()); size > dataset.MaxImageBytes {
		return fmt.Errorf("its images have %d values, and an example has at most %d: make them smaller", size, dataset.MaxImageBytes)
	}
	if t.train.size == 0 {
		return nil
	}
	return t.findShape()
}

// checkVal leaves the validation examples out if they are not like the others, whose labels
// are the sorted numbers.
func (t *tables) checkVal(numbers []int) {
	if t.val.size != 0 && t.val.size == t.train.size {
		t.val.shape, t.val.interleaved = t.train.shape, t.train.interleaved
	}
	unknown := slices.IndexFunc(t.val.numbers, func(n int) bool { _, found := slices.BinarySearch(numbers, n); return !found })
	switch {
	case len(t.val.numbers) == 0:
		return
	case t.val.shape != t.train.shape:
		t.leaveOut("validation examples", len(t.val.numbers), dataset.UnknownClass, fmt.Sprintf("their images are not %v like the others", t.train.shape))
	case unknown >= 0:
		t.leaveOut("validation examples", len(t.val.numbers), dataset.UnknownClass, fmt.Sprintf("only they have the label %d", t.val.numbers[unknown]))
	default:
		return
	}
	t.val = tabled{}
}

// examples converts the numbers to classes, and the pixels to the order of a set.
func (t tabled) examples(class func(int) int32) dataset.Examples {
	labels := make([]int32, len(t.numbers))
	for i, n := range t.numbers {
		labels[i] = class(n)
	}
	return dataset.Examples{Labels: labels, Image: t.planar().image}
}

// walk passes on the images, which need no labels.
func (t tabled) walk(path string, v reader.Visit) error {
	all := tables{train: t}
	if err := all.checkShape(); err != nil {
		return err
	}
	return v.Rows(path, t.count, all.train.shape, all.train.planar().image)
}

// planar returns the images channel by channel.
func (t tabled) planar() rows {
	if s := t.shape; t.interleaved && s.Channels > 1 {
		return t.pixels.transposed(s.Height*s.Width, s.Channels)
	}
	return t.pixels
}

// findShape determines the images' shape from their number of values. They
// must be square, in grey or RGB.
func (t *tables) findShape() (err error) {
	size := t.train.size
	if len(t.test.numbers) > 0 && t.test.size != size {
		return fmt.Errorf("training images have %d values, test images %d: take both from one set", size, t.test.size)
	}
	shape, found := squareOf(size)
	if !found {
		return fmt.Errorf("its images have %d values: want a square, such as 28×28 or 32×32×3", size)
	}
	t.train.shape, t.test.shape = shape, shape
	if shape.Channels == 3 {
		t.train.interleaved, err = t.train.looksInterleaved()
		t.test.interleaved = t.train.interleaved
	}
	return err
}

// squareOf returns the shape of the square image with this number of values.
func squareOf(size int) (shape dataset.Shape, found bool) {
	for _, channels := range []int{1, 3} {
		if side := int(math.Sqrt(float64(size / channels))); side > 0 && side*side*channels == size {
			return dataset.Shape{Channels: channels, Height: side, Width: side}, true
		}
	}
	return shape, false
}

// looksInterleaved reports whether the colours of each pixel are adjacent, as
// numpy and Keras flatten images, or in separate planes, as in CIFAR.
// Neighbouring pixels are similar, so it chooses the interpretation with the
// smaller differences.
func (t tabled) looksInterleaved() (bool, error) {
	const enough = 1000 // images
	side := t.shape.Height
	pixels := make([]byte, 3*side*side)
	var planes, together int
	for i := range min(enough, t.count) {
		if err := t.pixels.image(i, pixels); err != nil {
			return false, err
		}
		planes += apart(pixels, 1) + apart(pixels, side)
		together += apart(pixels, 3) + apart(pixels, 3*side)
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

var fashionClasses = []string{"T-shirt/top", "Trouser", "Pullover", "Dress", "Coat", "Sandal", "Shirt", "Sneaker", "Bag", "Ankle boot"}

// knownClasses returns the class names of a set whose files lack them. It
// recognises the set by its training images and returns nil for an unknown set.
func knownClasses(s dataset.Set) []string {
	if s.Classes != 10 || s.Channels != 1 || s.Bytes() != 28*28 || s.Train.Len() != 60_000 {
		return nil
	}
	// Sums do not depend on the order of the images, which differs between copies.
	var sum, squares uint64
	pixels := make([]byte, s.Bytes())
	for i := range s.Train.Len() {
		if s.Train.Image(i, pixels) != nil {
			return nil // the caller gets the error when it reads the example
		}
		for _, v := range pixels {
			sum, squares = sum+uint64(v), squares+uint64(v)*uint64(v)
		}
	}
	if sum == 3431114169 && squares == 631470052347 {
		return fashionClasses
	}
	return nil
}

// numbered derives classes from the sorted numbers that a table or an array uses as
// labels. If the numbers run from 0 without a gap, they are the classes.
// Otherwise each number that occurs becomes a class, with the number as its
// name. Sets of digits like MNIST always get ten classes if more than five
// digits occur, since a small part of such a set may lack some.
func numbered(numbers []int, size int) (classes int, names []string, of func(int) int32, err error) {
	last := numbers[len(numbers)-1]
	same := func(n int) int32 { return int32(n) }
	switch {
	case len(numbers) > dataset.MaxClasses:
		return 0, nil, nil, fmt.Errorf("its labels have %d values: at most %d classes are read", len(numbers), dataset.MaxClasses)
	case numbers[0] == 0 && last == len(numbers)-1:
		return len(numbers), nil, same, nil
	case size == 28*28 && numbers[0] >= 0 && last <= 9 && len(numbers) > 5:
		return 10, nil, same, nil
	}
	class := map[int]int32{}
	for i, n := range numbers {
		class[n] = int32(i)
		names = append(names, strconv.Itoa(n))
	}
	return len(numbers), names, func(n int) int32 { return class[n] }, nil
}
