// Package dataset has what the readers of data sets get and return: options, labelled images, splits
// and limits. It reads no file, so code that only uses sets links no reader.
package dataset

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/data/resize"
	"convoy/internal/job/coding"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/job"
)

// Shape is the size of an image.
type Shape struct{ Channels, Height, Width int }

// Bytes returns the size of the image's pixels.
func (s Shape) Bytes() int { return s.Channels * s.Height * s.Width }

func (s Shape) String() string {
	return fmt.Sprintf("%d×%d %s", s.Height, s.Width, Plural(s.Channels, "grey", "RGB"))
}

// Examples is a list of labelled images, whose pixels are read on demand.
type Examples struct {
	Labels []int32
	// Image writes image i into pixels, channel by channel. It is safe for
	// concurrent use.
	Image func(i int, pixels []byte) error
	// Sizes has the bytes of each image if they are stored photos, which Image then
	// writes instead of pixels. Otherwise it is nil.
	Sizes []int32
	// Fitted returns the fitted form of stored photo i, as photo.Join takes it. It is empty if the reduced
	// photo gives the same, or the original is lost. Call it only if the set has a Fit.
	// Goroutines may call it for different photos.
	Fitted func(i int) ([]byte, error)
	// Files has the path of each image below the set's folder, or is nil.
	Files []string
	// Rows takes the place of Files for images without names, or is nil.
	Rows []Row
	// Copies says which images are copies of each other, also across splits. It is nil if they were not compared.
	Copies []Copy
	// Original decodes the file of image i again, if the set is Summarised. It may be as from similar.Reduced.
	Original func(i int) (resize.Planes, error)
}

// A Copy has the numbers that an image shares with its exact duplicates, and with its near-duplicates too.
type Copy struct {
	Equal, Near int32
	// Chained says that so many images have this Near that they must look alike for another reason, such as a
	// fixed camera.
	Chained bool
}

// Len returns the number of examples.
func (e Examples) Len() int { return len(e.Labels) }

// Read writes example i into pixels and returns its label.
func (e Examples) Read(i int, pixels []byte) (int, error) {
	return int(e.Labels[i]), e.Image(i, pixels)
}

// Each calls see with the stored bytes of every image, on all cores. size is that of an
// image that is not a photo.
func (e Examples) Each(ctx context.Context, size int, advance func(int), see func(i int, stored []byte) error) error {
	const run = 256 // images that a goroutine reads in order
	return threads.ForRanges(ctx, e.Len(), run, e.Len(), func(first, end int) error {
		stored := make([]byte, size)
		defer advance(end - first)
		for i := first; i < end; i++ {
			if e.Sizes != nil {
				stored = resize.Sized(stored, int(e.Sizes[i]))
			}
			if err := e.Image(i, stored); err != nil {
				return err
			}
			if err := see(i, stored); err != nil {
				return err
			}
		}
		return nil
	})
}

// Set is a data set as its files have it.
type Set struct {
	Shape
	Classes     int
	ClassNames  []string // one for each class, or none
	Targets     Targets
	Train, Test Examples // Test is empty if the files have no test examples
	Val         Examples // empty unless the files have validation examples beside the test examples
	// Draws is empty unless each training example has several stored versions, of which Train has the first.
	// It has draw 1 of all training examples in their order, then draw 2, and so on.
	Draws Examples
	// Side is not 0 if the images are photos. Shape has the size that they were reduced for.
	Side        int
	Fit         string      // the preprocess.FitName for which Examples.Fitted works, or ""
	Values      job.Values  // that the images were read with
	Exact       bool        // as in a manifest
	TrainAll    bool        // the files ask that none of their examples is held out
	Summarised  bool        // the images are the results of Options.Summary
	Transparent bool        // some images were put on the background
	TestFolder  string      // the folder with the test examples, if they came from one
	Skipped     []string    // files that could not be read, with the reasons
	Remedies    []string    // for those of Skipped that are intact: a flag to add, or a converter to install
	Damaged     bool        // whether Skipped has files that none of Remedies helps
	Notes       notice.List // what the reader has found and decided, of any weight
	// Warnings are the cautions that offer other readings of the files.
	Warnings []reading.Warning
	// LabelsFrom says where the labels came from, such as "the column dx of metadata.csv".
	LabelsFrom string
	// Separator, LabelTable, LabelColumn and Corrected are as in data.Set.
	Separator, LabelTable, LabelColumn, Corrected string
	Outputs                                       int        // likewise
	SplitSources                                  job.Layout // likewise
	// Uncorrected has the classes, targets and examples as they are without the corrections, if those must not
	// change how the set is divided. It has the excluded training images too. Otherwise it is nil.
	Uncorrected *Set
	// Attributes are the columns of the tables that name neither files, labels nor splits.
	Attributes []Attribute
	// Ungrouped means that the user has ruled out groups other than those of a pattern.
	Ungrouped bool
	// LabelOrigins says, by their files, where the labels of some images came from if LabelsFrom names several sources.
	LabelOrigins map[string]string
	// Root is the folder to which the names of the files are relative, or "".
	Root string
	// Found names all images that the reader has seen, whatever became of them, or is nil. See Reconcile.
	Found []string
	// LeftOut counts the images that are not examples, and the examples that lack parts.
	LeftOut []LeftOut
	// Subjects has that of each unlabelled image, if Options.Subjects asks for them.
	Subjects []Subject
	// Losses lists the files that are read only in part. With Options.Summary, no note tells of them.
	Losses []Loss
	// Coding says how the image files store their values.
	Coding coding.Files
	// Flat has each image's coding.Look.Flat in the order of Splits, if the set is Summarised. It is nil if all are 0.
	Flat []uint32
	// Close closes the files from which the pixels are read.
	Close func() error
}

// Attribute is a column that says more about the images.
type Attribute struct {
	Name string // as a flag names it
	// Of returns the cell of one of Examples.Files, "" if it has none.
	Of func(file string) string
	// OfOther is Of for an image that is not an example, such as an unlabelled one. It is nil, or known is
	// false, if the set does not tell.
	OfOther func(Other) (cell string, known bool)
	// Note says what was found, for the attribute Patients.
	Note notice.Notice
	// OnlyWarns means that under job.FirstDataRules these Patients stay in one split only if the user names them.
	OnlyWarns bool
	// Cases means that the images with one cell have got their labels from one row. Unless other groups are
	// named, they stay in one split.
	Cases bool
}

// Other is an image outside a set.
type Other struct {
	File string // with slashes, below its own folder
	Subject
}

// Subject is dicomfile.Subject. It is zero for other files.
type Subject struct{ ID, Name, Study string }

// Patients is the name of the attribute that tells the patients of DICOM files apart, by numbers
// that say nothing about them. Unless other groups are named, these stay in one split.
const Patients = "dicom:patient"

// Rows is the name of the attribute that tells the rows of a table apart, if several columns name images.
const Rows = "table:row"

// Draws names Set.Draws where a split is expected. It is not among the Splits, and Counts leaves it out.
const Draws = "draws"

// Split returns the examples of Train, Val, Test or Draws.
func (s Set) Split(name string) Examples {
	return map[string]Examples{Train: s.Train, Val: s.Val, Test: s.Test, Draws: s.Draws}[name]
}

// Counts returns the sizes of the splits.
func (s Set) Counts() Counts { return Counts{s.Train.Len(), s.Val.Len(), s.Test.Len()} }

// Splits lists the splits in the order in which a set's examples are numbered and stored.
var Splits = []string{Train, Val, Test}

// Counts has the number of examples in each split.
type Counts struct{ Train, Val, Test int }

// All returns their sum.
func (c Counts) All() int { return c.Train + c.Val + c.Test }

// Len returns the number of examples in Train, Val or Test.
func (c Counts) Len(split string) int {
	switch split {
	case Train:
		return c.Train
	case Val:
		return c.Val
	}
	return c.Test
}

// Start returns where a split begins among all examples.
func (c Counts) Start(split string) (n int) {
	for _, before := range Splits[:slices.Index(Splits, split)] {
		n += c.Len(before)
	}
	return n
}

// Locate returns the split of one of all examples, and its index there.
func (c Counts) Locate(at int) (split string, i int) {
	for _, split = range Splits {
		if at < c.Len(split) {
			break
		}
		at -= c.Len(split)
	}
	return split, at
}

// These are the limits of a set.
const (
	MaxExamples   = 1 << 28
	MaxClasses    = 1<<16 - 1  // a label has two bytes; the last value is not a label
	MaxClassName  = 256        // bytes
	MaxImageBytes = 16<<20 - 1 // of one example
)

// ErrChanged is the error for files that differ from what they were when their set
// was opened.
var ErrChanged = errors.New("its files have changed while they were read: do not change them meanwhile")

func (s Shape) Planes(pixels []byte) resize.Planes {
	return resize.Planes{Pixels: pixels, Channels: s.Channels, Height: s.Height, Width: s.Width}
}

// FolderNames is Set.LabelsFrom of a set with one folder per class.
const FolderNames = "the folder names"
