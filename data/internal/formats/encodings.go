package formats

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/codepage"
	"convoy/internal/jobs/reading"
	"convoy/internal/system/objects"
)

// A tree shows names and tables in UTF-8 if --encoding says what they are in. So the readers see the
// same set as after a conversion.

// readDecoded reads a set, and asks for its encoding if that matters. A run's job file keeps its guess.
func readDecoded(ctx context.Context, name, dir string, o Options) (Set, error) {
	files := newTree(newBulk(ctx, o))
	files.connect(ctx, cmp.Or(o.Scratch, os.TempDir()))
	if err := files.decoder.Use(o.Layout.Encoding); err != nil {
		return Set{}, errors.Join(err, files.close())
	}
	s, err := readAsGiven(ctx, files, name, dir, o)
	switch {
	case errors.As(err, new(*objects.Error)), ctx.Err() != nil || o.Recorded && (err == nil || errors.As(err, new(*reading.Doubt))):
		return s, err
	case err == nil:
		notes, err := files.decoder.Check(s.ClassNames)
		if err != nil {
			return Set{}, errors.Join(err, s.Close())
		}
		s.Notes = append(s.Notes, notes...)
		return s, nil
	}
	if err = files.decoder.Explain(err); err == codepage.ErrWestern {
		o.Layout.Encoding = codepage.Western
		s, err = readDecoded(ctx, name, dir, o)
		s.Notes = append(s.Notes, "names that are not in UTF-8 are read as windows-1252: --encoding names another encoding")
	}
	return s, err
}

// renamed is an entry of a folder on the disk with its decoded name.
type renamed struct {
	fs.DirEntry
	name string
}

func (r renamed) Name() string { return r.name }

// readDisk lists a folder on the disk. A name stays as it is if another entry has its decoded form.
func (t *tree) readDisk(path string) ([]fs.DirEntry, error) {
	dir := t.onDisk(path)
	entries, err := t.system.ReadDir(dir)
	for i, e := range entries {
		name := t.decoder.Name(e.Name(), false)
		if name == e.Name() {
			continue
		}
		if _, err := t.system.Lstat(filepath.Join(dir, name)); err != nil {
			t.hasRenamed.Store(true)
			t.diskPaths.Store(filepath.Join(path, name), filepath.Join(dir, e.Name()))
			entries[i] = renamed{e, name}
		}
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

// onDisk returns the path by which the operating system knows a file that readDisk has listed.
func (t *tree) onDisk(path string) string {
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

// withText calls use with the text of a file, unpacked and decoded.
func (t *tree) withText(ctx context.Context, path string, use func(io.Reader) error) error {
	with := func(use func(io.Reader) error) error {
		f, err := t.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // nothing was written
		r, err := unpacked(f)
		if err != nil {
			return err
		}
		return use(r)
	}
	if !t.isFile(path) { // a pipe can be read only once
		return with(use)
	}
	return with(func(r io.Reader) error {
		decoded, err := t.decoder.Table(ctx, r)
		if err != nil {
			return err
		}
		return with(func(r io.Reader) error { return use(decoded(r)) })
	})
}
