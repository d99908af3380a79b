package formats

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/data/internal/arrays"
	"convoy/data/internal/codec"
	"convoy/data/internal/dataset"
	"convoy/data/internal/parquet"
	"convoy/data/internal/rules"
	"convoy/data/internal/tree"
)

// container is a file or an imported set that may hold many images.
type container struct {
	path string
	read func(path string, b *tree.Spool) error
	want string // the remedy if it holds none
}

// cifarFile matches the names of CIFAR-10's files, in its first group, and of CIFAR-100's.
var cifarFile = regexp.MustCompile(`^(?:(data_batch_[1-5]|test_batch)|train|test)(\.bin)?$`)

func (w *walker) containerAt(path string) (c container, is bool) {
	name := filepath.Base(path)
	switch ending := strings.ToLower(filepath.Ext(name)); {
	case w.IsImported(path):
		c.read = w.imported
	case w.files.IsArchive(path):
		c.read, c.want = w.archive, "name an archive of image files"
	case tree.IsParquet(name):
		c.read, c.want = w.parquet, "if it only names them, name their folder"
	case ending == ".npz" || ending == ".npy":
		c.read, c.want = w.arrays, "want an array of images × height × width"
	case cifarFile.MatchString(name):
		c.read = w.cifar
	case w.hasIDXImages(path):
		c.read = w.idx
	case arrays.IsTable(name):
		if square, numbers := arrays.HoldsImages(tree.Place{Tree: w.files}, path); square && numbers {
			c.read = w.table
		}
	}
	c.path = path
	return c, c.read != nil
}

// isPlainContainer is false for arrays and tables: beside image files they hold labels or features.
func (w *walker) isPlainContainer(path string) bool {
	return w.files.IsArchive(path) || tree.IsParquet(filepath.Base(path)) || w.IsImported(path)
}

// isPackedCopy reports whether a file lies beside its unpacked form.
func (w *walker) isPackedCopy(path string) bool {
	stem, isGzip := strings.CutSuffix(path, ".gz")
	return isGzip && w.files.IsFile(stem)
}

// open yields a container's images, and then frees its files and its scratch space.
func (w *walker) open(c container) {
	if w.Closed || w.ctx.Err() != nil {
		_ = w.give(WalkedImage{Name: c.path}, nil) // the loops watch the context
		return
	}
	quiet := dataset.Options{Begin: func(string, int) func(int) { return func(int) {} }}
	b, outer := tree.NewSpool(w.ctx, quiet), w.files
	if !w.inArchive() { // nested archives share the limits of the outer one
		w.files = tree.New(tree.NewSpool(w.ctx, quiet))
	}
	err := c.read(c.path, b)
	err = errors.Join(cmp.Or(b.Failed, err), b.Close())
	if w.files != outer {
		err, w.files = errors.Join(err, w.files.Close()), outer
	}
	if err != nil && !strings.HasPrefix(err.Error(), c.path) {
		err = fmt.Errorf("%s: %w", c.path, err)
	}
	if err != nil {
		w.fail(c.path, err)
	}
}

func (w *walker) archive(path string, _ *tree.Spool) error {
	if err := w.files.Mount(w.ctx, path, path); err != nil {
		return err
	}
	for _, note := range w.files.Notes {
		w.Note(note)
	}
	w.files.Notes = nil
	w.search(path)
	return nil
}

func (w *walker) parquetHasImages(path string) bool {
	files := w.files
	if !w.inArchive() {
		files = tree.New(nil)
		defer func() { _ = files.Close() }() // nothing was written
	}
	return parquetWithImages(w.ctx, tree.Place{Tree: files}, path)
}

func (w *walker) parquet(path string, _ *tree.Spool) error {
	content, err := w.files.Content(path)
	if err != nil {
		return err
	}
	_, columns, err := parquet.Read(w.ctx, content)
	for i := 0; i < len(columns) && err == nil; i++ {
		c, within := columns[i], path
		if len(columns) > 1 {
			within += string(filepath.Separator) + c.Heading
		}
		err = parquet.Images(w.ctx, content, c.Number, func(row int, image []byte) error {
			m := WalkedImage{Name: rules.RowName(within, row+1, c.Cell(row)), Content: slices.Clone(image)}
			if len(image) == 0 {
				return w.give(m, fmt.Errorf("%s: this row has no image", m.Name))
			}
			return w.give(m, nil)
		})
	}
	return err
}

// rows yields n images of one shape.
func (w *walker) rows(path string, n int, s dataset.Shape, read func(i int, pixels []byte) error) (err error) {
	for i := 0; i < n && err == nil; i++ {
		pixels := make([]byte, s.Bytes())
		if err = read(i, pixels); err == nil {
			err = w.give(WalkedImage{Name: rules.RowName(path, i+1, ""), Pixels: s.Planes(pixels).Image()}, nil)
		}
	}
	return err
}

// tabled yields the images of a table or an array, which need no labels.
func (w *walker) tabled(path string, t arrays.Tabled) error {
	all := arrays.Tables{Train: t}
	if err := all.CheckShape(); err != nil {
		return err
	}
	return w.rows(path, t.Count, all.Train.Shape, all.Train.Planar().Image)
}

func (w *walker) table(path string, b *tree.Spool) error {
	t, err := arrays.ReadTable(w.ctx, w.files, path, b)
	if err != nil {
		return err
	}
	return w.tabled(path, t)
}

func (w *walker) arrays(path string, b *tree.Spool) error {
	list, err := arrays.ReadArrays(w.files, path, b)
	for _, a := range list {
		name := path
		if len(list) > 1 {
			name += string(filepath.Separator) + a.Name
		}
		if err := w.array(name, a, b); err != nil {
			w.fail(name, fmt.Errorf("%s: %w", name, err))
		}
	}
	return err
}

// array skips labels, and rows of other values than an image's.
func (w *walker) array(name string, a arrays.NamedArray, b *tree.Spool) error {
	s := a.Shape
	if _, labels := arrays.ArrayRole(a.Name); len(s) < 2 || labels && len(a.Long()) < 3 || slices.Contains(s, 0) {
		return nil
	}
	switch _, square := arrays.SquareOf(s[1]); {
	case len(s) == 2 && s[0] == s[1], len(s) == 3 && s[2] == 3 && s[1] > 3:
		return fmt.Errorf("an array of %v may be one image: save it as images × height × width, such as x[None]", s)
	case len(s) == 2 && (!square || s[1] < arrays.MinColumns):
		w.Note(fmt.Sprintf("%s is not used: its rows of %d values are not square images", name, s[1]))
		return nil
	case a.Width() == 0:
		return a.Check()
	}
	t, err := arrays.ArrayImages(&a, b)
	if err != nil {
		return err
	}
	return w.tabled(name, t)
}

func (w *walker) hasIDXImages(path string) bool {
	var magic uint32
	err := tree.WithFile(w.files, path, func(file *io.SectionReader) error {
		r, err := tree.Unpacked(file)
		if err != nil {
			return err
		}
		return binary.Read(r, binary.BigEndian, &magic)
	})
	return err == nil && magic == arrays.IdxImages
}

func (w *walker) idx(path string, b *tree.Spool) error {
	dims, pixels, err := arrays.OpenIDX(w.files, path, arrays.IdxImages, b)
	if err != nil {
		return err
	}
	f, _, _ := arrays.IdxFileOf(path)
	images, shape := arrays.UprightIDX(f.Set, dims, pixels)
	return w.rows(path, dims[0], shape, images.Image)
}

func (w *walker) cifar(path string, b *tree.Spool) error {
	file, err := w.files.Content(path)
	if err != nil {
		return err
	}
	name, form := cifarFile.FindStringSubmatch(filepath.Base(path)), arrays.Cifar100Form
	if name[1] != "" {
		form = arrays.Cifar10Form
	}
	var e dataset.Examples
	if name[2] != "" {
		e, err = form.Parse(file)
	} else {
		e, err = form.Unpickled(file, b)
	}
	if err != nil {
		return err
	}
	return w.rows(path, e.Len(), dataset.Shape{3, arrays.CifarSide, arrays.CifarSide}, e.Image)
}

func (w *walker) imported(dir string, _ *tree.Spool) error {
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
