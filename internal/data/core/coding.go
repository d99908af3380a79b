package core

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"convoy/internal/job/coding"
	"convoy/internal/system/bounded"
)

// CodingOf says how the set's image files store their values. It is zero for 8-bit images, and for the
// import of an earlier release.
func CodingOf(s *Set) coding.Files { return s.coding }

// codingFile is the file of an imported set that has CodingOf. Like the names, it is not part of the content.
const codingFile = "files.json"

func (s sharder) writeCoding(to Destination) error {
	if text := s.files.Coding.Text(); text != "" {
		return to.Put(codingFile, []byte(text))
	}
	return nil
}

func (s *Set) readCoding(from fs.FS, dir string) error {
	path := filepath.Join(dir, codingFile)
	b, err := bounded.ReadFS(from, path, bounded.Large())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if s.coding, err = coding.Parse(string(b)); err != nil {
		return fmt.Errorf("%s %w: remove it, or import the data set again", path, err)
	}
	return nil
}
