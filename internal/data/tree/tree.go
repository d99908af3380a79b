// Package tree gives the readers of data sets their files. The disk, S3 and opened archives form one
// tree, whose names are decoded and which hides what --exclude matches. It knows nothing of labels.
package tree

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

	"convoy/internal/data/archive"
	"convoy/internal/data/bucket"
	"convoy/internal/data/codepage"
	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/system/paths"
)

// Tree gives the readers their files: those on the disk or in S3, and those in the archives that it has
// opened. It is an fs.FS, except that its names are paths of the operating system, as messages
// show them, and need not be UTF-8.
type Tree struct {
	opener archive.Opener
	Mounts map[string]*Mounted // by the clean path at which they are shown
	Notes  notice.List
	Opened []io.Closer
	System *bucket.Files // the disk, and S3 after connect

	Decoder    codepage.Decoder
	diskPaths  sync.Map // for the paths with a decoded name
	hasRenamed atomic.Bool

	Made     Made // tables that were joined from other files
	Excluded exclusion

	corrections correctionTables
}

// New returns a tree that unpacks into b what it must. Without b it only lists archives.
func New(b *Spool) *Tree {
	t := &Tree{Mounts: map[string]*Mounted{}, Made: Made{}}
	t.opener.Decode = t.Decoder.Name
	if b != nil {
		b.most = min(b.most, spoolBuffer) // the memory is for pixels
		t.opener.Spool, t.Opened = b, []io.Closer{b}
	}
	return t
}

// Resolve returns the archive that holds a path, and its name there. It returns nil for a path
// on the disk.
func (t *Tree) Resolve(path string) (m *Mounted, name string) {
	if len(t.Mounts) == 0 {
		return nil, ""
	}
	path = filepath.Clean(path)
	for dir := path; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if m := t.Mounts[dir]; m != nil {
			return m, m.top + filepath.ToSlash(path[len(dir):])
		}
	}
	return nil, ""
}

func (t *Tree) Open(path string) (fs.File, error) {
	if t.Made[path] != nil {
		return t.Made.Open(path)
	}
	if m, name := t.Resolve(path); m != nil {
		return m.Open(name)
	}
	return t.System.Open(t.onDisk(path))
}

func (t *Tree) Stat(path string) (fs.FileInfo, error) {
	path = t.FirstPiece(path)
	if m, name := t.Resolve(path); m != nil {
		return m.Stat(name)
	}
	return t.System.Stat(t.onDisk(path))
}

func (t *Tree) ReadDir(path string) (entries []fs.DirEntry, err error) {
	if m, name := t.Resolve(path); m != nil {
		entries, err = m.ReadDir(name)
	} else {
		entries, err = t.readDisk(path)
	}
	entries = withoutRunRecords(t.corrections.without(path, entries))
	if len(t.Mounts) == 0 {
		return entries, err
	}
	for i, e := range entries {
		stem, is := paths.ArchiveStem(e.Name())
		if !is {
			continue
		}
		file := filepath.Join(path, e.Name())
		for _, name := range []string{stem, e.Name()} {
			if m := t.Mounts[filepath.Join(path, name)]; m != nil && m.File == file {
				entries[i] = mountedEntry{e, name}
			}
		}
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

// runRecords are the files of a run that name images. Readers would take them for tables of labels if the
// run's folder lies in that of its data.
var runRecords = []string{rundir.Images, rundir.Notes, rundir.About, rundir.Result, rundir.HeldOut}

// withoutRunRecords hides the runRecords if the entries are those of a run's folder.
func withoutRunRecords(entries []fs.DirEntry) []fs.DirEntry {
	has := func(name string) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name })
	}
	if !has(rundir.JobFile) || !has(rundir.Jobs) {
		return entries
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e fs.DirEntry) bool { return slices.Contains(runRecords, e.Name()) })
}

// mountedEntry is the entry of an opened archive. It is listed as a link, so Stat tells what it is.
type mountedEntry struct {
	fs.DirEntry
	name string
}

func (m mountedEntry) Name() string { return m.name }

func (m mountedEntry) Type() fs.FileMode { return fs.ModeSymlink }

// SameFile reports whether two results of Stat describe one file.
func SameFile(a, b fs.FileInfo) bool { return os.SameFile(a, b) || archive.SameFile(a, b) }

// Content returns the content of a file, to be read in any order and by several goroutines,
// until close.
func (t *Tree) Content(path string) (*io.SectionReader, error) {
	if m, name := t.Resolve(path); m != nil {
		file, err := m.Content(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return file, nil
	}
	f, err := t.System.Open(t.onDisk(path))
	if err != nil {
		return nil, err
	}
	t.Opened = append(t.Opened, f)
	return sectionOf(f)
}

func (t *Tree) Close() (err error) {
	for _, f := range t.Opened {
		err = errors.Join(err, f.Close())
	}
	t.Opened = nil
	return err
}

// WithFile calls use with the content of a file, which must implement io.ReaderAt. It suits
// files that are read from their start; tree.content suits the others.
func WithFile(files fs.FS, name string, use func(file *io.SectionReader) error) error {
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
