package formats

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"convoy/data/internal/archive"
	"convoy/data/internal/bucket"
	"convoy/data/internal/codepage"
)

// tree gives the readers their files: those on the disk or in S3, and those in the archives that it has
// opened. It is an fs.FS, except that its names are paths of the operating system, as messages
// show them, and need not be UTF-8.
type tree struct {
	opener archive.Opener
	mounts map[string]*mount // by the clean path at which they are shown
	notes  []string
	opened []io.Closer
	system *bucket.Files // the disk, and S3 after connect

	decoder    codepage.Decoder
	diskPaths  sync.Map // for the paths with a decoded name
	hasRenamed atomic.Bool

	made     spooled // tables that were joined from other files
	excluded exclusion
}

// newTree returns a tree that unpacks into b what it must. Without b it only lists archives.
func newTree(b *bulk) *tree {
	t := &tree{mounts: map[string]*mount{}, made: spooled{}}
	t.opener.Decode = t.decoder.Name
	if b != nil {
		b.most = min(b.most, bulkBuffer) // the memory is for pixels
		t.opener.Spool, t.opened = b, []io.Closer{b}
	}
	return t
}

// resolve returns the archive that holds a path, and its name there. It returns nil for a path
// on the disk.
func (t *tree) resolve(path string) (m *mount, name string) {
	if len(t.mounts) == 0 {
		return nil, ""
	}
	path = filepath.Clean(path)
	for dir := path; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if m := t.mounts[dir]; m != nil {
			return m, m.top + filepath.ToSlash(path[len(dir):])
		}
	}
	return nil, ""
}

func (t *tree) Open(path string) (fs.File, error) {
	if t.made[path] != nil {
		return t.made.Open(path)
	}
	if m, name := t.resolve(path); m != nil {
		return m.Open(name)
	}
	return t.system.Open(t.onDisk(path))
}

func (t *tree) Stat(path string) (fs.FileInfo, error) {
	path = t.firstPiece(path)
	if m, name := t.resolve(path); m != nil {
		return m.Stat(name)
	}
	return t.system.Stat(t.onDisk(path))
}

func (t *tree) ReadDir(path string) (entries []fs.DirEntry, err error) {
	if m, name := t.resolve(path); m != nil {
		entries, err = m.ReadDir(name)
	} else {
		entries, err = t.readDisk(path)
	}
	if len(t.mounts) == 0 {
		return entries, err
	}
	for i, e := range entries {
		stem, is := archive.Stem(e.Name())
		if !is {
			continue
		}
		file := filepath.Join(path, e.Name())
		for _, name := range []string{stem, e.Name()} {
			if m := t.mounts[filepath.Join(path, name)]; m != nil && m.file == file {
				entries[i] = mounted{e, name}
			}
		}
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

// mounted is the entry of an opened archive. It is listed as a link, so Stat tells what it is.
type mounted struct {
	fs.DirEntry
	name string
}

func (m mounted) Name() string      { return m.name }
func (m mounted) Type() fs.FileMode { return fs.ModeSymlink }

// sameFile reports whether two results of Stat describe one file.
func sameFile(a, b fs.FileInfo) bool { return os.SameFile(a, b) || archive.SameFile(a, b) }

// content returns the content of a file, to be read in any order and by several goroutines,
// until close.
func (t *tree) content(path string) (*io.SectionReader, error) {
	if m, name := t.resolve(path); m != nil {
		file, err := m.Content(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return file, nil
	}
	f, err := t.system.Open(t.onDisk(path))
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
