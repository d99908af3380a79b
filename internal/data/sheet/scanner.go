package sheet

import (
	"bufio"
	"errors"
	"fmt"
	"io"
)

// A Scanner divides CSV into rows and cells. Unlike encoding/csv, it accepts spaces around quotes and
// quotes inside cells, and still notices a quote that is never closed and would swallow rows.
type Scanner struct {
	Text  *bufio.Reader
	Comma byte
	// Fits returns an error if a row of this size is too long. The error continues the row's number.
	Fits func(bytes, cells int) error
	// LazyQuotes reads quotes like that option of encoding/csv, which suits tables of numbers: a quote
	// in a title is harmless, and rows that it swallows are not numbers.
	LazyQuotes bool
	// KeepCR leaves a carriage return in its cell, unless a line feed follows. Otherwise it ends a line.
	KeepCR bool

	Line int // on which the last row began, from 1

	lines   int    // that have ended
	bytes   int    // of the current row
	content []byte // of its cells
	ends    []int  // of each cell in content
	cells   []string
}

// Scan returns the cells of the next row, which may be blank, or io.EOF. The next call reuses the slice.
func (s *Scanner) Scan() ([]string, error) {
	s.Line, s.bytes, s.content, s.ends, s.cells = s.lines+1, 0, s.content[:0], s.ends[:0], s.cells[:0]
	end, err := s.Comma, error(nil)
	for end == s.Comma && err == nil {
		end, err = s.readCell()
		s.ends = append(s.ends, len(s.content))
	}
	if err == io.EOF && s.bytes == 1 {
		return nil, err
	} else if err == nil || err == io.EOF {
		err = s.Fits(s.bytes, len(s.ends))
	}
	if err != nil {
		return nil, fmt.Errorf("row %d %w", s.Line, err)
	}
	content, start := string(s.content), 0
	for _, end := range s.ends {
		s.cells, start = append(s.cells, content[start:end]), end
	}
	return s.cells, nil
}

// readByte returns the next byte. Every end of a line becomes a line feed.
func (s *Scanner) readByte() (byte, error) {
	s.bytes++
	if s.bytes%4096 == 0 {
		if err := s.Fits(s.bytes, len(s.ends)); err != nil {
			return 0, err
		}
	}
	b, err := s.Text.ReadByte()
	if err != nil && err != io.EOF {
		return 0, fmt.Errorf("cannot be read: %w", err)
	}
	if b == '\n' || b == '\r' && (s.skip('\n') || !s.KeepCR) {
		s.lines++
		b = '\n'
	}
	return b, err
}

// skip reads the next byte if it is b. An error returns at the next read.
func (s *Scanner) skip(b byte) bool {
	next, err := s.Text.Peek(1)
	if err != nil || next[0] != b {
		return false
	}
	_, _ = s.Text.Discard(1) // it is in the buffer
	return true
}

// readCell reads a cell, and returns the separator or the line feed behind it.
func (s *Scanner) readCell() (end byte, err error) {
	start, began, quoted := len(s.content), s.lines, false
	for {
		b, err := s.readByte()
		switch empty := len(s.content) == start; {
		case err != nil:
			return 0, err
		case b == ' ' && empty && (!s.LazyQuotes || b == s.Comma): // several spaces are also one separator
		case b == s.Comma || b == '\n':
			return b, nil
		case b == '"' && empty:
			if err := s.readQuoted(); err != nil {
				return 0, err
			}
			quoted = !s.LazyQuotes
		case quoted && b != ' ' && s.lines > began: // the quote that ended it opens a cell of a later row
			return 0, errOpenQuote
		default:
			s.content = append(s.content, b)
		}
	}
}

var errOpenQuote = errors.New("has a quote that does not end: close it, and write a quote inside a cell twice")

// readQuoted reads up to the closing quote.
func (s *Scanner) readQuoted() error {
	for {
		b, err := s.readByte()
		switch {
		case err == io.EOF && !s.LazyQuotes:
			return errOpenQuote
		case err != nil:
			return err
		case b == '"' && !s.skip('"') && (!s.LazyQuotes || s.atEndOfCell()):
			return nil
		}
		s.content = append(s.content, b)
	}
}

func (s *Scanner) atEndOfCell() bool {
	next, _ := s.Text.Peek(2) // an error returns at the next read
	return len(next) == 0 || next[0] == s.Comma || next[0] == '\n' || next[0] == '\r' && (!s.KeepCR || len(next) == 1 || next[1] == '\n')
}
