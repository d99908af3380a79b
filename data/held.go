package data

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
)

// rows are images in a file, one after the other.
type rows struct {
	from  io.ReaderAt
	width int     // bytes from one image to the next
	order []int32 // where each pixel is in its row; nil if they are in order
}

var errChanged = errors.New("its files have changed while they were read: do not change them meanwhile")

func (r rows) image(i int, pixels []byte) error {
	row := pixels
	if r.order != nil {
		row = make([]byte, r.width)
	}
	if n, err := r.from.ReadAt(row, int64(i)*int64(r.width)); n < len(row) && err == io.EOF {
		return errChanged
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
		if order[i] = int32(i%a*b + i/a); r.order != nil {
			order[i] = r.order[order[i]]
		}
	}
	r.order = order
	return r
}

// held is a split whose labels are in memory.
type held struct {
	rows
	labels []uint16
}

func (h held) Len() int { return len(h.labels) }

func (h held) label(i int) int { return int(h.labels[i]) }

func (h held) read(i int, pixels []byte) (int, error) { return h.label(i), h.image(i, pixels) }

// fashionSums holds the sums of Fashion-MNIST's training pixels. They do not
// depend on the order of the images, which differs between its files.
var fashionSums = PixelSums{Sum: 3431114169, Squares: 631470052347}

var fashionClasses = []string{"T-shirt/top", "Trouser", "Pullover", "Dress", "Coat", "Sandal", "Shirt", "Sneaker", "Bag", "Ankle boot"}

// knownClasses returns the class names of a set whose files lack them. It
// recognises the set by its training images and returns nil for an unknown set.
func knownClasses(about Manifest, train held) []string {
	if about.Classes != 10 || about.Channels != 1 || about.ImageBytes() != 28*28 || train.Len() != 60_000 {
		return nil
	}
	sums, pixels := make([]PixelSums, 1), make([]byte, 28*28)
	for i := range train.Len() {
		if train.image(i, pixels) != nil {
			return nil // building the shards reports it
		}
		addPixels(sums, pixels, len(pixels))
	}
	if sums[0] == fashionSums {
		return fashionClasses
	}
	return nil
}

// numbered derives classes from the numbers that a table or an array uses as
// labels. If the numbers run from 0 without a gap, they are the classes.
// Otherwise each number that occurs becomes a class, with the number as its
// name. Sets of digits like MNIST always get ten classes if more than five
// digits occur, since a small part of such a set may lack some.
func numbered(train, test []int, size int) (classes int, names []string, of func(int) uint16, err error) {
	numbers := slices.Concat(train, test)
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	last := numbers[len(numbers)-1]
	same := func(n int) uint16 { return uint16(n) }
	switch {
	case len(numbers) > maxClasses:
		return 0, nil, nil, fmt.Errorf("its labels have %d values: at most %d classes are read", len(numbers), maxClasses)
	case numbers[0] == 0 && last == len(numbers)-1:
		return len(numbers), nil, same, nil
	case size == 28*28 && numbers[0] >= 0 && last <= 9 && len(numbers) > 5:
		return 10, nil, same, nil
	}
	class := map[int]uint16{}
	for i, n := range numbers {
		class[n] = uint16(i)
		names = append(names, strconv.Itoa(n))
	}
	return len(numbers), names, func(n int) uint16 { return class[n] }, nil
}
