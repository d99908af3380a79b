package data

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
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
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	r, err := unpacked(f)
	start := make([]byte, 3)
	if err == nil {
		_, err = r.Read(start)
	}
	return errors.Join(err, f.Close()) == nil && bytes.Equal(start, []byte{0, 0, 8})
}

// FormatIDX is the format of MNIST's files.
const FormatIDX = "idx"

var idxFormat = format{name: FormatIDX, files: "MNIST's or EMNIST's IDX files", detect: isIDX, read: readIDXSet}

func isIDX(at place) bool { return len(idxFiles(at)) > 0 }

// readIDXSet reads a set in MNIST's form.
func readIDXSet(_ context.Context, name string, at place, o Options) (source, error) {
	files := idxFiles(at)
	set := ""
	if at.named != "" { // the user named one of the set's files: the others lie next to it
		set = files[0].set
		folder, err := placeOf(at.path)
		if err != nil {
			return source{}, err
		}
		at, files = folder, idxFiles(folder)
	} else {
		var err error
		if set, err = chooseIDX(name, at.path, files); err != nil {
			return source{}, err
		}
	}
	files = slices.DeleteFunc(files, func(f idxFile) bool { return f.set != set })
	train, height, width, err := readIDXSplit(at.path, set, files, true, o.bulk)
	if err != nil {
		return source{}, err
	}
	test, testHeight, testWidth, err := readIDXSplit(at.path, set, files, false, o.bulk)
	if err != nil {
		return source{}, err
	}
	if height != testHeight || width != testWidth {
		return source{}, fmt.Errorf("training images in %s are %d×%d, test images %d×%d: take all four files from one set",
			at.path, height, width, testHeight, testWidth)
	}
	about := Manifest{Classes: idxClasses, Channels: 1, Height: height, Width: width}
	if e, found := emnistOf(set); found {
		return e.source(about, train, test)
	}
	for _, s := range []struct {
		held
		which string
	}{{train, "train-labels"}, {test, "t10k-labels"}} {
		if i := slices.IndexFunc(s.labels, func(l uint16) bool { return l >= idxClasses }); i >= 0 {
			return source{}, fmt.Errorf("%s: %s: label %d is %d, want 0 to %d: the file is damaged or of another set, fetch it again; EMNIST's files need their own names, such as emnist-letters-train-labels-idx1-ubyte",
				at.path, s.which, i, s.labels[i], idxClasses-1)
		}
	}
	about.ClassNames = knownClasses(about, train)
	if name == "fashion-mnist" { // its sums differ if it is only a part of the set
		about.ClassNames = fashionClasses
	}
	return source{about: about, train: train, test: test}, nil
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

// readIDXSplit reads the images and labels of a split.
func readIDXSplit(dir, set string, files []idxFile, train bool, b *bulk) (split held, height, width int, err error) {
	stem := "t10k"
	if train {
		stem = "train"
	}
	if set != "" {
		stem = set + "-" + map[bool]string{true: "train", false: "test"}[train]
	}
	files = slices.DeleteFunc(slices.Clone(files), func(f idxFile) bool { return f.train != train })
	imagesFile, dims, pixels, err := readIDXOne(dir, stem+"-images", files, idxImages, b)
	if err != nil {
		return held{}, 0, 0, err
	}
	labelsFile, _, content, err := readIDXOne(dir, stem+"-labels", files, idxLabels, b)
	if err == nil {
		err = affordExamples(int(content.Size()), labelBytes)
	}
	if err != nil {
		return held{}, 0, 0, err
	}
	labels, err := io.ReadAll(content)
	if err != nil {
		return held{}, 0, 0, err
	}
	if dims[0] != len(labels) {
		return held{}, 0, 0, fmt.Errorf("%s has %d images, %s has %d labels: take both files from one set",
			imagesFile, dims[0], labelsFile, len(labels))
	}
	split = held{rows: rows{from: pixels, width: dims[1] * dims[2]}, labels: make([]uint16, len(labels))}
	for i, label := range labels {
		split.labels[i] = uint16(label)
	}
	return split, dims[1], dims[2], nil
}

// readIDXOne reads the images or the labels of a split. If there are several
// copies, they must be equal: some people keep MNIST and Fashion-MNIST, whose
// files have the same names, in one folder. Damaged copies are ignored if one
// is intact.
func readIDXOne(dir, stem string, files []idxFile, magic uint32, b *bulk) (path string, dims []int, elements *io.SectionReader, err error) {
	var first error
	for _, f := range files {
		if f.images != (magic == idxImages) {
			continue
		}
		d, e, err := openIDX(f.path, magic, b)
		switch {
		case err != nil && first == nil:
			first = err
		case err != nil:
		case path == "":
			path, dims, elements = f.path, d, e
		case !slices.Equal(d, dims) || !sameContent(e, elements):
			return "", nil, nil, fmt.Errorf("%s and %s hold different data: move the files of one set into a folder of their own", path, f.path)
		}
	}
	if path != "" || first != nil {
		if path != "" {
			first = nil
		}
		return path, dims, elements, first
	}
	kind := map[uint32]string{idxImages: "idx3-ubyte", idxLabels: "idx1-ubyte"}[magic]
	return "", nil, nil, fmt.Errorf("%s has no %s-%s: put it there, as %s-%s.gz or %s.%s", dir, stem, kind, stem, kind, stem, kind)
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
