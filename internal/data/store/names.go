package store

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"io"
	"strconv"
)

// PackNames returns a list of file names as it is stored and sent: a line with a quoted path for each
// example, packed with gzip, whose checksum shows damage.
func PackNames(paths []string) ([]byte, error) {
	var text bytes.Buffer
	packed := gzip.NewWriter(&text)
	for _, path := range paths {
		if _, err := io.WriteString(packed, strconv.Quote(path)+"\n"); err != nil {
			return nil, err
		}
	}
	err := packed.Close()
	return text.Bytes(), err
}

// ScanNames passes each of the n paths in a list to take. It reads at most limit bytes of text.
func ScanNames(packed []byte, n int, limit int64, take func(i int, path string)) error {
	text, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(io.LimitReader(text, limit))
	for i := range n {
		if !lines.Scan() {
			return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
		}
		path, err := strconv.Unquote(lines.Text())
		if err != nil {
			return err
		}
		take(i, path)
	}
	if lines.Scan() {
		return errors.New("it has more names than examples")
	}
	return lines.Err()
}
