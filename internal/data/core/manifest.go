package core

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/shard"
	"convoy/internal/target"
	"convoy/job"
)

// These are the splits of a set.
const (
	Train = dataset.Train
	Test  = dataset.Test
	// Val is the validation split, by which epochs are compared during training.
	// Options.TestSplit accepts it like Test.
	Val = dataset.Val
)

// These limits keep a hostile manifest from making a process allocate memory
// without bound.
const (
	MaxManifestBytes = 16 << 20 // of canonical JSON
	MaxShardBytes    = shard.MaxBytes
	maxExamples      = dataset.MaxExamples
	maxClasses       = dataset.MaxClasses
	maxChannels      = 64
	maxSide          = imagefile.MaxSide
	maxImageBytes    = dataset.MaxImageBytes
)

// Manifest describes a data set, including the digest of every shard. Its own
// digest is part of a job's recipe.
type Manifest struct {
	Name string `json:"name"` // characters of [a-z0-9-], at most 64
	// Generator is the version of the program that makes a built-in set, or 0
	// for a set read from files. Every process can make a built-in set itself,
	// so its shards need not be stored or sent.
	Generator  int      `json:"generator"`
	Train      int      `json:"train"`         // examples
	Val        int      `json:"val,omitempty"` // examples of the validation split; 0 if there is none
	Test       int      `json:"test"`          // examples; may be 0, as with folds
	Classes    int      `json:"classes"`
	ClassNames []string `json:"class_names,omitempty"` // one for each class, or none
	Channels   int      `json:"channels"`
	Height     int      `json:"height"` // pixels
	Width      int      `json:"width"`  // pixels
	// Photos is not zero if the images have their own sizes and are compressed. Height and
	// Width are then the input's size that they were reduced for, and the splits are Photos.
	Photos job.Reduction `json:"photos,omitzero"`
	// Fitted names the input to which the original pixels of the validation and test photos were
	// fitted, if any: see Options.FitFor.
	Fitted string `json:"fitted,omitempty"`
	// Exact says that a script has prepared the images, and that they were stored unchanged. Photos then
	// bounds only the photos that the script has named as files.
	Exact bool `json:"exact,omitempty"`
	// Values says how the numbers in the image files became pixels.
	Values job.Values `json:"values,omitzero"`
	// Validation says how test examples were set aside. It is nil if the set
	// came with test examples.
	Validation *Aside `json:"validation,omitempty"`
	// ValAside says how the validation split was set aside from the training examples that
	// were left. It is nil if the set came with one, or has none.
	ValAside *Aside `json:"val_aside,omitempty"`
	// TrainAll says that nothing is held out. The test examples are a sample of the training examples.
	TrainAll bool `json:"train_all,omitempty"`
	// Target is "" if an example's label is its class. In a multi-label set
	// (job.TargetSeveral), the label is an index into LabelSets, which lists each combination
	// of classes that occurs. The classes of a combination ascend, and the combinations are in
	// the order of slices.Compare.
	Target    string    `json:"target,omitempty"`
	LabelSets [][]int32 `json:"label_sets,omitempty"`
	// In a set for regression (job.TargetNumbers), Classes counts the targets and ClassNames names them. A
	// label is the index of one of NumberRows rows in a table, which the last Shards hold. Scales and Ranges
	// describe each target in the training examples.
	NumberRows int            `json:"number_rows,omitempty"`
	Scales     []target.Scale `json:"scales,omitempty"`
	Ranges     [][2]float64   `json:"ranges,omitempty"`
	// Numbers hands that table to Import, row by row. A manifest that was stored or sent lacks it.
	Numbers []float64 `json:"-"`
	// Unlabelled counts the last of the Train examples, which have no label. They are stored with
	// the label 0, and begin at the start of a shard.
	Unlabelled int `json:"unlabelled,omitempty"`
	// Folds is the number of folds of a cross-validation, or 0. FoldOf
	// has the fold of each labelled training example, from 0. If some of them belong together,
	// GroupOf has for each the first one of its group.
	Folds   int     `json:"folds,omitempty"`
	FoldOf  []byte  `json:"fold_of,omitempty"`
	GroupOf []int32 `json:"group_of,omitempty"`
	// Draws is the number of stored versions of each training example, or 0. Epoch e trains on draw
	// e mod Draws. The training split is draw 0, and the shards of the others follow the test split's.
	Draws int `json:"draws,omitempty"`
	// PixelSums has an entry for each channel. They leave out the unlabelled examples and the further draws.
	PixelSums []PixelSums `json:"pixel_sums"`
	Shards    []Shard     `json:"shards"` // in the order of the examples: training, validation, test

	// whole means that Options.Whole made all examples test examples. No stored manifest has it.
	whole bool
}

// Shard is one entry of a manifest: examples [First, First+Count) of a split.
type Shard struct {
	SHA256 string `json:"sha256"` // digest of the shard's bytes, 64 hex digits
	Bytes  int    `json:"bytes"`
	Split  string `json:"split"` // Train, Val or Test, "draws" for further draws, or "numbers" for the table of a set for regression
	First  int    `json:"first"`
	Count  int    `json:"count"`

	asked int // offset of the example that a lazy set asks an ExampleSource for, else 0
}

// Digest returns the shard's name in a Store. It panics if the manifest was not
// checked.
func (s Shard) Digest() digest.Sum {
	sum, err := digest.Parse(s.SHA256)
	if err != nil {
		panic(fmt.Sprintf("data: digest of an unchecked shard: %v", err))
	}
	return sum
}

// Offset returns where the pixels of example i begin in the shard's bytes. i counts from
// the shard's first example. In a set of photos or a multi-label set, it is known only to
// ExampleSource.ReadExample, for the example that it is asked for.
func (s Shard) Offset(i int) int64 {
	if s.asked != 0 {
		return int64(s.asked)
	}
	size := (s.Bytes-shard.HeaderBytes)/s.Count - 2
	return int64(shard.HeaderBytes + i*size)
}

func (s Shard) entry() shard.Entry {
	return shard.Entry{SHA256: s.SHA256, Bytes: s.Bytes, Split: s.Split, First: s.First, Count: s.Count}
}

func shardOf(e shard.Entry) Shard { return Shard{e.SHA256, e.Bytes, e.Split, e.First, e.Count, 0} }

// format returns that of the set's shards.
func (m Manifest) format() shard.Format {
	side := m.Photos.Side
	if m.Exact && m.HasPhotos() {
		side = maxSide
	}
	return shard.Format{Set: m.Name, Shape: m.shape(), Side: side, Indexed: m.Target != "", Labels: LabelsIn(m)}
}

func (m Manifest) shape() dataset.Shape {
	return dataset.Shape{Channels: m.Channels, Height: m.Height, Width: m.Width}
}

// ImageBytes returns the size of an example's pixels: channels × height ×
// width.
func (m Manifest) ImageBytes() int { return m.Channels * m.Height * m.Width }

// Len returns the number of examples in the split called Train, Val or Test.
func (m Manifest) Len(split string) int {
	switch split {
	case NumbersSplit:
		return shard.Pages(m.NumberRows * m.Classes)
	case DrawsSplit:
		return max(m.Draws-1, 0) * m.Train
	}
	return m.counts().Len(split)
}

// Labelled returns the number of training examples that have a label. They come first.
func (m Manifest) Labelled() int { return m.Train - m.Unlabelled }

// ClassesOf returns the classes of an example with this label, or nil for regression. Do not change the result.
func (m Manifest) ClassesOf(label int) []int32 {
	if !m.Kind().Has(target.Classes) {
		return nil
	}
	return m.table().Value(label).Classes
}

// NamesOfClasses returns a name for each class: its number if the set has no names.
func (m Manifest) NamesOfClasses() []string {
	if len(m.ClassNames) == m.Classes {
		return m.ClassNames
	}
	names := make([]string, m.Classes)
	for class := range names {
		names[class] = strconv.Itoa(class)
	}
	return names
}

func (m Manifest) counts() dataset.Counts {
	return dataset.Counts{Train: m.Train, Val: m.Val, Test: m.Test}
}

// Builtin reports whether every process can make the set itself.
func (m Manifest) Builtin() bool { return m.Generator != 0 }

// Bytes returns the total size of all shards.
func (m Manifest) Bytes() int64 {
	var n int64
	for _, s := range m.Shards {
		n += int64(s.Bytes)
	}
	return n
}

// Canonical returns the JSON that Digest hashes.
func (m Manifest) Canonical() []byte {
	b, err := json.Marshal(m)
	if err != nil {
		panic(err) // integers and strings always marshal
	}
	return b
}

// Digest identifies the data set by its content.
func (m Manifest) Digest() digest.Sum { return digest.Of(m.Canonical()) }

// ParseManifest reads the output of Canonical and accepts no other form. It
// checks all that can be checked without the shards.
func ParseManifest(canonical []byte) (Manifest, error) {
	if len(canonical) > MaxManifestBytes {
		return Manifest{}, fmt.Errorf("manifest of %d bytes: at most %d are read", len(canonical), MaxManifestBytes)
	}
	var m Manifest
	if err := json.Unmarshal(canonical, &m); err != nil {
		return Manifest{}, fmt.Errorf("manifest: %w: import the data set again", err)
	}
	if err := m.Check(); err != nil {
		return Manifest{}, err
	}
	if !bytes.Equal(m.Canonical(), canonical) {
		return Manifest{}, fmt.Errorf("manifest of %q is not in canonical form: import the data set again", m.Name)
	}
	return m, nil
}

// Check returns the first reason why m is not a valid manifest.
func (m Manifest) Check() error {
	if err := m.checkShape(); err != nil {
		return err
	}
	if err := cmp.Or(m.checkSums(), m.checkScales()); err != nil {
		return err
	}
	at := map[string]int{} // examples of a split listed so far
	for i, s := range m.Shards {
		if err := m.checkShard(s, at[s.Split]); err != nil {
			return fmt.Errorf("manifest of %q, shard %d: %w", m.Name, i, err)
		}
		if s.Split == Train && at[Test] > 0 {
			return fmt.Errorf("manifest of %q, shard %d: training examples after test examples", m.Name, i)
		}
		if s.Split == Train && at[Val] > 0 || s.Split == Val && at[Test] > 0 {
			return fmt.Errorf("manifest of %q, shard %d: want the validation examples between the training and test examples", m.Name, i)
		}
		if slices.Contains(dataset.Splits, s.Split) && at[DrawsSplit] > 0 {
			return fmt.Errorf("manifest of %q, shard %d: examples after the further draws", m.Name, i)
		}
		if s.Split != NumbersSplit && at[NumbersSplit] > 0 {
			return fmt.Errorf("manifest of %q, shard %d: examples after the table of numbers", m.Name, i)
		}
		at[s.Split] += s.Count
	}
	if want := m.Len(NumbersSplit); at[NumbersSplit] != want {
		return fmt.Errorf("manifest of %q: shards hold %d pages of numbers, want %d", m.Name, at[NumbersSplit], want)
	}
	if at[Val] != m.Val {
		return fmt.Errorf("manifest of %q: shards hold %d validation examples, want %d", m.Name, at[Val], m.Val)
	}
	if at[Train] != m.Train || at[Test] != m.Test {
		return fmt.Errorf("manifest of %q: shards hold %d training and %d test examples, want %d and %d",
			m.Name, at[Train], at[Test], m.Train, m.Test)
	}
	return m.checkDrawShards()
}

// checkShape checks everything except the shards and the sums of pixels.
func (m Manifest) checkShape() error {
	if !ValidName(m.Name) {
		return fmt.Errorf("manifest: name %q: want 1 to 64 characters of a to z, 0 to 9 and -", m.Name)
	}
	leastTrain := 1
	if m.whole {
		leastTrain = 0
	}
	for _, bound := range []struct {
		what             string
		value, low, high int
	}{
		{"generator", m.Generator, 0, 1 << 30},
		{"train", m.Train, leastTrain, maxExamples},
		{"unlabelled", m.Unlabelled, 0, max(0, m.Train-1)},
		{"val", m.Val, 0, maxExamples},
		{"test", m.Test, 0, maxExamples},
		{"classes", m.Classes, 1, min(maxClasses, m.Kind().MaxOutputs())},
		{"number_rows", m.NumberRows, 0, maxExamples},
		{"channels", m.Channels, 1, maxChannels},
		{"height", m.Height, 1, maxSide},
		{"width", m.Width, 1, maxSide},
	} {
		if bound.value < bound.low || bound.value > bound.high {
			return fmt.Errorf("manifest of %q: %s is %d: want %d to %d", m.Name, bound.what, bound.value, bound.low, bound.high)
		}
	}
	for _, v := range []*Aside{m.Validation, m.ValAside} {
		if v != nil && (v.Of10000 < 1 || v.Of10000 >= ValidationUnit) {
			return fmt.Errorf("manifest of %q: %d of %d examples set aside: want less than all, and more than none", m.Name, v.Of10000, ValidationUnit)
		}
	}
	if err := m.checkKind(); err != nil {
		return fmt.Errorf("manifest of %q: %w", m.Name, err)
	}
	if m.ImageBytes() > maxImageBytes {
		return fmt.Errorf("manifest of %q: images of %d × %d × %d: at most %d bytes each", m.Name, m.Channels, m.Height, m.Width, maxImageBytes)
	}
	if len(m.ClassNames) != 0 && len(m.ClassNames) != m.Classes {
		return fmt.Errorf("manifest of %q: %d class names for %d classes: want as many, or none", m.Name, len(m.ClassNames), m.Classes)
	}
	for _, name := range m.ClassNames {
		if name == "" || len(name) > dataset.MaxClassName || !utf8.ValidString(name) {
			return fmt.Errorf("manifest of %q: class name %.80q: want 1 to %d bytes of UTF-8", m.Name, name, dataset.MaxClassName)
		}
	}
	return nil
}

// checkKind checks the fields that only some sets have.
func (m Manifest) checkKind() error {
	switch {
	case m.ValAside != nil && m.Val == 0:
		return errors.New("a validation split was set aside, but has no examples")
	case m.Fitted != "" && (!m.HasPhotos() || !strings.HasPrefix(m.Fitted, fmt.Sprintf("%dx%d ", m.Height, m.Width))):
		return fmt.Errorf("photos fitted to %.80q: want a set of photos of that size", m.Fitted)
	case m.HasPhotos() && m.Channels != 1 && m.Channels != 3:
		return fmt.Errorf("photos of %d channels: want 1 or 3", m.Channels)
	}
	return cmp.Or(m.Kind().Check(), m.checkLabelSets(), m.checkNumbers(), m.checkFolds(), m.checkDraws(), m.checkTrainAll(), m.Photos.Check(), m.Values.Check())
}

// checkShard checks s. The shards before it list the examples of its split up
// to next.
func (m Manifest) checkShard(s Shard, next int) error {
	if !slices.Contains(shardSplits, s.Split) {
		return fmt.Errorf("split %.80q: want %q or %q, or %q", s.Split, Train, Test, Val)
	}
	total := m.Len(s.Split)
	if sum, err := digest.Parse(s.SHA256); err != nil {
		return err
	} else if sum.String() != s.SHA256 {
		return fmt.Errorf("digest %q: want lower case", s.SHA256)
	}
	if s.First != next {
		return fmt.Errorf("%s examples from %d follow those before %d: want no gap and no overlap", s.Split, s.First, next)
	}
	if s.Count < 1 || s.Count > total-s.First {
		return fmt.Errorf("%d %s examples from %d of %d", s.Count, s.Split, s.First, total)
	}
	if s.Split == Train && s.First < m.Labelled() && s.First+s.Count > m.Labelled() {
		return fmt.Errorf("%d training examples from %d, of which only some have labels: want the unlabelled ones in their own shards", s.Count, s.First)
	}
	return m.format().CheckSize(s.entry())
}

// ValidName reports whether a set may have this name.
func ValidName(name string) bool {
	for _, c := range name {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return false
		}
	}
	return name != "" && len(name) <= 64
}

// ForRecipe returns the set's description in a recipe.
func (m Manifest) ForRecipe() job.Data {
	return job.Data{
		Name: m.Name, Manifest: m.Digest().String(), Train: m.Train, Val: m.Val, Test: m.Test,
		Classes: m.Classes, Channels: m.Channels, Height: m.Height, Width: m.Width, Photos: m.Photos, ValShare: m.valShare(), Target: m.Target,
		Unlabelled: m.Unlabelled, LabelledManifest: m.labelledDigest(), Folds: m.Folds, Values: m.Values, Exact: m.Exact, Draws: m.Draws, TrainAll: m.TrainAll,
	}
}
