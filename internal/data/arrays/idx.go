package arrays

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/reader"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/system/bounded"
)

// The IDX format is described on the MNIST page (LeCun, Cortes and Burges,
// 1998): two zero bytes, the element type (8 for uint8), the number of
// dimensions, each dimension as a big-endian uint32, then the elements.
const (
	idxLabels = 0x00000801 // uint8, one dimension
	idxImages = 0x00000803 // uint8, three dimensions: image, row, column
)

// These are the limits for what an IDX header may announce.
const (
	maxIDXExamples = 1 << 24
	maxIDXSide     = 1 << 11 // pixels
)

// maxFileBytes limits what the header of an IDX file or an array may announce.
const maxFileBytes = 1 << 40

// readIDX reads an IDX file with the given magic number. A packed file's
// elements go to b.
func readIDX(file *io.SectionReader, magic uint32, b *tree.Spool) (dims []int, elements *io.SectionReader, err error) {
	r, err := tree.Unpacked(file)
	if err != nil {
		return nil, nil, idxReadError(err)
	}
	header := make([]byte, 4+4*int(magic&0xff))
	if n, err := io.ReadFull(r, header); err == io.EOF || err == io.ErrUnexpectedEOF {
		return nil, nil, fmt.Errorf("truncated: the header has %d of %d bytes, fetch the file again", n, len(header))
	} else if err != nil {
		return nil, nil, idxReadError(err)
	}
	if got := binary.BigEndian.Uint32(header); got != magic {
		hint := "is it the right file?"
		switch {
		case got == idxImages:
			hint = "this is a file of images, labels belong here"
		case got == idxLabels:
			hint = "this is a file of labels, images belong here"
		}
		return nil, nil, fmt.Errorf("begins with %#08x instead of IDX's %#08x: %s", got, magic, hint)
	}
	dims, want, err := idxDims(header[4:])
	if err != nil {
		return nil, nil, err
	}
	elements = tree.Rest(file, int64(len(header)))
	if tree.IsPacked(file) {
		if elements, err = b.Keep(io.LimitReader(r, int64(want)+1)); err != nil {
			return nil, nil, idxReadError(err)
		}
	}
	switch {
	case elements.Size() < int64(want):
		return nil, nil, fmt.Errorf("truncated: %d of %d bytes follow the header, fetch the file again", elements.Size(), want)
	case elements.Size() > int64(want):
		return nil, nil, fmt.Errorf("bytes follow the %d that its header announces: the file is damaged, fetch it again", want)
	}
	return dims, elements, nil
}

// idxReadError explains an error from the file or from gzip.
func idxReadError(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return errors.New("truncated: the gzip stream ends early, fetch the file again")
	}
	return fmt.Errorf("%w: fetch the file again", err)
}

// idxDims reads a header's dimensions and returns them with their product.
func idxDims(header []byte) (dims []int, product int, err error) {
	product = 1
	for at := 0; at < len(header); at += 4 {
		d, limit := binary.BigEndian.Uint32(header[at:]), uint32(maxIDXSide)
		if at == 0 {
			limit = maxIDXExamples
		}
		switch {
		case d == 0 && at == 0:
			return nil, 0, errors.New("holds no examples: fetch the file again")
		case d == 0 || d > limit:
			return nil, 0, fmt.Errorf("dimension %d of its header is %d, want 1 to %d: the file is damaged, fetch it again", at/4, d, limit)
		}
		dims = append(dims, int(d))
		product *= int(d) // at most 2^46
	}
	if product > maxFileBytes {
		return nil, 0, fmt.Errorf("its header announces %d bytes, at most %d are read: use a smaller set", product, int64(maxFileBytes))
	}
	return dims, product, nil
}

// emnist describes one of EMNIST's sets (Cohen, Afshar, Tapson and van Schaik,
// 2017). The files have MNIST's form, but images are transposed, and letters
// are numbered from 1.
type emnist struct {
	classes string // one character for each class
	first   int    // the label of the first class
}

const digitsAndLetters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"

// merged holds the classes of the sets that merge letters whose two cases look
// alike.
const merged = digitsAndLetters + "abdefghnqrt"

var emnistSets = map[string]emnist{
	"balanced": {classes: merged},
	"byclass":  {classes: digitsAndLetters + "abcdefghijklmnopqrstuvwxyz"},
	"bymerge":  {classes: merged},
	"digits":   {classes: "0123456789"},
	"letters":  {classes: "ABCDEFGHIJKLMNOPQRSTUVWXYZ", first: 1},
	"mnist":    {classes: "0123456789"},
}

// emnistOf returns the set with this name in its files' names. Other sets in IDX
// files have the labels of MNIST.
func emnistOf(name string) (e emnist, found bool) {
	_, which, _ := strings.Cut(name, "emnist-")
	if e, found = emnistSets[which]; !found {
		e = emnistSets["mnist"]
	}
	return e, found
}

// idxName matches the names of MNIST's files and their copies, after every
// separator has become a dash. A set's name may come first, as in EMNIST.
// Endings may follow that programs add when they download, unpack or copy a
// file.
var idxName = regexp.MustCompile(`^(?:(.+)-)?(train|training|t10k|test)-(images?|labels?)((?:-idx-?[13])?(?:-ubyte)?)(?:-(?:gz|copy|kopie|copie|copia|[0-9]{1,2}))*$`)

// mayBeIDX matches a part that every name matched by idxName has.
var mayBeIDX = regexp.MustCompile(`(?i)(?:train|t10k|test)`)

var separators = regexp.MustCompile(`[^a-z0-9]+`)

// idxFile is a file of a set in MNIST's form.
type idxFile struct {
	path   string
	set    string // "" for MNIST's own names, else the name in front, such as emnist-letters
	train  bool
	images bool
}

// idxFileOf parses a file's name. named reports whether the name contains idx
// or ubyte.
func idxFileOf(path string) (f idxFile, named, found bool) {
	if !mayBeIDX.MatchString(filepath.Base(path)) { // quick, for folders with very many images
		return idxFile{}, false, false
	}
	name := strings.Trim(separators.ReplaceAllString(strings.ToLower(filepath.Base(path)), "-"), "-")
	m := idxName.FindStringSubmatch(name)
	if m == nil {
		return idxFile{}, false, false
	}
	return idxFile{path, m[1], strings.HasPrefix(m[2], "train"), strings.HasPrefix(m[3], "image")}, m[4] != "", true
}

// idxFiles lists the files at a location whose names have MNIST's form. Some
// programs unpack a file into a folder with the file's name, so it also looks
// into such folders.
func idxFiles(at tree.Location) (files []idxFile) {
	add := func(path string) {
		if f, named, found := idxFileOf(path); found && (named || startsAsIDX(at.Tree, path)) {
			files = append(files, f)
		}
	}
	for _, name := range at.Files {
		add(at.Join(name))
	}
	for _, folder := range at.Folders {
		if _, named, _ := idxFileOf(folder); !named {
			continue
		}
		inner, err := at.Inner(folder)
		if err != nil {
			continue // a later error reports the missing file
		}
		for _, name := range inner.Files {
			add(inner.Join(name))
		}
	}
	// The shortest name is that of the original; the others are copies.
	slices.SortStableFunc(files, func(a, b idxFile) int { return len(filepath.Base(a.path)) - len(filepath.Base(b.path)) })
	return files
}

// startsAsIDX reports whether the file at path is an IDX file, packed or not.
func startsAsIDX(t *tree.Tree, path string) bool {
	start := make([]byte, 3)
	err := tree.WithFile(t, path, func(file *io.SectionReader) error {
		r, err := tree.Unpacked(file)
		if err == nil {
			_, err = r.Read(start)
		}
		return err
	})
	return err == nil && bytes.Equal(start, []byte{0, 0, 8})
}

// IDX is the format of MNIST's files.
const IDX = "idx"

// IDXFormat reads them.
var IDXFormat = reader.Format{
	Name: IDX, Files: "MNIST's or EMNIST's IDX files", Labels: "the IDX label files", Detect: isIDX, Read: readIDXSet,
	Container: reader.Container{HasContent: hasIDXImages, Walk: walkIDX},
}

func isIDX(at tree.Location) bool { return len(idxFiles(at)) > 0 }

// readIDXSet reads a set in MNIST's form.
func readIDXSet(_ context.Context, at tree.Location, o tree.Request) (s dataset.Set, err error) {
	files := idxFiles(at)
	set, err := chooseIDX(o.Name, at.Path, files)
	if err == nil && at.Named != "" { // the user named one of the set's files: the others lie next to it
		at, err = at.Inner(".")
		files = idxFiles(at)
	}
	if err != nil {
		return dataset.Set{}, err
	}
	files = slices.DeleteFunc(files, func(f idxFile) bool { return f.set != set })
	if s.Train, s.Shape, err = readIDXSplit(at, set, files, true, o.Spool); err != nil {
		return dataset.Set{}, err
	}
	var shape dataset.Shape
	if s.Test, shape, err = readIDXSplit(at, set, files, false, o.Spool); err != nil {
		return dataset.Set{}, err
	}
	if shape != s.Shape {
		return dataset.Set{}, fmt.Errorf("training images in %s are %v, test images %v: take all four files from one set", at.Path, s.Shape, shape)
	}
	e, isEMNIST := emnistOf(set)
	switch s.Classes = len(e.classes); {
	case isEMNIST:
		s.ClassNames = strings.Split(e.classes, "")
	case o.Name == "fashion-mnist": // a part of the set is not recognised by its pixels
		s.ClassNames = fashionClasses
	default:
		s.ClassNames = knownClasses(s)
	}
	return s, nil
}

// chooseIDX returns the set to read if a folder holds several: the one with the
// user's name for the data set, or MNIST's own names, or the only one.
func chooseIDX(name, dir string, files []idxFile) (string, error) {
	sets := lists.Map(files, func(f idxFile) string { return f.set })
	slices.Sort(sets)
	switch sets = slices.Compact(sets); {
	case slices.Contains(sets, name):
		return name, nil
	case len(sets) == 0 || sets[0] == "":
		return "", nil
	case len(sets) == 1:
		return sets[0], nil
	}
	return "", fmt.Errorf("%s holds %d sets: choose one by giving the data set its name: %s", dir, len(sets), strings.Join(sets, ", "))
}

// readIDXSplit reads the images and labels of a split. It turns EMNIST's images
// upright and numbers labels from 0.
func readIDXSplit(at tree.Location, set string, files []idxFile, train bool, b *tree.Spool) (dataset.Examples, dataset.Shape, error) {
	stem := map[bool]string{true: "train", false: "t10k"}[train]
	if set != "" {
		stem = set + "-" + map[bool]string{true: "train", false: "test"}[train]
	}
	files = slices.DeleteFunc(slices.Clone(files), func(f idxFile) bool { return f.train != train })
	imagesFile, dims, pixels, err := readIDXOne(at, stem+"-images-idx3-ubyte", files, idxImages, b)
	if err != nil {
		return dataset.Examples{}, dataset.Shape{}, err
	}
	labelsFile, _, content, err := readIDXOne(at, stem+"-labels-idx1-ubyte", files, idxLabels, b)
	if err == nil {
		err = dataset.AffordExamples(int(content.Size()), dataset.LabelBytes)
	}
	var numbers []byte
	if err == nil {
		numbers, err = bounded.ReadAll(content, content.Size())
	}
	if err == nil && dims[0] != len(numbers) {
		err = fmt.Errorf("%s has %d images, %s has %d labels: take both files from one set", imagesFile, dims[0], labelsFile, len(numbers))
	}
	if err != nil {
		return dataset.Examples{}, dataset.Shape{}, err
	}
	images, shape := uprightIDX(set, dims, pixels)
	e, isEMNIST := emnistOf(set)
	hint := "; EMNIST's files need their own names, such as emnist-letters-train-labels-idx1-ubyte"
	if isEMNIST {
		hint = ""
	}
	labels := make([]int32, len(numbers))
	for i, n := range numbers {
		class := int(n) - e.first
		if class < 0 || class >= len(e.classes) {
			return dataset.Examples{}, dataset.Shape{}, fmt.Errorf("%s: label %d is %d, want %d to %d: the file is damaged or of another set, fetch it again%s",
				labelsFile, i, n, e.first, e.first+len(e.classes)-1, hint)
		}
		labels[i] = int32(class)
	}
	return dataset.Examples{Labels: labels, Image: images.image}, shape, nil
}

// uprightIDX returns the images of a set's file.
func uprightIDX(set string, dims []int, pixels io.ReaderAt) (rows, dataset.Shape) {
	images := rows{from: pixels, width: dims[1] * dims[2]}
	if _, isEMNIST := emnistOf(set); isEMNIST {
		return images.transposed(dims[1], dims[2]), dataset.Shape{Channels: 1, Height: dims[2], Width: dims[1]}
	}
	return images, dataset.Shape{Channels: 1, Height: dims[1], Width: dims[2]}
}

// readIDXOne reads the images or the labels of a split. If there are several
// copies, they must be equal: some people keep MNIST and Fashion-MNIST, whose
// files have the same names, in one folder. Damaged copies are ignored if one
// is intact.
func readIDXOne(at tree.Location, name string, files []idxFile, magic uint32, b *tree.Spool) (path string, dims []int, elements *io.SectionReader, err error) {
	var first error
	for _, f := range files {
		if f.images != (magic == idxImages) {
			continue
		}
		d, e, err := openIDX(at.Tree, f.path, magic, b)
		switch {
		case err != nil:
			first = cmp.Or(first, err)
		case path == "":
			path, dims, elements = f.path, d, e
		case !slices.Equal(d, dims) || !sameContent(e, elements):
			return "", nil, nil, fmt.Errorf("%s and %s hold different data: move the files of one set into a folder of their own", path, f.path)
		}
	}
	if path != "" {
		return path, dims, elements, nil
	}
	missing := fmt.Errorf("%s has no %s: put it there, as %s.gz or %s", at.Path, name, name, strings.Replace(name, "s-idx", "s.idx", 1))
	return "", nil, nil, cmp.Or(first, missing)
}

// sameContent reports whether both can be read and are equal.
func sameContent(a, b *io.SectionReader) bool {
	x, y := sha256.New(), sha256.New()
	_, errX := io.Copy(x, tree.Rest(a, 0))
	_, errY := io.Copy(y, tree.Rest(b, 0))
	return errX == nil && errY == nil && bytes.Equal(x.Sum(nil), y.Sum(nil))
}

func openIDX(t *tree.Tree, path string, magic uint32, b *tree.Spool) (dims []int, elements *io.SectionReader, err error) {
	file, err := t.Content(path)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: check the file's permissions", err)
	}
	if dims, elements, err = readIDX(file, magic, b); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return dims, elements, nil
}

func hasIDXImages(files *tree.Tree, path string) bool {
	var magic uint32
	err := tree.WithFile(files, path, func(file *io.SectionReader) error {
		r, err := tree.Unpacked(file)
		if err != nil {
			return err
		}
		return binary.Read(r, binary.BigEndian, &magic)
	})
	return err == nil && magic == idxImages
}

func walkIDX(_ context.Context, path string, v reader.Visit) error {
	dims, pixels, err := openIDX(v.Files, path, idxImages, v.Spool)
	if err != nil {
		return err
	}
	f, _, _ := idxFileOf(path)
	images, shape := uprightIDX(f.set, dims, pixels)
	return v.Rows(path, dims[0], shape, images.image)
}
