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
	"os"
	"path/filepath"
	"strconv"

	"convoy/internal/system/platform"
)

// nameFiles is the folder of a store that says which files a set's examples came from. The names
// are not part of the content, so renaming a file changes no digest. A set's list is named like
// its manifest. It is packed with gzip, whose checksum shows damage, and has a line with a
// quoted path for each example, in the manifest's order.
const nameFiles = "names"

// fileNames has the paths of each split's examples. It is nil if they are unknown.
type fileNames map[string][]string

// Files returns the path of each example of a split, below the folder that it was read from
// and with slashes. It returns nil if the paths are unknown, as for examples from a table.
func (s *Set) Files(split string) ([]string, error) {
	if s.names == nil || s.Manifest.Len(split) == 0 {
		return nil, nil
	}
	names, err := s.names()
	return names[split], err
}

// PutNames stores the result of a set's Files, if there is one.
func (s *Store) PutNames(set *Set) error {
	var text bytes.Buffer
	packed := gzip.NewWriter(&text)
	for _, split := range splits {
		files, err := set.Files(split)
		if err != nil || len(files) != set.Manifest.Len(split) {
			return err
		}
		for _, path := range files {
			if _, err := io.WriteString(packed, strconv.Quote(path)+"\n"); err != nil {
				return err
			}
		}
	}
	path := s.path(nameFiles, set.Manifest.Digest())
	if err := cmp.Or(packed.Close(), os.MkdirAll(filepath.Dir(path), 0o755)); err != nil {
		return err
	}
	return platform.WriteFile(path, text.Bytes(), 0o644)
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
	names, err := readNames(file, m)
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, fmt.Errorf("the list of file names %s is damaged (%w): remove it, or import the data set again", path, err)
	}
	return names, nil
}

func readNames(file io.Reader, m Manifest) (fileNames, error) {
	text, err := gzip.NewReader(file)
	if err != nil {
		return nil, err
	}
	names, lines := fileNames{}, bufio.NewScanner(text)
	for _, split := range splits {
		for range m.Len(split) {
			if !lines.Scan() {
				return nil, cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
			}
			path, err := strconv.Unquote(lines.Text())
			if err != nil {
				return nil, err
			}
			names[split] = append(names[split], path)
		}
	}
	if lines.Scan() {
		return nil, errors.New("it has more names than examples")
	}
	return names, lines.Err()
}
