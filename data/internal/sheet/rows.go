package sheet

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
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

// rowReader divides text into rows and cells. Unlike encoding/csv, it accepts spaces around quotes and
// quotes inside cells, and still notices a quote that is never closed and would swallow rows.
type rowReader struct {
	text  *bufio.Reader
	comma byte
	lines int // that have ended
	bytes int // of the current row
	cell  []byte
}

// next returns the next row, or io.EOF.
func (r *rowReader) next() (row, error) {
	for {
		next := row{line: r.lines + 1}
		r.bytes = 0
		end, err := r.comma, error(nil)
		for end == r.comma && err == nil {
			end, err = r.readCell()
			next.cells = append(next.cells, unwrapped(Clean(charset.UTF8(r.cell))))
			if len(next.cells) > MaxColumns {
				err = fmt.Errorf("has more than %d cells: want a row for each image", MaxColumns)
			}
		}
		switch {
		case err != nil && err != io.EOF:
			return row{}, fmt.Errorf("row %d %w", next.line, err)
		case slices.ContainsFunc(next.cells, func(cell string) bool { return cell != "" }):
			return next, nil
		case err != nil:
			return row{}, err
		}
	}
}

// readByte returns the next byte. Every end of a line becomes a line feed.
func (r *rowReader) readByte() (byte, error) {
	if r.bytes++; r.bytes > maxRow {
		return 0, fmt.Errorf("has more than %d bytes: check that its quotes end", maxRow)
	}
	b, err := r.text.ReadByte()
	if err != nil && err != io.EOF {
		return 0, fmt.Errorf("cannot be read: %w", err)
	}
	if b == '\r' {
		r.skip('\n')
		b = '\n'
	}
	if b == '\n' {
		r.lines++
	}
	return b, err
}

// skip reads the next byte if it is b. An error returns at the next read.
func (r *rowReader) skip(b byte) bool {
	next, err := r.text.Peek(1)
	if err != nil || next[0] != b {
		return false
	}
	_, _ = r.text.Discard(1) // it is in the buffer
	return true
}

// readCell reads a cell, and returns the separator or the line feed behind it.
func (r *rowReader) readCell() (end byte, err error) {
	r.cell = r.cell[:0]
	began, quoted := r.lines, false
	for {
		b, err := r.readByte()
		switch {
		case err != nil:
			return 0, err
		case b == ' ' && len(r.cell) == 0: // several spaces are also one separator
		case b == r.comma || b == '\n':
			return b, nil
		case b == '"' && len(r.cell) == 0:
			if err := r.readQuoted(); err != nil {
				return 0, err
			}
			quoted = true
		case quoted && b != ' ' && r.lines > began: // the quote that ended it opens a cell of a later row
			return 0, errOpenQuote
		default:
			r.cell = append(r.cell, b)
		}
	}
}

var errOpenQuote = errors.New("has a quote that does not end: close it, and write a quote inside a cell twice")

// readQuoted reads up to the closing quote.
func (r *rowReader) readQuoted() error {
	for {
		b, err := r.readByte()
		switch {
		case err == io.EOF:
			return errOpenQuote
		case err != nil:
			return err
		case b == '"' && !r.skip('"'):
			return nil
		}
		r.cell = append(r.cell, b)
	}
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
