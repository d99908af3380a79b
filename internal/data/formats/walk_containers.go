package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"convoy/internal/data/bucket"
	"convoy/internal/data/codec"
	"convoy/internal/data/dataset"
	"convoy/internal/data/reader"
	"convoy/internal/data/rules"
	"convoy/internal/data/tree"
)

// container is a file or an imported set that may hold many images.
type container struct {
	path string
	reader.Container
}

// containerAt recognises an imported set, an archive, or a file of one of the formats.
func (w *walker) containerAt(path string) (c container, is bool) {
	switch {
	case w.IsImported(path):
		return container{path, reader.Container{Walk: w.imported}}, true
	case w.files.IsArchive(path):
		return container{path, reader.Container{Walk: w.archive, Want: "name an archive of image files"}}, true
	}
	if named := containerCalled(path); named.Walk != nil {
		return container{path, named}, true
	}
	for _, f := range formats {
		if has := f.Container.HasContent; has != nil && has(w.files, path) {
			return container{path, f.Container}, true
		}
	}
	return container{}, false
}

// containerCalled returns the container that a file's name means, or an empty one.
func containerCalled(path string) reader.Container {
	for _, f := range formats {
		if has := f.Container.HasName; has != nil && has(filepath.Base(path)) {
			return f.Container
		}
	}
	return reader.Container{}
}

// isPlainContainer is false for arrays and tables: beside image files they hold labels or features.
func (w *walker) isPlainContainer(path string) bool {
	return w.files.IsArchive(path) || containerCalled(path).HasImages != nil || w.IsImported(path)
}

// hasOnlyLabels reports whether a plain container has no images of its own.
func (w *walker) hasOnlyLabels(c container) bool {
	if c.HasImages == nil {
		return false
	}
	files := w.files
	if !w.inArchive() {
		files = w.newTree(nil)
		defer func() { _ = files.Close() }() // nothing was written
	}
	return !c.HasImages(w.ctx, tree.Location{Tree: files}, c.path)
}

// isPackedCopy reports whether a file lies beside its unpacked form.
func (w *walker) isPackedCopy(path string) bool {
	stem, isGzip := strings.CutSuffix(path, ".gz")
	return isGzip && w.files.IsFile(stem)
}

// open yields a container's images, and then frees its files and its scratch space.
func (w *walker) open(c container) {
	before := w.failed
	if w.read(c); w.failed == before || w.remains(c) {
		w.found(c.path)
	}
}

// remains reports whether a container with errors is still there, and so is damaged.
func (w *walker) remains(c container) bool {
	_, err := w.files.Stat(c.path)
	_, is := w.containerAt(c.path)
	return is && (bucket.Has(c.path) || !Vanished(c.path, err))
}

func (w *walker) read(c container) {
	if w.counting || w.ctx.Err() != nil {
		_ = w.give(WalkedImage{Name: c.path}, nil) // the loops watch the context
		return
	}
	b, outer := quietSpool(w.ctx, w.scratch), w.files
	if !w.inArchive() { // nested archives share the limits of the outer one
		w.files = w.newTree(quietSpool(w.ctx, w.scratch))
	}
	err := c.Walk(w.ctx, c.path, reader.Visit{Files: w.files, Spool: b, Sink: w})
	err = errors.Join(cmp.Or(b.Failed, err), b.Close())
	if w.files != outer {
		err, w.files = errors.Join(err, w.files.Close()), outer
	}
	if err != nil && !strings.HasPrefix(err.Error(), c.path) {
		err = fmt.Errorf("%s: %w", c.path, err)
	}
	if err != nil {
		w.Fail(c.path, err)
	}
}

// quietSpool returns a spool that reports no progress.
func quietSpool(ctx context.Context, scratch string) *tree.Spool {
	return tree.NewSpool(ctx, dataset.Options{Scratch: scratch, Begin: func(string, int) func(int) { return func(int) {} }})
}

func (w *walker) archive(ctx context.Context, path string, _ reader.Visit) error {
	if err := w.files.Mount(ctx, path, path); err != nil {
		return err
	}
	for _, note := range w.files.Notes {
		w.Note(note.String())
	}
	w.files.Notes = nil
	w.search(path)
	return nil
}

// File yields an image file from a container.
func (w *walker) File(name string, content []byte) error {
	return w.give(WalkedImage{Name: name, Content: content}, nil)
}

// Rows yields n images of one shape.
func (w *walker) Rows(path string, n int, s dataset.Shape, read func(i int, pixels []byte) error) (err error) {
	for i := 0; i < n && err == nil; i++ {
		pixels := make([]byte, s.Bytes())
		if err = read(i, pixels); err == nil {
			err = w.give(WalkedImage{Name: rules.RowName(path, i+1, ""), Pixels: s.Planes(pixels).Image()}, nil)
		}
	}
	return err
}

func (w *walker) imported(_ context.Context, dir string, _ reader.Visit) error {
	s, err := w.OpenImported(dir)
	if err != nil {
		return err
	}
	var c codec.Codec
	for _, split := range dataset.Splits {
		for e, i := s.Split(split), 0; i < e.Len() && err == nil; i++ {
			m := WalkedImage{Name: rules.RowName(filepath.Join(dir, split), i+1, "")}
			if e.Files != nil {
				m.Name = filepath.Join(dir, e.Files[i])
			}
			if err = m.readStored(&c, s.Shape, e, i); err == nil {
				err = w.give(m, nil)
			}
		}
	}
	return errors.Join(err, s.Close())
}

// readStored leaves a photo's JPEG file as it is, since a model would compress its pixels again.
func (m *WalkedImage) readStored(c *codec.Codec, s dataset.Shape, e dataset.Examples, i int) error {
	size := s.Bytes()
	if e.Sizes != nil {
		size = int(e.Sizes[i])
	}
	stored := make([]byte, size)
	if err := e.Image(i, stored); err != nil {
		return err
	}
	planes := s.Planes(stored)
	if e.Sizes != nil && codec.IsJPEG(stored) {
		m.Content = stored
		return nil
	} else if e.Sizes != nil {
		planes.Pixels = nil
		if err := c.Decode(&planes, stored); err != nil {
			return err
		}
	}
	m.Pixels = planes.Image()
	return nil
}
