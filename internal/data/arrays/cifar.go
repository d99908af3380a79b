package arrays

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/reader"
	"convoy/internal/data/tree"
	"convoy/internal/formats/pickle"
	"convoy/internal/system/host"
)

// This is the binary version of CIFAR-10 and CIFAR-100 (Krizhevsky, "Learning
// multiple layers of features from tiny images", 2009, and its page). A record
// has one or two bytes of labels (coarse, then fine) and an image of 3 × 32 ×
// 32 bytes: the red, green and blue planes, each row by row.
const (
	cifarSide  = 32 // pixels
	cifarImage = 3 * cifarSide * cifarSide
)

var cifar10Classes = strings.Fields("airplane automobile bird cat deer dog frog horse ship truck")

var cifar100Fine = strings.Fields(`apple aquarium_fish baby bear beaver bed bee beetle bicycle bottle bowl boy bridge
	bus butterfly camel can castle caterpillar cattle chair chimpanzee clock cloud cockroach couch crab crocodile cup
	dinosaur dolphin elephant flatfish forest fox girl hamster house kangaroo keyboard lamp lawn_mower leopard lion lizard
	lobster man maple_tree motorcycle mountain mouse mushroom oak_tree orange orchid otter palm_tree pear pickup_truck
	pine_tree plain plate poppy porcupine possum rabbit raccoon ray road rocket rose sea seal shark shrew skunk skyscraper
	snail snake spider squirrel streetcar sunflower sweet_pepper table tank telephone television tiger tractor train trout
	tulip turtle wardrobe whale willow_tree wolf woman worm`)

var cifar100Coarse = strings.Fields(`aquatic_mammals fish flowers food_containers fruit_and_vegetables
	household_electrical_devices household_furniture insects large_carnivores large_man-made_outdoor_things
	large_natural_outdoor_scenes large_omnivores_and_herbivores medium_mammals non-insect_invertebrates people reptiles
	small_mammals trees vehicles_1 vehicles_2`)

// cifarForm describes the records of a set: the number of classes for each byte
// of labels, and which of these bytes is the label.
type cifarForm struct {
	limits []int
	keys   []string // keys in the Python version
	label  int
}

var (
	cifar10Form  = cifarForm{limits: []int{10}, keys: []string{"labels"}}
	cifar100Form = cifarForm{limits: []int{20, 100}, keys: []string{"coarse_labels", "fine_labels"}, label: 1}
)

func (f cifarForm) record() int { return len(f.limits) + cifarImage }

// These are the formats of the two CIFAR sets.
const (
	CIFAR10  = "cifar10"
	CIFAR100 = "cifar100"
)

// These read them.
var (
	CIFAR10Format = reader.Format{
		Name: CIFAR10, Files: "CIFAR-10's (data_batch_1.bin, or the Python version)", Labels: "CIFAR-10's records", Detect: isCIFAR10, Read: readCIFAR10,
		Container: reader.Container{HasName: regexp.MustCompile(`^(data_batch_[1-5]|test_batch)(\.bin)?$`).MatchString, Walk: cifar10Form.walk},
	}
	CIFAR100Format = reader.Format{
		Name: CIFAR100, Files: "CIFAR-100's (train.bin, or the Python version)", Labels: "CIFAR-100's records", Detect: isCIFAR100, Read: readCIFAR100, Coarse: true,
		Container: reader.Container{HasName: regexp.MustCompile(`^(train|test)(\.bin)?$`).MatchString, Walk: cifar100Form.walk},
	}
)

// isCIFAR10 reports whether the folder holds either version of CIFAR-10.
func isCIFAR10(at tree.Location) bool {
	return slices.Contains(at.Files, "data_batch_1.bin") || slices.Contains(at.Files, "data_batch_1")
}

// isCIFAR100 also looks for the Python version's third file, because many data
// sets have files called train and test.
func isCIFAR100(at tree.Location) bool {
	return slices.Contains(at.Files, "train.bin") || slices.Contains(at.Files, "train") && slices.Contains(at.Files, "test") && slices.Contains(at.Files, "meta")
}

func readCIFAR10(_ context.Context, at tree.Location, o tree.Request) (dataset.Set, error) {
	return cifar10Form.set(at, cifar10Classes, []string{"data_batch_1", "data_batch_2", "data_batch_3", "data_batch_4", "data_batch_5"}, "test_batch", o.Spool)
}

func readCIFAR100(_ context.Context, at tree.Location, o tree.Request) (dataset.Set, error) {
	f, names := cifar100Form, cifar100Fine
	if o.Coarse {
		f.label, names = 0, cifar100Coarse
	}
	return f.set(at, names, []string{"train"}, "test", o.Spool)
}

// set reads the files with the given names, or with .bin appended.
func (f cifarForm) set(at tree.Location, classes, train []string, test string, b *tree.Spool) (dataset.Set, error) {
	read, ending := f.parse, ".bin"
	if !slices.Contains(at.Files, train[0]+ending) && slices.Contains(at.Files, train[0]) {
		read, ending = func(file *io.SectionReader) (dataset.Examples, error) { return f.unpickled(file, b) }, ""
	}
	var files []dataset.Examples
	for _, name := range append(train, test) {
		path := at.Join(name + ending)
		file, err := at.Tree.Content(path)
		if errors.Is(err, fs.ErrNotExist) {
			return dataset.Set{}, fmt.Errorf("%s is missing: put all files of one version of CIFAR into one folder", path)
		}
		if err != nil {
			return dataset.Set{}, err
		}
		records, err := read(file)
		if err != nil {
			return dataset.Set{}, fmt.Errorf("%s: %w", path, err)
		}
		files = append(files, records)
	}
	return dataset.Set{
		Shape: dataset.Shape{Channels: 3, Height: cifarSide, Width: cifarSide}, Classes: len(classes), ClassNames: classes,
		Train: joined(files[:len(train)]), Test: files[len(train)],
	}, nil
}

func (f cifarForm) walk(_ context.Context, path string, v reader.Visit) error {
	file, err := v.Files.Content(path)
	if err != nil {
		return err
	}
	var e dataset.Examples
	if strings.HasSuffix(path, ".bin") {
		e, err = f.parse(file)
	} else {
		e, err = f.unpickled(file, v.Spool)
	}
	if err != nil {
		return err
	}
	return v.Rows(path, e.Len(), dataset.Shape{Channels: 3, Height: cifarSide, Width: cifarSide}, e.Image)
}

// parse reads the labels of a file of the binary version.
func (f cifarForm) parse(file *io.SectionReader) (dataset.Examples, error) {
	size := int64(f.record())
	switch {
	case tree.IsPacked(file):
		return dataset.Examples{}, errors.New("is packed: unpack it with gunzip")
	case file.Size() == 0 || file.Size()%size != 0:
		return dataset.Examples{}, fmt.Errorf("has %d bytes, want records of %d: it is truncated or of another set, fetch it again", file.Size(), size)
	}
	n := int(file.Size() / size)
	if err := dataset.AffordExamples(n, dataset.LabelBytes); err != nil {
		return dataset.Examples{}, err
	}
	h := dataset.Examples{Labels: make([]int32, n), Image: rows{from: tree.Rest(file, int64(len(f.limits))), width: f.record()}.image}
	labels := make([]byte, len(f.limits))
	for i := range h.Labels {
		if _, err := file.ReadAt(labels, int64(i)*size); err != nil {
			return dataset.Examples{}, err
		}
		for k, label := range labels {
			if err := f.take(h, i, k, int(label)); err != nil {
				return dataset.Examples{}, err
			}
		}
	}
	return h, nil
}

// take checks label k of record i, and stores it in h if it is the class.
func (f cifarForm) take(h dataset.Examples, i, k, label int) error {
	if limit := f.limits[k]; label < 0 || label >= limit {
		return fmt.Errorf("label %d of record %d is %d, want 0 to %d: the file is damaged or of another set, fetch it again", k, i, label, limit-1)
	}
	if k == f.label {
		h.Labels[i] = int32(label)
	}
	return nil
}

// joined returns the examples of several files, one after the other.
func joined(files []dataset.Examples) (all dataset.Examples) {
	for _, f := range files {
		all.Labels = append(all.Labels, f.Labels...)
	}
	all.Image = func(i int, pixels []byte) error {
		at := 0
		for ; i >= files[at].Len(); at++ {
			i -= files[at].Len()
		}
		return files[at].Image(i, pixels)
	}
	return all
}

// pickleCopies is how often a pickle's bytes are in memory while it is read:
// protocol 2 of Python 3 stores them as text, which is copied and converted.
const pickleCopies = 3

// unpickled reads a file of CIFAR's Python version: a pickled dictionary with
// the pixels, in the binary version's order, and lists of labels. The pixels go
// to b.
func (f cifarForm) unpickled(file *io.SectionReader, b *tree.Spool) (dataset.Examples, error) {
	if err := host.Afford("a pickle is read whole, and this one", pickleCopies*file.Size(), "take the set's binary version"); err != nil {
		return dataset.Examples{}, err
	}
	content := make([]byte, file.Size())
	if _, err := io.ReadFull(file, content); err != nil {
		return dataset.Examples{}, err
	}
	value, err := unpickle(content)
	if err != nil {
		return dataset.Examples{}, err
	}
	dict, is := value.(*pickle.Dict)
	if !is {
		return dataset.Examples{}, errors.New("holds no dictionary: take the publisher's file")
	}
	pixels, err := pickledPixels(dict, b)
	if err != nil {
		return dataset.Examples{}, err
	}
	h := dataset.Examples{Labels: make([]int32, pixels.Size()/cifarImage), Image: rows{from: pixels, width: cifarImage}.image}
	for k, key := range f.keys {
		labels, err := pickledLabels(dict, key, h.Len(), b)
		if err != nil {
			return dataset.Examples{}, err
		}
		for i, label := range labels {
			if err := f.take(h, i, k, label); err != nil {
				return dataset.Examples{}, err
			}
		}
	}
	return h, nil
}

// pickledPixels copies the dictionary's pixels to b, so that the pickle need not
// stay in memory.
func pickledPixels(dict *pickle.Dict, b *tree.Spool) (*io.SectionReader, error) {
	content, found := dict.Get("data")
	if !found {
		return nil, errors.New("has no data: take the publisher's file")
	}
	images, err := pickledArray(content)
	if err != nil {
		return nil, err
	}
	pixels, err := images.bytes(b)
	if err != nil {
		return nil, err
	}
	if n := int(pixels.Size() / cifarImage); n == 0 || !slices.Equal(images.shape, []int{n, cifarImage}) {
		return nil, fmt.Errorf("holds an array of %v: want images of %d bytes", images.shape, cifarImage)
	}
	if pixels == images.data {
		return b.Keep(pixels)
	}
	return pixels, nil
}

// pickledLabels returns the n labels under a key, from a list or an array.
func pickledLabels(dict *pickle.Dict, key string, n int, b *tree.Spool) (labels []int, err error) {
	value, found := dict.Get(key)
	if !found {
		return nil, fmt.Errorf("has no %s: take the publisher's file", key)
	}
	if list, is := value.(*pickle.List); is {
		for _, v := range list.Items {
			label, is := v.(int)
			if !is {
				return nil, fmt.Errorf("its %s are not numbers: take the publisher's file", key)
			}
			labels = append(labels, label)
		}
	} else {
		a, err := pickledArray(value)
		if err != nil {
			return nil, err
		}
		if labels, err = a.numbers(b); err != nil {
			return nil, err
		}
	}
	if len(labels) != n {
		return nil, fmt.Errorf("has %d images and %d %s: fetch it again", n, len(labels), key)
	}
	return labels, nil
}

// numpyFunctions lists the only functions that a pickled data set may name. numpy 2 has
// renamed some of them.
var numpyFunctions = map[pickle.Global]string{
	"numpy.core.multiarray._reconstruct":  "_reconstruct",
	"numpy._core.multiarray._reconstruct": "_reconstruct",
	"numpy.core.numeric._frombuffer":      "_frombuffer",
	"numpy._core.numeric._frombuffer":     "_frombuffer",
	"numpy.ndarray":                       "ndarray",
	"numpy.dtype":                         "dtype",
	"_codecs.encode":                      "encode",
}

// unpickle returns the value of a pickle of numpy's arrays.
func unpickle(b []byte) (any, error) {
	p, err := pickle.Read(b)
	for _, g := range p.Globals {
		if numpyFunctions[g] == "" {
			return nil, fmt.Errorf("the pickle wants to call %.80q, which an array of numbers does not need: take the publisher's file", g)
		}
	}
	return p.Value, err
}

// pickledArray returns the array that the recorded calls of numpy would create.
func pickledArray(v any) (array, error) {
	call, is := v.(*pickle.Call)
	if !is {
		return array{}, pickle.ErrDamaged
	}
	var shape, kind, content any
	fortran := false
	switch state, _ := call.State.(pickle.Tuple); {
	case numpyFunctions[call.Function] == "_reconstruct" && len(state) == 5:
		shape, kind, content = state[1], state[2], state[4]
		fortran, _ = state[3].(bool)
	case numpyFunctions[call.Function] == "_frombuffer" && len(call.Args) == 4:
		content, kind, shape = call.Args[0], call.Args[1], call.Args[2]
		fortran = call.Args[3] == "F"
	default:
		return array{}, pickle.ErrDamaged
	}
	b, isBytes := pickle.Bytes(content)
	sides, isTuple := shape.(pickle.Tuple)
	descr, isType := pickledType(kind)
	if !isBytes || !isTuple || !isType {
		return array{}, pickle.ErrDamaged
	}
	a := array{kind: descr, fortran: fortran, data: io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))}
	for _, side := range sides {
		n, is := side.(int)
		if !is {
			return array{}, pickle.ErrDamaged
		}
		a.shape = append(a.shape, n)
	}
	return a, a.check()
}

// pickledType returns numpy's name of a type, such as <i8.
func pickledType(v any) (string, bool) {
	call, is := v.(*pickle.Call)
	if !is || numpyFunctions[call.Function] != "dtype" || len(call.Args) == 0 {
		return "", false
	}
	name, is := pickle.Text(call.Args[0])
	order := "|"
	if state, isTuple := call.State.(pickle.Tuple); isTuple && len(state) > 1 {
		order, _ = pickle.Text(state[1])
	}
	return order + name, is
}
