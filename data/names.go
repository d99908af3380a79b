package data

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"strconv"
)

// nameFiles is the folder of a store that says which files a set's examples came from. The names
// are not part of the content, so renaming a file changes no digest. A set's list is named like
// its manifest. It is packed with gzip, whose checksum shows damage, and has a line with a
// quoted path for each example, in the manifest's order.
const nameFiles = "names"

// fileNames has the paths of each split's examples. It is nil if they are unknown.
type fileNames map[string][]string

func (f fileNames) add(split, path string) { f[split] = append(f[split], path) }

// Files returns the path of each example of a split, below the folder that it was read from
// and with slashes. It returns nil if the paths are unknown, as for examples from a table.
func (s *Set) Files(split string) ([]string, error) {
	if s.names == nil || s.Manifest.Len(split) == 0 {
		return nil, nil
	}
	names, err := s.names()
	return names[split], err
}

// PackedNames returns the paths of all splits in the form in which they are stored and sent. It
// returns nil if they are unknown.
func (s *Set) PackedNames() ([]byte, error) {
	var text bytes.Buffer
	packed := gzip.NewWriter(&text)
	for _, split := range splits {
		files, err := s.Files(split)
		if err != nil || len(files) != s.Manifest.Len(split) {
			return nil, err
		}
		for _, path := range files {
			if _, err := io.WriteString(packed, strconv.Quote(path)+"\n"); err != nil {
				return nil, err
			}
		}
	}
	err := packed.Close()
	return text.Bytes(), err
}

// PutNames stores the result of a set's Files, if there is one.
func (s *Store) PutNames(set *Set) error {
	packed, err := set.PackedNames()
	if err != nil || packed == nil {
		return err
	}
	return s.PutPackedNames(set.Manifest.Digest(), packed)
}

// names reads what PutNames has stored.
func (s *Store) names(m Manifest) (fileNames, error) {
	path := s.path(nameFiles, m.Digest())
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	names := fileNames{}
	if err = errors.Join(scanNames(file, m, math.MaxInt64, names.add), file.Close()); err != nil {
		return nil, fmt.Errorf("the list of file names %s is damaged (%w): remove it, or import the data set again", path, err)
	}
	return names, nil
}

// scanNames passes each path of a list to take. It reads at most limit bytes of text.
func scanNames(file io.Reader, m Manifest, limit int64, take func(split, path string)) error {
	text, err := gzip.NewReader(file)
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(io.LimitReader(text, limit))
	for _, split := range splits {
		for range m.Len(split) {
			if !lines.Scan() {
				return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
			}
			path, err := strconv.Unquote(lines.Text())
			if err != nil {
				return err
			}
			take(split, path)
		}
	}
	if lines.Scan() {
		return errors.New("it has more names than examples")
	}
	return lines.Err()
}
