package formats

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// tree gives the readers their files. It is an fs.FS, except that its names are paths of the
// operating system, as messages show them, and need not be UTF-8.
type tree struct {
	opened []io.Closer
}

func (t *tree) Open(path string) (fs.File, error) { return os.Open(path) }

func (t *tree) Stat(path string) (fs.FileInfo, error) { return os.Stat(path) }

func (t *tree) ReadDir(path string) ([]fs.DirEntry, error) { return os.ReadDir(path) }

// content returns the content of a file, to be read in any order and by several goroutines,
// until close.
func (t *tree) content(path string) (*io.SectionReader, error) {
	f, err := t.Open(path)
	if err != nil {
		return nil, err
	}
	t.opened = append(t.opened, f)
	return sectionOf(f)
}

func (t *tree) close() (err error) {
	for _, f := range t.opened {
		err = errors.Join(err, f.Close())
	}
	t.opened = nil
	return err
}

// withFile calls use with the content of a file, which must implement io.ReaderAt. It suits
// files that are read from their start; tree.content suits the others.
func withFile(files fs.FS, name string, use func(file *io.SectionReader) error) error {
	f, err := files.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // nothing was written
	file, err := sectionOf(f)
	if err != nil {
		return err
	}
	return use(file)
}

func sectionOf(f fs.File) (*io.SectionReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	r, is := f.(io.ReaderAt)
	if !is {
		return nil, fmt.Errorf("%s is not a file", info.Name())
	}
	return io.NewSectionReader(r, 0, info.Size()), nil
}
