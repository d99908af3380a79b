package formats

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"convoy/internal/data/bucket"
	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/dicomfile"
	"convoy/internal/data/external"
	"convoy/internal/data/tree"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/text/printable"
	"convoy/job"
)

// ReadUnlabelled stores the images at a path or an s3:// address in the form of a set of this shape.
// They are the result's training examples, in the order of the walk, and have the label 0. Files that
// cannot be read are in its Skipped. Of o it uses Background, Side, Scratch, PhotoCache, Subjects and Begin.
// Close the set after use.
func (w Walk) ReadUnlabelled(ctx context.Context, path string, shape dataset.Shape, o dataset.Options) (dataset.Set, error) {
	root, err := bucket.Path(path)
	if err != nil {
		return dataset.Set{}, dataset.Escape(err)
	}
	u := &unlabelled{root: root, shape: shape, options: o, files: tree.New(nil), spool: quietSpool(ctx, o.Scratch)}
	u.files.Connect(ctx, cmp.Or(o.Scratch, os.TempDir()))
	w.System, w.scratch, w.onePath = u.files.System, o.Scratch, true
	w.Further = o.Values.Intensity != job.Intensity{}
	w.Note = func(note string) { u.notes.Add(notice.Notef("unused_unlabelled_files", "%s", shown(note))) }
	err = u.read(ctx, w)
	err = cmp.Or(ctx.Err(), u.files.System.Err(), err)
	var set dataset.Set
	if err == nil {
		set, err = u.set()
	}
	if err = errors.Join(err, u.files.Close()); err != nil {
		return dataset.Set{}, errors.Join(bucket.ShownError(dataset.Escape(err)), u.spool.Close())
	}
	return set, nil
}

func shown(text string) string { return printable.Text(bucket.Shown(text)) }

// unlabelled is a call of ReadUnlabelled.
type unlabelled struct {
	root    string
	shape   dataset.Shape
	options dataset.Options
	files   *tree.Tree
	spool   *tree.Spool // has all converted images, since those in a container can be read only in order

	images    []converted
	waiting   []WalkedImage // the last of images
	converter decode.Converter
	advance   func(files int) // nil until the first images are converted
	squashed  atomic.Int64
	notes     notice.List
}

// converted is an image in the spool, or the reason why it is not there.
type converted struct {
	name   string
	stored *io.SectionReader
	by     external.Program
	about  dicomfile.Subject
	err    error
}

// read converts all images. Files on the disk wait until the end of the walk, which gives the progress a total.
func (u *unlabelled) read(ctx context.Context, w Walk) error {
	listed, held := u.options.Begin(dataset.StageList, 0), int64(0)
	for m, err := range w.Images(ctx, []string{u.root}) {
		u.images, u.waiting = append(u.images, converted{name: m.Name, err: err}), append(u.waiting, m)
		if n := len(u.images); n%1024 == 0 {
			if err := dataset.AffordExamples(n, dataset.FileBytes); err != nil {
				return err
			}
		}
		if u.advance == nil {
			listed(1)
		}
		held += int64(len(m.Content))
		if m.Pixels != nil {
			held += 4 * int64(m.Pixels.Bounds().Dx()) * int64(m.Pixels.Bounds().Dy())
		}
		if held > dataset.SmallBytes() {
			if err := u.convertWaiting(ctx, 0); err != nil {
				return err
			}
			held = 0
		}
	}
	return u.convertWaiting(ctx, len(u.images))
}

// convertWaiting uses all cores. total is the number of all images, or 0 if that is unknown.
func (u *unlabelled) convertWaiting(ctx context.Context, total int) error {
	if u.advance == nil {
		u.advance, u.converter = u.options.Begin(dataset.StageUnlabelled, total), decode.NewConverter(ctx, u.shape, u.options, len(u.images))
	}
	waiting, images := u.waiting, u.images[len(u.images)-len(u.waiting):]
	u.waiting = nil
	reach := func(int) {}
	if bucket.Has(u.root) {
		reach = u.files.System.Prefetch(len(waiting), func(i int) string { return waiting[i].Path }, decode.MaxImageFile)
	}
	return threads.For(ctx, len(waiting), len(waiting), func(i int) error {
		defer u.advance(1)
		reach(i)
		if images[i].err != nil {
			return nil
		}
		stored, by, err := u.convert(waiting[i], &images[i].about)
		images[i].by = by
		if external.Stops(err) {
			return fmt.Errorf("%s: %w", waiting[i].Name, err)
		} else if err != nil {
			images[i].err = err
			return nil
		}
		if err = u.spool.Room(int64(len(stored))); err == nil {
			images[i].stored, err = u.spool.Keep(bytes.NewReader(stored))
		}
		return err
	})
}

func (u *unlabelled) convert(m WalkedImage, about *dicomfile.Subject) (stored []byte, by external.Program, err error) {
	var squashed bool
	file := func(file *io.SectionReader) (err error) {
		stored, squashed, by, err = u.converter.File(file)
		if u.options.Subjects && err == nil {
			*about, _ = dicomfile.DescribeContent(file, file.Size())
		}
		return err
	}
	switch {
	case m.Pixels != nil:
		stored, squashed, err = u.converter.Image(m.Pixels)
	case m.Path != "":
		err = tree.WithFile(u.files, m.Path, file)
	default:
		err = file(io.NewSectionReader(bytes.NewReader(m.Content), 0, int64(len(m.Content))))
	}
	if squashed {
		u.squashed.Add(1)
	}
	return stored, by, err
}

// set returns the images that were read.
func (u *unlabelled) set() (dataset.Set, error) {
	s := dataset.Set{Shape: u.shape, Side: u.options.Side, Notes: u.notes, Root: bucket.Shown(u.root), Close: u.spool.Close}
	var unreadable []string
	var stored []*io.SectionReader
	var converters external.Tally
	for _, m := range u.images {
		name := cmp.Or(strings.TrimPrefix(strings.TrimPrefix(m.name, u.root), string(filepath.Separator)), filepath.Base(m.name))
		converters.Add(name, m.by, m.err)
		if m.err != nil {
			s.Skipped = append(s.Skipped, shown(fmt.Sprintf("%s (%v)", name, m.err)))
			unreadable = append(unreadable, filepath.ToSlash(name))
			continue
		}
		stored, s.Train.Files = append(stored, m.stored), append(s.Train.Files, filepath.ToSlash(name))
		if u.options.Subjects {
			s.Subjects = append(s.Subjects, dataset.Subject(m.about))
		}
		if s.Side > 0 {
			s.Train.Sizes = append(s.Train.Sizes, int32(m.stored.Size()))
		}
	}
	s.LeftOut = dataset.LeftOutFiles(dataset.UnreadableUnlabelled, unreadable)
	if err := converters.Missing(); err != nil { // leaving them out would give each machine another set
		return s, fmt.Errorf("%s: %w", u.root, err)
	}
	if note := converters.Note(); note.Text != "" {
		note.Text = "of the unlabelled images, " + note.Text
		s.Notes.Add(note)
	}
	const remedy = "name a folder or an archive with image files"
	switch {
	case len(stored) > 0:
	case len(u.images) == 1 && errors.Is(u.images[0].err, errEmpty):
		return s, fmt.Errorf("%s has no images: %s", u.root, remedy)
	case len(u.images) == 1 && errors.Is(u.images[0].err, errForeign):
		return s, u.images[0].err
	default:
		return s, fmt.Errorf("no image in %s can be read: %s: %s", u.root, dataset.FirstOf(s.Skipped), remedy)
	}
	if n := u.squashed.Load(); n > 0 {
		s.Notes.Add(notice.Notef("squashed_unlabelled", "%d of %d unlabelled images are squashed to %d×%d, the size of the labelled ones", n, len(stored), s.Height, s.Width))
	}
	s.Train.Labels = make([]int32, len(stored))
	s.Train.Image = func(i int, pixels []byte) error {
		_, err := stored[i].ReadAt(pixels, 0)
		return err
	}
	return s, nil
}
