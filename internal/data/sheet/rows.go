package sheet

import (
	"bufio"
	"fmt"
	"strings"

	"convoy/internal/text/charset"
)

// row is a row of a file that is not blank.
type row struct {
	line  int
	cells []string
}

// filled returns the number of cells that are not empty.
func (r row) filled() (n int) {
	for _, cell := range r.cells {
		if cell != "" {
			n++
		}
	}
	return n
}

// width returns the number of cells up to the last one that is not empty.
func (r row) width() int {
	n := len(r.cells)
	for n > 0 && r.cells[n-1] == "" {
		n--
	}
	return n
}

// rowReader reads rows of text.
type rowReader struct {
	Scanner
	verbatim bool // cells are not unwrapped
}

func newRowReader(text *bufio.Reader, comma byte) *rowReader {
	return &rowReader{Scanner: Scanner{Text: text, Comma: comma, Fits: func(bytes, cells int) error {
		if bytes > maxRow {
			return fmt.Errorf("has more than %d bytes: check that its quotes end", maxRow)
		} else if cells > MaxColumns {
			return fmt.Errorf("has more than %d cells: want a row for each image", MaxColumns)
		}
		return nil
	}}}
}

// next returns the next row, or io.EOF.
func (r *rowReader) next() (next row, err error) {
	for next.filled() == 0 && err == nil {
		var cells []string
		cells, err = r.Scan()
		next = row{line: r.Line}
		for _, cell := range cells {
			cell = Clean(charset.UTF8([]byte(cell)))
			if !r.verbatim {
				cell = unwrapped(cell)
			}
			next.cells = append(next.cells, cell)
		}
	}
	return next, err
}

// unwrapped removes single quotes, and the formula ="007" with which programs keep a text from Excel.
func unwrapped(cell string) string {
	for _, around := range [][2]string{{`="`, `"`}, {"'", "'"}} {
		if rest, found := strings.CutPrefix(cell, around[0]); found && rest != "" && strings.Index(rest, around[1]) == len(rest)-1 {
			return rest[:len(rest)-1]
		}
	}
	return cell
}
