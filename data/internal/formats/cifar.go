package formats

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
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

var (
	cifar10Format  = format{name: CIFAR10, files: "CIFAR-10's (data_batch_1.bin, or the Python version)", detect: isCIFAR10, read: readCIFAR10}
	cifar100Format = format{name: CIFAR100, files: "CIFAR-100's (train.bin, or the Python version)", detect: isCIFAR100, read: readCIFAR100}
)

// isCIFAR10 reports whether the folder holds either version of CIFAR-10.
func isCIFAR10(at place) bool {
	return slices.Contains(at.files, "data_batch_1.bin") || slices.Contains(at.files, "data_batch_1")
}

// isCIFAR100 also looks for the Python version's third file, because many data
// sets have files called train and test.
func isCIFAR100(at place) bool {
	return slices.Contains(at.files, "train.bin") || slices.Contains(at.files, "train") && slices.Contains(at.files, "test") && slices.Contains(at.files, "meta")
}

func readCIFAR10(_ context.Context, at place, o request) (Set, error) {
	return cifar10Form.set(at, cifar10Classes, []string{"data_batch_1", "data_batch_2", "data_batch_3", "data_batch_4", "data_batch_5"}, "test_batch", o.bulk)
}

func readCIFAR100(_ context.Context, at place, o request) (Set, error) {
	f, names := cifar100Form, cifar100Fine
	if o.Coarse {
		f.label, names = 0, cifar100Coarse
	}
	return f.set(at, names, []string{"train"}, "test", o.bulk)
}

// set reads the files with the given names, or with .bin appended.
func (f cifarForm) set(at place, classes, train []string, test string, b *bulk) (Set, error) {
	read, ending := f.parse, ".bin"
	if !slices.Contains(at.files, train[0]+ending) && slices.Contains(at.files, train[0]) {
		read, ending = func(file *io.SectionReader) (Examples, error) { return f.unpickled(file, b) }, ""
	}
	var files []Examples
	for _, name := range append(train, test) {
		path := at.join(name + ending)
		file, err := b.open(path)
		if errors.Is(err, fs.ErrNotExist) {
			return Set{}, fmt.Errorf("%s is missing: put all files of one version of CIFAR into one folder", path)
		}
		if err != nil {
			return Set{}, err
		}
		records, err := read(file)
		if err != nil {
			return Set{}, fmt.Errorf("%s: %w", path, err)
		}
		files = append(files, records)
	}
	return Set{
		Shape: Shape{3, cifarSide, cifarSide}, Classes: len(classes), ClassNames: classes,
		Train: joined(files[:len(train)]), Test: files[len(train)],
	}, nil
}

// parse reads the labels of a file of the binary version.
func (f cifarForm) parse(file *io.SectionReader) (Examples, error) {
	size := int64(f.record())
	switch {
	case isPacked(file):
		return Examples{}, errors.New("is packed: unpack it with gunzip")
	case file.Size() == 0 || file.Size()%size != 0:
		return Examples{}, fmt.Errorf("has %d bytes, want records of %d: it is truncated or of another set, fetch it again", file.Size(), size)
	}
	n := int(file.Size() / size)
	if err := affordExamples(n, labelBytes); err != nil {
		return Examples{}, err
	}
	h := Examples{make([]uint16, n), rows{from: rest(file, int64(len(f.limits))), width: f.record()}.image}
	labels := make([]byte, len(f.limits))
	for i := range h.Labels {
		if _, err := file.ReadAt(labels, int64(i)*size); err != nil {
			return Examples{}, err
		}
		for k, label := range labels {
			if err := f.take(h, i, k, int(label)); err != nil {
				return Examples{}, err
			}
		}
	}
	return h, nil
}

// take checks label k of record i, and stores it in h if it is the class.
func (f cifarForm) take(h Examples, i, k, label int) error {
	if limit := f.limits[k]; label < 0 || label >= limit {
		return fmt.Errorf("label %d of record %d is %d, want 0 to %d: the file is damaged or of another set, fetch it again", k, i, label, limit-1)
	}
	if k == f.label {
		h.Labels[i] = uint16(label)
	}
	return nil
}

// joined returns the examples of several files, one after the other.
func joined(files []Examples) (all Examples) {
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
