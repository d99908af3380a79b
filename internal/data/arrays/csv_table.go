package arrays

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/system/host"
	"convoy/internal/text/charset"
)

// table reads rows of numbers as images. Sometimes only the end of the file
// shows which column holds the labels. So the outer columns are kept as numbers
// too.
type table struct {
	rows   sheet.Scanner
	first  []string // the first row of numbers, until row reads it
	header []string
	width  int // columns
	outer  []int
	kept   [][]int // the numbers in the outer columns
	lines  []int   // each row's line in the file
	cells  []byte  // of the last row; an outer column's values are cut to a byte
}

// openTable decodes and unpacks r, finds the separator of its columns and reads
// the header.
func openTable(r io.Reader) (*table, error) {
	r, err := tree.Unpacked(r)
	if err != nil {
		return nil, err
	}
	text, start, err := charset.Decode(r)
	if err != nil {
		return nil, err
	}
	comma := byte(',')
	for _, c := range []byte("\t;|,") {
		if bytes.Count(start, []byte{c}) > 1 {
			comma = c
			break
		}
	}
	if bytes.IndexByte(start, comma) < 0 && bytes.Count(start, []byte(" ")) > 1 {
		comma = ' '
	}
	oldMac := !bytes.ContainsRune(start, '\n') && bytes.ContainsRune(start, '\r')
	t := &table{rows: sheet.Scanner{Text: text, Comma: comma, Fits: rowFits, LazyQuotes: true, KeepCR: !oldMac}}
	return t, t.begin()
}

// rowFits returns an error if a row, which is read whole, does not fit into memory.
func rowFits(bytes, _ int) error {
	const copies = 48 // bytes of memory for a byte of a row with short cells
	if err := host.Afford("a row of this table", copies*int64(bytes), "check that its rows and quotes end"); err != nil {
		return fmt.Errorf("is too long: %w", err)
	}
	return nil
}

// read returns the next row that is not blank.
func (t *table) read() ([]string, error) {
	for {
		row, err := t.rows.Scan()
		if err != nil {
			return nil, err
		}
		if t.rows.Comma == ' ' { // several spaces are one separator
			row = slices.DeleteFunc(row, isBlank)
		}
		if slices.ContainsFunc(row, func(s string) bool { return !isBlank(s) }) {
			return row, nil
		}
	}
}

func isBlank(cell string) bool { return strings.TrimSpace(cell) == "" }

// begin reads up to the first row of numbers. It skips titles, which fill one
// or two columns, and reads the header.
func (t *table) begin() error {
	for {
		row, err := t.read()
		if err == io.EOF {
			return errors.New("holds no rows of numbers: want a row for each image, with its label and its pixels")
		} else if err != nil {
			return err
		}
		for len(row) > 0 && isBlank(row[len(row)-1]) {
			row = row[:len(row)-1]
		}
		if len(row) < 2 || len(slices.DeleteFunc(slices.Clone(row), isBlank)) < min(3, len(row)) {
			continue
		}
		if t.header == nil && isHeader(row, t.rows.Comma) {
			for _, name := range row {
				t.header = append(t.header, strings.Clone(strings.ToLower(strings.TrimSpace(name))))
			}
			continue
		}
		t.width, t.first = max(len(row), len(t.header)), slices.Clone(row)
		t.outer = []int{0, 1, t.width - 1}
		for i, name := range t.header {
			if isLabel(name) || isIndex(name) {
				t.outer = append(t.outer, i)
			}
		}
		slices.Sort(t.outer)
		t.outer = slices.Compact(t.outer)
		t.kept = make([][]int, len(t.outer))
		return nil
	}
}

// isHeader reports whether a row holds the columns' names. Then most cells are
// not whole numbers, or they number the columns, as pandas does.
func isHeader(row []string, comma byte) bool {
	names, counting := 0, len(row) >= minColumns
	before := 0
	for i, cell := range row {
		v, whole := number(cell, comma)
		if !whole {
			names++
		}
		counting = counting && (i < 2 || whole && (i == 2 || v == before+1))
		before = v
	}
	return 2*names > len(row) || counting
}

func isLabel(name string) bool {
	return slices.Contains([]string{"label", "labels", "class", "class_id", "target", "y", "digit", "emotion"}, name)
}

func isIndex(name string) bool {
	return name == "" || strings.HasPrefix(name, "unnamed") || slices.Contains([]string{"id", "index", "idx", "imageid", "image_id", "row", "no", "nr", "#"}, name)
}

// row reads the next row, and writes a byte for each cell.
func (t *table) row(to io.Writer) (err error) {
	row := t.first
	t.first = nil
	if row == nil {
		if row, err = t.read(); err != nil {
			return err
		}
	}
	line := t.rows.Line
	for len(row) > t.width && isBlank(row[len(row)-1]) {
		row = row[:len(row)-1]
	}
	if len(row) != t.width {
		return fmt.Errorf("row %d has %d values, the first has %d: the file is damaged there, or cut off", line, len(row), t.width)
	}
	if t.lines, t.cells = append(t.lines, line), t.cells[:0]; len(t.lines)%1024 == 0 {
		if err := dataset.AffordExamples(len(t.lines), dataset.RowBytes); err != nil {
			return err
		}
	}
	outer := 0
	for i, cell := range row {
		v, whole := number(cell, t.rows.Comma)
		if outer < len(t.outer) && t.outer[outer] == i {
			if !whole {
				return t.wrong(line, i, cell)
			}
			t.kept[outer] = append(t.kept[outer], v)
			outer++
		} else if !whole || v < 0 || v > 255 {
			return t.wrong(line, i, cell)
		}
		t.cells = append(t.cells, byte(v))
	}
	_, err = to.Write(t.cells)
	return err
}

// wrong returns the error for an invalid cell.
func (t *table) wrong(line, column int, cell string) error {
	name := ""
	if column < len(t.header) {
		name = fmt.Sprintf(" (%.40q)", t.header[column])
	}
	remedy := ""
	if _, whole := number(cell, t.rows.Comma); !whole && line == t.lines[0] { // the whole column may be like this
		remedy = "; remove columns that hold neither labels nor pixels"
	}
	return fmt.Errorf("row %d, column %d%s is %.40q: want whole numbers, and pixels from 0 to 255%s", line, column+1, name, cell, remedy)
}

// number reads a cell. Some programs write whole numbers as 12.0, or as 12,0.
func number(cell string, comma byte) (v int, whole bool) {
	if n := len(cell); n >= 1 && n <= 3 {
		for _, c := range []byte(cell) {
			if c -= '0'; c > 9 {
				return parsed(cell, comma)
			}
			v = 10*v + int(c)
		}
		return v, true
	}
	return parsed(cell, comma)
}

func parsed(cell string, comma byte) (v int, whole bool) {
	cell = strings.TrimSpace(cell)
	if comma != ',' {
		cell = strings.Replace(cell, ",", ".", 1)
	}
	f, err := strconv.ParseFloat(cell, 64)
	return int(f), err == nil && f == math.Trunc(f) && math.Abs(f) <= 1<<31
}

// finish separates the labels from the pixels. cells has what row wrote.
func (t *table) finish(cells io.ReaderAt) (tabled, error) {
	label, drop := t.columns()
	if label >= 0 {
		drop = append(drop, label)
	}
	done := tabled{count: len(t.lines), size: t.width - len(drop)}
	for k, column := range t.outer {
		if column == label {
			done.numbers = t.kept[k]
		}
		if slices.Contains(drop, column) {
			continue
		}
		for i, v := range t.kept[k] {
			if v < 0 || v > 255 {
				return tabled{}, t.wrong(t.lines[i], column, strconv.Itoa(v))
			}
		}
	}
	var columns []int32
	for column := range t.width {
		if !slices.Contains(drop, column) {
			columns = append(columns, int32(column))
		}
	}
	done.pixels = rows{from: cells, width: t.width, order: slices.Clone(columns)}
	for i, from := range t.pixelOrder(drop) {
		done.pixels.order[i] = columns[from]
	}
	return done, nil
}

// columns finds the column of labels, or -1, and the other columns that are not
// pixels. It uses the header, or else the number of columns that a square
// image leaves over.
func (t *table) columns() (label int, drop []int) {
	label = slices.IndexFunc(t.header, isLabel)
	for i, name := range t.header {
		if isIndex(name) {
			drop = append(drop, i)
		}
	}
	if label >= 0 || t.onlyNumbersRows(drop) {
		return label, drop
	}
	drop = nil
	if _, found := squareOf(t.width); found {
		return -1, nil
	}
	first := 0
	if _, found := squareOf(t.width - 1); !found {
		first, drop = 1, []int{0}
	}
	// The labels may be at either end. Labels vary between rows. If the pixels
	// in a corner vary too, they reach higher values.
	a, b := t.kept[slices.Index(t.outer, first)], t.kept[len(t.kept)-1]
	if constant(a) && !constant(b) || !constant(b) && slices.Max(b) < slices.Max(a) {
		return t.width - 1, drop
	}
	return first, drop
}

// onlyNumbersRows reports whether one column with distinct values leaves a square image, and so no labels.
func (t *table) onlyNumbersRows(index []int) bool {
	if _, square := squareOf(t.width - 1); !square || len(index) != 1 {
		return false
	}
	ids := t.kept[slices.Index(t.outer, index[0])]
	return len(slices.Compact(slices.Sorted(slices.Values(ids)))) == len(ids)
}

// pixelName matches a column's name that ends in a pixel's number, or its row
// and column.
var pixelName = regexp.MustCompile(`^([a-z_. -]*)([0-9]+)(?:x([0-9]+))?$`)

// pixelOrder returns the position of each pixel in a row if the header shows
// that the columns are sorted differently, as in pixel1, pixel10, pixel100.
// Otherwise it returns nil.
func (t *table) pixelOrder(drop []int) (order []int) {
	var numbers [][2]int
	stem := ""
	for column, name := range t.header {
		if slices.Contains(drop, column) {
			continue
		}
		m := pixelName.FindStringSubmatch(name)
		if m == nil || m[1]+m[3] == "" || len(order) > 0 && m[1] != stem {
			return nil // plain numbers may be the first image, mistaken for names
		}
		stem = m[1]
		a, errA := strconv.Atoi(m[2])
		b, errB := strconv.Atoi("0" + m[3])
		if errA != nil || errB != nil {
			return nil
		}
		numbers, order = append(numbers, [2]int{a, b}), append(order, len(order))
	}
	compare := func(a, b int) int {
		return cmp.Or(cmp.Compare(numbers[a][0], numbers[b][0]), cmp.Compare(numbers[a][1], numbers[b][1]))
	}
	if slices.IsSortedFunc(order, compare) {
		return nil
	}
	slices.SortStableFunc(order, compare)
	return order
}

func constant(values []int) bool { return slices.Min(values) == slices.Max(values) }
