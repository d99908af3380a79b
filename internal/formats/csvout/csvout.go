// Package csvout writes CSV (RFC 4180) whose names a spreadsheet cannot mistake for formulas. The
// rules against formulas are those of OWASP's page on CSV injection.
package csvout

import (
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"convoy/internal/text/printable"
)

// Mark is UTF-8's byte order mark. Without it Excel reads a file in the system's code page.
const Mark = "\ufeff"

var (
	formula = regexp.MustCompile(`^[\s\pZ]*[-=+@－＝＋＠]`)
	escape  = regexp.MustCompile(`\\([abfnrv]|x[0-9a-f]{2}|u[0-9a-f]{4}|U[0-9a-f]{8})`)
	number  = regexp.MustCompile(`^-\d+(\.\d+)?$`)
)

// isPlain reports whether a cell needs no guard, escape or quotes. Most do not, and this test is much faster.
func isPlain(cell string) bool {
	for i := range len(cell) {
		c := cell[i]
		if c < ' ' || c > '~' || c == ',' || c == ';' || c == '"' {
			return false
		}
	}
	return cell == "" || strings.IndexByte(" -=+@", cell[0]) < 0 && cell[len(cell)-1] != ' '
}

// Text returns the cell for a name. One that looks like a formula gets an apostrophe, and so does one that looks like
// such a cell.
func Text(name string) string {
	if formula.MatchString(strings.TrimLeft(name, "'")) && !number.MatchString(name) {
		return "'" + name
	}
	return name
}

// Unguarded returns the name for which Text returns a cell.
func Unguarded(cell string) string {
	if name, guarded := strings.CutPrefix(cell, "'"); guarded && Text(name) == cell {
		return name
	}
	return cell
}

// Unescaped replaces the escapes that Row writes. Row keeps backslashes, so the name may also have had such a text.
func Unescaped(cell string) string {
	return escape.ReplaceAllStringFunc(cell, func(escaped string) string {
		if char, err := strconv.Unquote(`"` + escaped + `"`); err == nil && oneLine(char) == escaped {
			return char
		}
		return escaped
	})
}

// oneLine escapes line breaks, and the characters that act on a terminal.
func oneLine(cell string) string { return strings.ReplaceAll(printable.Lines(cell), "\n", `\n`) }

// Path is Text for a file. It puts "./" in front instead, so that the cell still names the file.
func Path(path string) string {
	if !isPlain(path) && formula.MatchString(path) {
		return "./" + path
	}
	return path
}

// A Writer writes rows, each with one call of To.
type Writer struct {
	To       io.Writer
	nonASCII bool
}

// Row writes cells. Line breaks and characters that act on a terminal become escapes, so a row is
// one line.
func (w *Writer) Row(cells ...string) error {
	row := make([]byte, 0, 128)
	for i, cell := range cells {
		if i > 0 {
			row = append(row, ',')
		}
		if isPlain(cell) {
			row = append(row, cell...)
			continue
		}
		cell = oneLine(cell)
		// In some countries spreadsheets split at semicolons, which encoding/csv does not quote.
		if strings.ContainsAny(cell, ",;\"\t") || cell != strings.TrimSpace(cell) {
			cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
		row = append(row, cell...)
	}
	return w.Copy(append(row, '\n'))
}

// Copy writes whole rows that another Writer has written.
func (w *Writer) Copy(rows []byte) error {
	w.nonASCII = w.nonASCII || utf8.RuneCount(rows) < len(rows)
	_, err := w.To.Write(rows)
	return err
}

// MarkFile puts Mark in front of the file that has the rows. Some programs take it for a part of the
// first heading, so a file in ASCII gets none.
func (w *Writer) MarkFile(f *os.File) error {
	if !w.nonASCII {
		return nil
	}
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	buffer := make([]byte, 64<<10)
	for end > 0 {
		block := buffer[:min(end, int64(len(buffer)))]
		end -= int64(len(block))
		if _, err := f.ReadAt(block, end); err != nil {
			return err
		}
		if _, err := f.WriteAt(block, end+int64(len(Mark))); err != nil {
			return err
		}
	}
	_, err = f.WriteAt([]byte(Mark), 0)
	return err
}
