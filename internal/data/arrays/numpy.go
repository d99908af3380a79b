package arrays

import (
	"archive/zip"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/reader"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
)

// numpy has two file formats (numpy.lib.format). An .npy file holds one array.
// An .npz file is a zip archive of .npy files. A set is an .npz file, such as
// Keras's mnist.npz, or a folder of .npy files: images and labels, for
// training and for testing.

// namedArray is an array and the role that its name or shape gives it.
type namedArray struct {
	array
	name   string // as the user knows it
	split  string // Train, Test or Val
	labels bool
}

// Numpy is the format of numpy's arrays.
const Numpy = "numpy"

// NumpyFormat reads them.
var NumpyFormat = reader.Format{
	Name: Numpy, Files: "an .npz file", Labels: "the label arrays", Detect: isNumpy, Read: readNumpy, Loose: true, Targets: true,
	Container: reader.Container{HasName: isArrayFile, Walk: walkArrays, Want: "want an array of images × height × width"},
}

func isArrayFile(name string) bool {
	ending := strings.ToLower(filepath.Ext(name))
	return ending == ".npz" || ending == ".npy"
}

// isNumpy reports whether the folder holds one .npz file, or .npy files with
// labels and with images.
func isNumpy(at tree.Location) bool {
	packed, labels, images := 0, false, false
	for _, name := range at.Files {
		switch strings.ToLower(filepath.Ext(name)) {
		case ".npz":
			packed++
		case ".npy":
			_, l := arrayRole(name)
			labels, images = labels || l, images || !l
		}
	}
	return packed == 1 || labels && images || at.Named != "" && labels != images
}

// readNumpy reads a set of arrays.
func readNumpy(_ context.Context, at tree.Location, o tree.Request) (dataset.Set, error) {
	if at.Named != "" && strings.EqualFold(filepath.Ext(at.Named), ".npy") { // the other arrays lie next to it
		var err error
		if at, err = at.Inner("."); err != nil {
			return dataset.Set{}, err
		}
	}
	var list []namedArray
	where := at.Path
	for _, name := range at.Files {
		if strings.EqualFold(filepath.Ext(name), ".npz") {
			where = at.Join(name)
		}
		found, err := readArrays(at.Tree, at.Join(name), o.Spool)
		if err != nil {
			return dataset.Set{}, fmt.Errorf("%s: %w", at.Join(name), err)
		}
		list = append(list, found...)
	}
	var other error
	list = slices.DeleteFunc(list, func(a namedArray) bool {
		if a.width() == 0 && other == nil {
			other = fmt.Errorf("%s: %s: %w", where, a.name, a.check())
		}
		return a.width() == 0
	})
	slices.SortStableFunc(list, func(a, b namedArray) int { return strings.Compare(a.name, b.name) })
	s, err := arraySet(list, o)
	if err != nil {
		return dataset.Set{}, cmp.Or(other, fmt.Errorf("%s: %w", where, err))
	}
	return s, nil
}

// readArrays reads an .npz or .npy file. Other files have no arrays.
func readArrays(t *tree.Tree, path string, b *tree.Spool) ([]namedArray, error) {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".npz":
		return readNPZ(t, path, b)
	case ".npy":
		file, err := t.Content(path)
		if err != nil {
			return nil, err
		}
		a, err := readNPY(file, b)
		if err != nil {
			return nil, err
		}
		return []namedArray{nameArray(filepath.Base(path), a)}, nil
	}
	return nil, nil
}

// readNPZ reads the arrays of an archive.
func readNPZ(t *tree.Tree, path string, b *tree.Spool) (list []namedArray, err error) {
	file, err := t.Content(path)
	if err != nil {
		return nil, err
	}
	archive, err := zip.NewReader(file, file.Size())
	if err != nil {
		return nil, fmt.Errorf("%w: the file is damaged, fetch it again", err)
	}
	for _, f := range archive.File {
		r, err := f.Open()
		if err != nil {
			return nil, err
		}
		a, err := readNPY(r, b)
		if err = errors.Join(err, r.Close()); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		list = append(list, nameArray(f.Name, a))
	}
	return list, nil
}

// The header of an .npy file is a Python dictionary with three keys, written as
// text.
var (
	npyKind    = regexp.MustCompile(`'descr': *'([^']*)'`)
	npyFortran = regexp.MustCompile(`'fortran_order': *True`)
	npyShape   = regexp.MustCompile(`'shape': *\(([0-9, L]*)\)`)
)

// readNPY reads an array. It leaves out the content if it does not consist of
// numbers. The content stays in r if that is a file, and otherwise goes to b.
func readNPY(r io.Reader, b *tree.Spool) (array, error) {
	head := make([]byte, 10)
	if _, err := io.ReadFull(r, head); err != nil || string(head[:6]) != "\x93NUMPY" {
		return array{}, errors.New("is not an .npy file: fetch it again")
	}
	length := int(binary.LittleEndian.Uint16(head[8:]))
	if head[6] > 1 { // the length has four bytes in versions 2 and 3
		more := make([]byte, 2)
		if _, err := io.ReadFull(r, more); err != nil || more[0]|more[1] != 0 {
			return array{}, errors.New("its header is damaged: fetch it again")
		}
		head = append(head, more...)
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(r, text); err != nil {
		return array{}, errors.New("its header is damaged: fetch it again")
	}
	kind, shape := npyKind.FindSubmatch(text), npyShape.FindSubmatch(text)
	if kind == nil || shape == nil {
		return array{}, errors.New("holds no plain array of numbers: save images and labels as arrays of their own")
	}
	a := array{kind: string(kind[1]), fortran: npyFortran.Match(text)}
	for side := range strings.SplitSeq(strings.ReplaceAll(string(shape[1]), "L", ""), ",") {
		if side = strings.TrimSpace(side); side != "" {
			n, err := strconv.Atoi(side)
			if err != nil {
				return array{}, fmt.Errorf("its shape is damaged: %w", err)
			}
			a.shape = append(a.shape, n)
		}
	}
	if a.width() == 0 { // such as the classes' names, which are not needed
		return a, nil
	}
	n, err := a.count()
	if err != nil {
		return array{}, err
	}
	if file, is := r.(*io.SectionReader); is {
		a.data = tree.Rest(file, int64(len(head)+len(text)))
	} else if a.data, err = b.Keep(io.LimitReader(r, int64(n*a.width())+1)); err != nil {
		return array{}, fmt.Errorf("%w: the file is damaged, fetch it again", err)
	}
	return a, a.check()
}

// arrayRole finds an array's split and role in its name, such as x_train,
// test_labels or ytrain.
func arrayRole(name string) (split string, labels bool) {
	name = strings.TrimSuffix(name, filepath.Ext(name))
	split, _ = dataset.SplitOf(name)
	for _, word := range dataset.WordsOf(name) {
		rest, isY := strings.CutPrefix(word, "y")
		labels = labels || isY && (rest == "" || dataset.SplitOfWord(rest) != "") || slices.Contains([]string{"label", "labels", "target", "targets", "class", "classes"}, word)
		rest = strings.TrimLeft(word, "xy")
		split = cmp.Or(split, dataset.SplitOfWord(rest))
	}
	return split, labels
}

// nameArray determines the role of an array by its name or else by its shape:
// only labels have one number for each image.
func nameArray(name string, a array) namedArray {
	split, labels := arrayRole(name)
	long := a.long()
	return namedArray{array: a, name: strings.TrimSuffix(name, ".npy"), split: split, labels: labels && len(long) < 3 || len(long) < 2}
}

type arrayPair struct{ images, labels *namedArray }

// arraySet combines arrays to a set. Arrays without a split in their names are
// training examples first and then test examples, in the order in which savez
// numbers them.
func arraySet(list []namedArray, o tree.Request) (dataset.Set, error) {
	splits := map[string]*arrayPair{dataset.Train: {}, dataset.Test: {}, dataset.Val: {}}
	for i := range list {
		a := &list[i]
		for _, split := range []string{dataset.Train, dataset.Test, dataset.Val} {
			p := splits[split]
			place := &p.images
			if a.labels {
				place = &p.labels
			}
			if a.split == split && *place != nil {
				return dataset.Set{}, fmt.Errorf("%s and %s may both be meant: keep one of them there", (*place).name, a.name)
			}
			if (a.split == split || a.split == "") && *place == nil {
				*place = a
				break
			}
		}
	}
	for _, split := range []string{dataset.Train, dataset.Test, dataset.Val} {
		p := splits[split]
		if (p.images == nil) != (p.labels == nil) || split == dataset.Train && p.images == nil {
			names := lists.Map(list, func(a namedArray) string { return fmt.Sprintf("%s %v", a.name, a.shape) })
			return dataset.Set{}, fmt.Errorf("holds %s: want images and labels of each split, named x_train, y_train, x_test and y_test", dataset.FirstOf(names))
		}
	}
	test, val := splits[dataset.Test], splits[dataset.Val]
	if test.images == nil {
		test, val = val, test
	}
	var t tables
	if val.images != nil && o.NoVal {
		t.leaveOut(val.images.name+" and "+val.labels.name, val.images.rows(), dataset.UnusedSplit, dataset.WithoutVal)
		val = &arrayPair{}
	}
	pairs := []*arrayPair{splits[dataset.Train], test, val}
	if o.Table.TargetColumn != "" {
		return t.regressionSet(pairs, o)
	} else if err := t.read(pairs, o.Spool, array.numbers); err != nil {
		return dataset.Set{}, err
	}
	return t.set()
}

// A labelReader returns tabled.numbers.
type labelReader func(array, *tree.Spool) ([]int, error)

// read takes the arrays for training, test and validation.
func (t *tables) read(pairs []*arrayPair, b *tree.Spool, labels labelReader) (err error) {
	for i, into := range []*tabled{&t.train, &t.test, &t.val} {
		if p := pairs[i]; p.images != nil && err == nil {
			*into, err = arraySplit(p.images, p.labels, b, labels)
		}
	}
	return err
}

// arraySplit combines images and labels to a split.
func arraySplit(images, labels *namedArray, b *tree.Spool, read labelReader) (t tabled, err error) {
	numbers, err := read(labels.array, b)
	if err != nil {
		return t, fmt.Errorf("%s: %w", labels.name, err)
	}
	if n := len(numbers); n == 0 || images.shape[0] != n {
		return t, fmt.Errorf("%s is %v and %s has %d: want as many images as labels", images.name, images.shape, labels.name, n)
	}
	t, err = arrayImages(images, b)
	t.numbers = numbers
	return t, err
}

// arrayImages reads an array of one or more images.
func arrayImages(images *namedArray, b *tree.Spool) (t tabled, err error) {
	if t.pixels.from, err = images.bytes(b); err != nil {
		return t, fmt.Errorf("%s: %w", images.name, err)
	}
	t.count = images.shape[0]
	t.pixels.width = images.len() / t.count
	isColour := func(side int) bool { return side == 1 || side == 3 }
	switch shape := images.shape; {
	case len(shape) == 2:
		t.size = shape[1]
	case len(shape) == 3:
		t.shape = dataset.Shape{Channels: 1, Height: shape[1], Width: shape[2]}
	case len(shape) == 4 && isColour(shape[3]):
		t.shape, t.interleaved = dataset.Shape{Channels: shape[3], Height: shape[1], Width: shape[2]}, true
	case len(shape) == 4 && isColour(shape[1]):
		t.shape = dataset.Shape{Channels: shape[1], Height: shape[2], Width: shape[3]}
	default:
		return t, fmt.Errorf("%s is %v: want images × height × width, with 1 or 3 channels before or behind", images.name, shape)
	}
	return t, nil
}

func walkArrays(_ context.Context, path string, v reader.Visit) error {
	list, err := readArrays(v.Files, path, v.Spool)
	for _, a := range list {
		name := path
		if len(list) > 1 {
			name += string(filepath.Separator) + a.name
		}
		if err := a.walk(name, v); err != nil {
			v.Fail(name, fmt.Errorf("%s: %w", name, err))
		}
	}
	return err
}

// walk skips labels, and rows of other values than an image's.
func (a namedArray) walk(name string, v reader.Visit) error {
	s := a.shape
	if _, labels := arrayRole(a.name); len(s) < 2 || labels && len(a.long()) < 3 || slices.Contains(s, 0) {
		return nil
	}
	switch _, square := squareOf(s[1]); {
	case len(s) == 2 && s[0] == s[1], len(s) == 3 && s[2] == 3 && s[1] > 3:
		return fmt.Errorf("an array of %v may be one image: save it as images × height × width, such as x[None]", s)
	case len(s) == 2 && (!square || s[1] < minColumns):
		v.Note(fmt.Sprintf("%s is not used: its rows of %d values are not square images", name, s[1]))
		return nil
	case a.width() == 0:
		return a.check()
	}
	t, err := arrayImages(&a, v.Spool)
	if err != nil {
		return err
	}
	return t.walk(name, v)
}
