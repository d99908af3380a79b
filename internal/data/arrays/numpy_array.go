package arrays

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/system/host"
)

// array is an array of numbers in numpy's format.
type array struct {
	kind    string // numpy's name of the type: byte order, letter and number of bytes, as in <f4
	fortran bool   // the first axis varies fastest, not the last
	shape   []int
	data    *io.SectionReader
}

// width returns the size of an element in bytes, or 0 for an unsupported type.
func (a array) width() int {
	if len(a.kind) != 3 || !slices.Contains(numberTypes, a.kind[1:]) {
		return 0
	}
	return int(a.kind[2] - '0')
}

// numberTypes are those that element reads.
var numberTypes = []string{"u1", "i1", "b1", "u2", "i2", "u4", "i4", "f4", "u8", "i8", "f8"}

// count returns the number of elements. It returns an error if the array is
// larger than the largest file that is read.
func (a array) count() (int, error) {
	n := 1
	for _, side := range append([]int{max(1, a.width())}, a.shape...) {
		if side < 0 || side > 0 && n > maxFileBytes/side {
			return 0, fmt.Errorf("an array of %v is too large: at most %d bytes are read", a.shape, int64(maxFileBytes))
		}
		n *= side
	}
	return n / max(1, a.width()), nil
}

// check returns the reason why a cannot be read, or nil.
func (a array) check() error {
	if a.width() == 0 {
		return fmt.Errorf("its type is %.20q: save real numbers, as with x.astype('float32')", a.kind)
	}
	n, err := a.count()
	if err == nil && int64(n*a.width()) != a.data.Size() {
		return fmt.Errorf("an array of %v holds %d bytes instead of %d: the file is damaged, fetch it again", a.shape, a.data.Size(), n*a.width())
	}
	return err
}

// len returns the number of elements of an array that passed check.
func (a array) len() int { return int(a.data.Size()) / a.width() }

// rows returns the number of images in an array, or 0 if it cannot be read.
func (a array) rows() int {
	if len(a.shape) == 0 || a.check() != nil || a.len() == 0 {
		return 0
	}
	return a.shape[0]
}

// long returns the sides that are not 1.
func (a array) long() []int {
	return slices.DeleteFunc(slices.Clone(a.shape), func(side int) bool { return side == 1 })
}

// ordered returns a with the last axis varying fastest. If that needs a copy, it
// goes to b.
func (a array) ordered(b *tree.Spool) (array, error) {
	shape, width := a.long(), a.width()
	if !a.fortran || len(shape) < 2 || a.len() == 0 {
		return a, nil
	}
	// A block of the first axis is one run of bytes for each index of the others.
	n, runs := shape[0], a.len()/shape[0]
	block := min(n, max(1, int(dataset.SmallBytes()/2)/(runs*width)))
	if err := host.Afford("an array in Fortran's order", int64(2*block*runs*width), "save it with numpy.ascontiguousarray"); err != nil {
		return a, err
	}
	strides, step := []int{width}, block*width
	for _, side := range shape[1:] {
		strides, step = append(strides, step), step*side
	}
	start, in := b.Size(), make([]byte, step)
	var out []byte
	for first := 0; first < n; first += block {
		count := min(block, n-first)
		for run := range runs {
			if _, err := a.data.ReadAt(in[run*block*width:][:count*width], int64((run*n+first)*width)); err != nil {
				return a, err
			}
		}
		for i := range count {
			out = gather(out[:0], in[i*width:], width, shape[1:], strides[1:])
			if _, err := b.Write(out); err != nil {
				return a, err
			}
		}
	}
	a.data, a.fortran = b.Since(start), false
	return a, nil
}

// gather appends elements of size bytes from data to out, with the last axis
// varying fastest. strides holds the distance between neighbours on each axis,
// in bytes.
func gather(out, data []byte, size int, shape, strides []int) []byte {
	if len(shape) == 0 {
		return append(out, data[:size]...)
	}
	for i := range shape[0] {
		out = gather(out, data[i*strides[0]:], size, shape[1:], strides[1:])
	}
	return out
}

// element returns the function that reads an element.
func (a array) element() func(b []byte) float64 {
	order := binary.ByteOrder(binary.LittleEndian)
	if a.kind[0] == '>' {
		order = binary.BigEndian
	}
	return map[string]func([]byte) float64{
		"u1": func(b []byte) float64 { return float64(b[0]) },
		"b1": func(b []byte) float64 { return min(1, float64(b[0])) },
		"i1": func(b []byte) float64 { return float64(int8(b[0])) },
		"u2": func(b []byte) float64 { return float64(order.Uint16(b)) },
		"i2": func(b []byte) float64 { return float64(int16(order.Uint16(b))) },
		"u4": func(b []byte) float64 { return float64(order.Uint32(b)) },
		"i4": func(b []byte) float64 { return float64(int32(order.Uint32(b))) },
		"f4": func(b []byte) float64 { return float64(math.Float32frombits(order.Uint32(b))) },
		"u8": func(b []byte) float64 { return float64(order.Uint64(b)) },
		"i8": func(b []byte) float64 { return float64(int64(order.Uint64(b))) },
		"f8": func(b []byte) float64 { return math.Float64frombits(order.Uint64(b)) },
	}[a.kind[1:]]
}

// arrayChunk is the number of elements that are converted at a time.
const arrayChunk = 1 << 13

// chunks calls do with the elements, some at a time, until it returns an error.
// first is the index of the first one.
func (a array) chunks(do func(first int, values []float64) error) error {
	element, width := a.element(), a.width()
	content, values := make([]byte, arrayChunk*width), make([]float64, arrayChunk)
	for first := 0; first < a.len(); first += arrayChunk {
		n := min(arrayChunk, a.len()-first)
		if _, err := a.data.ReadAt(content[:n*width], int64(first*width)); err != nil {
			return err
		}
		for i := range n {
			values[i] = element(content[i*width:])
		}
		if err := do(first, values[:n]); err != nil {
			return err
		}
	}
	return nil
}

// unit returns what pixels are multiplied by: 255 for floats up to 1 and for
// booleans, because programs often store pixels divided by 255.
func (a array) unit() (float64, error) {
	if a.kind[1] != 'f' && a.kind[1] != 'b' {
		return 1, nil
	}
	above := errors.New("above 1")
	err := a.chunks(func(_ int, values []float64) error {
		if slices.ContainsFunc(values, func(v float64) bool { return v > 1 }) {
			return above
		}
		return nil
	})
	if err == above {
		return 1, nil
	}
	return 255, err
}

// bytes returns the elements as pixels. If they must be converted, they go to b.
func (a array) bytes(b *tree.Spool) (*io.SectionReader, error) {
	a, err := a.ordered(b)
	if err != nil || a.kind[1:] == "u1" {
		return a.data, err
	}
	unit, err := a.unit()
	if err != nil {
		return nil, err
	}
	start, pixels := b.Size(), make([]byte, arrayChunk)
	err = a.chunks(func(first int, values []float64) error {
		for i, value := range values {
			v := float64(value*unit) + 0.5
			if !(v >= 0.5 && v < 256) {
				return fmt.Errorf("element %d is %s: want pixels from 0 to 255, or from 0 to 1: save them before they are normalised", first+i, strconv.FormatFloat(value, 'g', 6, 64))
			}
			pixels[i] = byte(v)
		}
		_, err := b.Write(pixels[:len(values)])
		return err
	})
	return b.Since(start), err
}

// numbers returns the labels. The array has one label for each example, or a
// one-hot row.
func (a array) numbers(b *tree.Spool) (labels []int, err error) {
	shape, row := a.long(), 1
	if len(shape) == 2 {
		row = max(1, shape[1])
	} else if len(shape) > 2 {
		return nil, fmt.Errorf("labels of %v: want one for each image", a.shape)
	}
	if err := dataset.AffordExamples(a.len()/row, dataset.LabelBytes); err != nil {
		return nil, err
	}
	if a, err = a.ordered(b); err != nil {
		return nil, err
	}
	label, ones := 0, 0
	err = a.chunks(func(first int, values []float64) error {
		for i, v := range values {
			k := (first + i) % row
			switch {
			case row == 1 && (v != math.Trunc(v) || math.Abs(v) > 1<<31):
				return fmt.Errorf("label %d is %g: want a whole number; to predict the numbers, use `--target-column y`", first+i, v)
			case row == 1:
				label, ones = int(v), 1
			case v == 1:
				label = k
				ones++
			case v != 0:
				ones = 2
			}
			if k < row-1 {
				continue
			}
			if ones != 1 {
				return errors.New("its labels have several values for an image: want one, y.argmax(1); to predict the numbers, give each a name with --target-column")
			}
			labels, ones = append(labels, label), 0
		}
		return nil
	})
	return labels, err
}
