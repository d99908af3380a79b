// Package charset reads text in the encodings in which editors and spreadsheets save it.
package charset

import (
	"bufio"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"convoy/internal/lists"
)

// Sniffed is the number of bytes that are read to recognise a file: more than one row.
const Sniffed = 1 << 16

// Decode converts UTF-16 to UTF-8 and drops a byte-order mark. It also returns the start of the text,
// which is valid until the first read.
func Decode(r io.Reader) (text *bufio.Reader, start []byte, err error) {
	buffered := bufio.NewReaderSize(r, Sniffed)
	if start, err = buffered.Peek(4); err != nil && err != io.EOF {
		return nil, nil, err
	}
	plain := encoding.Nop.NewDecoder()
	if len(start) == 4 && (start[1] == 0 && start[3] == 0 || start[0] == 0 && start[2] == 0) { // UTF-16 without a byte-order mark
		order := unicode.LittleEndian
		if start[0] == 0 {
			order = unicode.BigEndian
		}
		plain = unicode.UTF16(order, unicode.IgnoreBOM).NewDecoder()
	}
	text = bufio.NewReaderSize(transform.NewReader(buffered, unicode.BOMOverride(plain)), Sniffed)
	if start, err = text.Peek(Sniffed); err != nil && err != io.EOF {
		return nil, nil, err
	}
	return text, start, nil
}

// UTF8 returns the text of a cell or a line. Text that is not valid UTF-8 is read as Windows-1252,
// in which Excel saves it.
func UTF8(cell []byte) string {
	if utf8.Valid(cell) {
		return string(cell)
	}
	return string(lists.Map(cell, charmap.Windows1252.DecodeByte))
}
