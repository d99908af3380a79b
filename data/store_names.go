package data

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"convoy/digest"
	"convoy/internal/system/platform"
)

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
		if err := scanPacked(b, m, names.add); err != nil {
			return nil, err
		}
		return names, nil
	})
}

// CheckNames returns an error unless packed is a list of file names for the examples of m.
func (m Manifest) CheckNames(packed []byte) error {
	return scanPacked(packed, m, func(string, string) {})
}

func scanPacked(packed []byte, m Manifest, take func(split, path string)) error {
	if len(packed) > MaxNamesBytes {
		return fmt.Errorf("the list of file names of %s has %d bytes, want at most %d", m.Title(), len(packed), MaxNamesBytes)
	}
	if err := scanNames(bytes.NewReader(packed), m, maxNamesText, take); err != nil {
		return fmt.Errorf("the list of file names of %s is damaged or too long (%w): submit a job with the data set again", m.Title(), err)
	}
	return nil
}

// PutPackedNames stores a set's list of file names, or replaces it. It does not check the list.
func (s *Store) PutPackedNames(manifest digest.Sum, packed []byte) error {
	path := s.path(nameFiles, manifest)
	if old, err := s.PackedNames(manifest); err == nil && bytes.Equal(old, packed) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return platform.WriteFile(path, packed, 0o644)
}

// PackedNames returns a set's list of file names, or nil if the store has none.
func (s *Store) PackedNames(manifest digest.Sum) ([]byte, error) {
	b, err := os.ReadFile(s.path(nameFiles, manifest))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// NamesBytes returns the size of a set's list of file names, or 0 if the store has none.
func (s *Store) NamesBytes(manifest digest.Sum) int64 {
	info, err := os.Stat(s.path(nameFiles, manifest))
	if err != nil {
		return 0
	}
	return info.Size()
}
