// Package imagetree finds the images in folders, recursively. It recognises the same files as
// training does. It holds only the names in the folders that it is in: some tens of MB for a million.
package imagetree

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"convoy/data/imagefile"
	"convoy/internal/system/junkfiles"
	"convoy/internal/text/printable"
)

// Files yields the paths in their order, and in place of a folder the images below it: depth first,
// in bytewise order of the names in each folder. It follows symbolic links, except those to an
// ancestor folder. A folder that cannot be read comes with an error, and so does a path without any
// image. It calls note for skipped entries that the user may expect. The sequence ends when ctx
// does.
func Files(ctx context.Context, paths []string, note func(string)) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, path := range paths {
			found := false
			w := walk{ctx, note, func(file string, err error) bool {
				found = true
				return ctx.Err() == nil && yield(file, err)
			}}
			if !w.root(path) || !found && !w.yield(path, errors.New(printable.Sprintf("folder %s has no images: name an image file", path))) {
				return
			}
		}
	}
}

// The methods of a walk return false to end it.
type walk struct {
	ctx   context.Context
	note  func(string)
	yield func(string, error) bool
}

func (w walk) root(path string) bool {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return w.folder(path, info, nil)
	}
	return w.yield(path, nil) // reading it says what is wrong
}

func (w walk) folder(path string, info fs.FileInfo, around []fs.FileInfo) bool {
	if slices.ContainsFunc(around, func(outer fs.FileInfo) bool { return os.SameFile(outer, info) }) {
		w.note(path + " leads back to a folder around it and is not followed")
		return true
	}
	names, err := w.list(path)
	around = append(around, info)
	for _, name := range names {
		if !w.entry(filepath.Join(path, name), around) {
			return false
		}
	}
	if cause, ok := errors.AsType[*fs.PathError](err); ok && cause.Path == path {
		err = cause.Err
	}
	return err == nil || w.yield(path, fmt.Errorf("folder %s: %w", printable.Text(path), err))
}

// list returns a folder's names in bytewise order. Unlike os.ReadDir it can be cancelled, and keeps
// only the names.
func (w walk) list(path string) (names []string, _ error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }() // only read
	for w.ctx.Err() == nil {
		entries, err := dir.ReadDir(512)
		if errors.Is(err, io.EOF) {
			slices.Sort(names)
			return names, nil
		} else if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if !junkfiles.Is(e.Name(), !e.Type().IsRegular()) {
				names = append(names, e.Name())
			}
		}
	}
	return nil, w.ctx.Err()
}

func (w walk) entry(path string, around []fs.FileInfo) bool {
	named := imagefile.HasEnding(path)
	switch info, err := os.Stat(path); {
	case err != nil && named:
		return w.yield(path, nil)
	case errors.Is(err, fs.ErrNotExist):
		w.note("the link " + path + " leads nowhere and is not used")
	case err != nil:
		w.note(fmt.Sprintf("%s is not used: %v", path, errors.Unwrap(err)))
	case info.IsDir():
		return w.folder(path, info, around)
	case !info.Mode().IsRegular():
		w.note(path + " is a pipe, a socket or a device, not a file, and is not used")
	case named || imagefile.HasSignature(os.Open, path):
		return w.yield(path, nil)
	}
	return w.ctx.Err() == nil
}
