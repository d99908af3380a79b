package core

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync"

	"convoy/digest"
	"convoy/internal/data/store"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
)

// fileNames has the paths of each split's examples. It is nil if they are unknown.
type fileNames map[string][]string

// adder returns a function that adds the path of one of all examples of m.
func (f fileNames) adder(m Manifest) func(at int, path string) {
	return func(at int, path string) {
		split, _ := m.counts().Locate(at)
		f[split] = append(f[split], path)
	}
}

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
	all, err := s.allFiles()
	if all == nil {
		return nil, err
	}
	return store.PackNames(all)
}

// PutNames stores the result of a set's Files, if there is one.
func (s *Store) PutNames(set *Set) error {
	packed, err := set.PackedNames()
	if err != nil || packed == nil {
		return err
	}
	return s.PutPackedNames(set.Manifest.Digest(), packed)
}

// unpackNames parses what PutNames has stored at path.
func unpackNames(packed []byte, m Manifest, path string) (fileNames, error) {
	names := fileNames{}
	if err := store.ScanNames(packed, m.counts().All(), math.MaxInt64, names.adder(m)); err != nil {
		return nil, fmt.Errorf("the list of file names %s is damaged (%w): remove it, or import the data set again", path, err)
	}
	return names, nil
}

// Limits of a list of file names that comes from another process, in bytes. ImageNet's has about
// 57 MB of text.
const (
	MaxNamesBytes = MaxManifestBytes // packed
	maxNamesText  = 128 << 20
)

// UseNames makes Files answer from a list as PackedNames returns it. Files calls packed once.
// Without a list, packed returns nil.
func (s *Set) UseNames(packed func() ([]byte, error)) {
	m := s.Manifest
	s.names = sync.OnceValues(func() (fileNames, error) {
		b, err := packed()
		if err != nil || len(b) == 0 {
			return nil, err
		}
		names := fileNames{}
		if err := scanPacked(b, m, names.adder(m)); err != nil {
			return nil, err
		}
		return names, nil
	})
}

// CheckNames returns an error unless packed is a list of file names for the examples of m.
func (m Manifest) CheckNames(packed []byte) error {
	return scanPacked(packed, m, func(int, string) {})
}

func scanPacked(packed []byte, m Manifest, take func(at int, path string)) error {
	if len(packed) > MaxNamesBytes {
		return fmt.Errorf("the list of file names of %s has %d bytes, want at most %d", m.Title(), len(packed), MaxNamesBytes)
	}
	if err := store.ScanNames(packed, m.counts().All(), maxNamesText, take); err != nil {
		return fmt.Errorf("the list of file names of %s is damaged or too long (%w): submit a job with the data set again", m.Title(), err)
	}
	return nil
}

// PutPackedNames stores a set's list of file names, or replaces it. It does not check the list.
func (s *Store) PutPackedNames(manifest digest.Sum, packed []byte) error {
	path := s.dir.Path(store.Names, manifest)
	if old, err := s.PackedNames(manifest); err == nil && bytes.Equal(old, packed) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	return platform.WriteFile(path, packed, 0o666)
}

// PackedNames returns a set's list of file names, or nil if the store has none.
func (s *Store) PackedNames(manifest digest.Sum) ([]byte, error) {
	b, err := bounded.ReadFile(s.dir.Path(store.Names, manifest), bounded.Large())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// NamesBytes returns the size of a set's list of file names, or 0 if the store has none.
func (s *Store) NamesBytes(manifest digest.Sum) int64 {
	return max(0, s.dir.Size(store.Names, manifest))
}
