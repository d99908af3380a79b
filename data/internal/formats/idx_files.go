package formats

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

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
	if !mayBeIDX.MatchString(filepath.Base(path)) { // quick, for folders with very many pictures
		return idxFile{}, false, false
	}
	name := strings.Trim(separators.ReplaceAllString(strings.ToLower(filepath.Base(path)), "-"), "-")
	m := idxName.FindStringSubmatch(name)
	if m == nil {
		return idxFile{}, false, false
	}
	return idxFile{path, m[1], strings.HasPrefix(m[2], "train"), strings.HasPrefix(m[3], "image")}, m[4] != "", true
}

// idxFiles lists the files at a place whose names have MNIST's form. Some
// programs unpack a file into a folder with the file's name, so it also looks
// into such folders.
func idxFiles(at place) (files []idxFile) {
	add := func(path string) {
		if f, named, found := idxFileOf(path); found && (named || startsAsIDX(path)) {
			files = append(files, f)
		}
	}
	for _, name := range at.files {
		add(at.join(name))
	}
	for _, folder := range at.folders {
		if _, named, _ := idxFileOf(folder); !named {
			continue
		}
		inner, err := placeOf(at.join(folder))
		if err != nil {
			continue // a later error reports the missing file
		}
		for _, name := range inner.files {
			add(inner.join(name))
		}
	}
	// The shortest name is that of the original; the others are copies.
	slices.SortStableFunc(files, func(a, b idxFile) int { return len(filepath.Base(a.path)) - len(filepath.Base(b.path)) })
	return files
}

// startsAsIDX reports whether the file at path is an IDX file, packed or not.
func startsAsIDX(path string) bool {
	start := make([]byte, 3)
	err := withFile(path, func(file *io.SectionReader) error {
		r, err := unpacked(file)
		if err == nil {
			_, err = r.Read(start)
		}
		return err
	})
	return err == nil && bytes.Equal(start, []byte{0, 0, 8})
}

// IDX is the format of MNIST's files.
const IDX = "idx"

var idxFormat = format{name: IDX, files: "MNIST's or EMNIST's IDX files", detect: isIDX, read: readIDXSet}

func isIDX(at place) bool { return len(idxFiles(at)) > 0 }

// readIDXSet reads a set in MNIST's form.
func readIDXSet(_ context.Context, at place, o request) (s Set, err error) {
	files := idxFiles(at)
	set, err := chooseIDX(o.name, at.path, files)
	if err == nil && at.named != "" { // the user named one of the set's files: the others lie next to it
		at, err = placeOf(at.path)
		files = idxFiles(at)
	}
	if err != nil {
		return Set{}, err
	}
	files = slices.DeleteFunc(files, func(f idxFile) bool { return f.set != set })
	if s.Train, s.Shape, err = readIDXSplit(at.path, set, files, true, o.bulk); err != nil {
		return Set{}, err
	}
	var shape Shape
	if s.Test, shape, err = readIDXSplit(at.path, set, files, false, o.bulk); err != nil {
		return Set{}, err
	}
	if shape != s.Shape {
		return Set{}, fmt.Errorf("training images in %s are %v, test images %v: take all four files from one set", at.path, s.Shape, shape)
	}
	e, isEMNIST := emnistOf(set)
	switch s.Classes = len(e.classes); {
	case isEMNIST:
		s.ClassNames = strings.Split(e.classes, "")
	case o.name == "fashion-mnist": // a part of the set is not recognised by its pixels
		s.ClassNames = fashionClasses
	default:
		s.ClassNames = knownClasses(s)
	}
	return s, nil
}

// chooseIDX returns the set to read if a folder holds several: the one with the
// user's name for the data set, or MNIST's own names, or the only one.
func chooseIDX(name, dir string, files []idxFile) (string, error) {
	var sets []string
	for _, f := range files {
		if !slices.Contains(sets, f.set) {
			sets = append(sets, f.set)
		}
	}
	slices.Sort(sets)
	switch {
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
func readIDXSplit(dir, set string, files []idxFile, train bool, b *bulk) (Examples, Shape, error) {
	stem := map[bool]string{true: "train", false: "t10k"}[train]
	if set != "" {
		stem = set + "-" + map[bool]string{true: "train", false: "test"}[train]
	}
	files = slices.DeleteFunc(slices.Clone(files), func(f idxFile) bool { return f.train != train })
	imagesFile, dims, pixels, err := readIDXOne(dir, stem+"-images-idx3-ubyte", files, idxImages, b)
	if err != nil {
		return Examples{}, Shape{}, err
	}
	labelsFile, _, content, err := readIDXOne(dir, stem+"-labels-idx1-ubyte", files, idxLabels, b)
	if err == nil {
		err = affordExamples(int(content.Size()), labelBytes)
	}
	var numbers []byte
	if err == nil {
		numbers, err = io.ReadAll(content)
	}
	if err == nil && dims[0] != len(numbers) {
		err = fmt.Errorf("%s has %d images, %s has %d labels: take both files from one set", imagesFile, dims[0], labelsFile, len(numbers))
	}
	if err != nil {
		return Examples{}, Shape{}, err
	}
	images, shape := rows{from: pixels, width: dims[1] * dims[2]}, Shape{1, dims[1], dims[2]}
	e, isEMNIST := emnistOf(set)
	hint := "; EMNIST's files need their own names, such as emnist-letters-train-labels-idx1-ubyte"
	if isEMNIST {
		images, shape, hint = images.transposed(dims[1], dims[2]), Shape{1, dims[2], dims[1]}, ""
	}
	labels := make([]uint16, len(numbers))
	for i, n := range numbers {
		class := int(n) - e.first
		if class < 0 || class >= len(e.classes) {
			return Examples{}, Shape{}, fmt.Errorf("%s: label %d is %d, want %d to %d: the file is damaged or of another set, fetch it again%s",
				labelsFile, i, n, e.first, e.first+len(e.classes)-1, hint)
		}
		labels[i] = uint16(class)
	}
	return Examples{labels, images.image}, shape, nil
}

// readIDXOne reads the images or the labels of a split. If there are several
// copies, they must be equal: some people keep MNIST and Fashion-MNIST, whose
// files have the same names, in one folder. Damaged copies are ignored if one
// is intact.
func readIDXOne(dir, name string, files []idxFile, magic uint32, b *bulk) (path string, dims []int, elements *io.SectionReader, err error) {
	var first error
	for _, f := range files {
		if f.images != (magic == idxImages) {
			continue
		}
		d, e, err := openIDX(f.path, magic, b)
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
	missing := fmt.Errorf("%s has no %s: put it there, as %s.gz or %s", dir, name, name, strings.Replace(name, "s-idx", "s.idx", 1))
	return "", nil, nil, cmp.Or(first, missing)
}

// sameContent reports whether both can be read and are equal.
func sameContent(a, b *io.SectionReader) bool {
	x, y := sha256.New(), sha256.New()
	_, errX := io.Copy(x, rest(a, 0))
	_, errY := io.Copy(y, rest(b, 0))
	return errX == nil && errY == nil && bytes.Equal(x.Sum(nil), y.Sum(nil))
}

func openIDX(path string, magic uint32, b *bulk) (dims []int, elements *io.SectionReader, err error) {
	file, err := b.open(path)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: check the file's permissions", err)
	}
	if dims, elements, err = readIDX(file, magic, b); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return dims, elements, nil
}
