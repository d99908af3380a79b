package tree

import (
	"context"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// renamed is an entry of a folder on the disk with its decoded name.
type renamed struct {
	fs.DirEntry
	name string
}

func (r renamed) Name() string { return r.name }

// readDisk lists a folder on the disk. A name stays as it is if another entry has its decoded form.
func (t *Tree) readDisk(path string) ([]fs.DirEntry, error) {
	dir := t.onDisk(path)
	entries, err := t.System.ReadDir(dir)
	for i, e := range entries {
		name := t.Decoder.Name(e.Name(), false)
		if name == e.Name() {
			continue
		}
		if _, err := t.System.Lstat(filepath.Join(dir, name)); err != nil {
			t.hasRenamed.Store(true)
			t.diskPaths.Store(filepath.Join(path, name), filepath.Join(dir, e.Name()))
			entries[i] = renamed{e, name}
		}
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

// onDisk returns the path by which the operating system knows a file that readDisk has listed.
func (t *Tree) onDisk(path string) string {
	if !t.hasRenamed.Load() {
		return path
	}
	clean := filepath.Clean(path)
	for dir := clean; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if raw, found := t.diskPaths.Load(dir); found {
			return raw.(string) + clean[len(dir):]
		}
	}
	return path
}

// WithText calls use with the text of a file, unpacked and decoded.
func (t *Tree) WithText(ctx context.Context, path string, use func(io.Reader) error) error {
	with := func(use func(io.Reader) error) error {
		f, err := t.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // nothing was written
		r, err := Unpacked(f)
		if err != nil {
			return err
		}
		return use(r)
	}
	if !t.IsFile(path) { // a pipe can be read only once
		return with(use)
	}
	return with(func(r io.Reader) error {
		decoded, err := t.Decoder.Table(ctx, r)
		if err != nil {
			return err
		}
		return with(func(r io.Reader) error { return use(decoded(r)) })
	})
}
