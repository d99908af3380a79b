// Package decode makes a data set of a list of labelled image files. It chooses their size, decodes them
// on all cores and reports those that cannot be read. It does not know how the labels were found.
//
// broken.go chooses the files that --skip-broken leaves out. outside.go lets one run of an
// installed converter serve all stages.
//
// fitted.go fits held-out photos with the code that prepares a prediction's file, so inference
// gives the scores of an evaluation. For a model with reduced photos, a prediction repeats the
// import instead.
package decode

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
)

// List is a set as a list of image files with their labels.
type List struct {
	From    fs.FS  // opens the files, which must implement io.ReaderAt
	Root    string // the folder, for messages
	Classes []string
	Targets dataset.Targets
	Files   []File // with path, split and label
	// TestFolder and ValFolder hold these splits. They are "" if no folder does.
	TestFolder, ValFolder string
	Notes                 notice.List
	TrainAll              bool // as in dataset.Set
	// Prepared is nil unless the set is exact. It reports whether a file's pixels must stay as they are.
	Prepared func(path string) bool

	outside        *outside // set by scan
	windowWarnings []reading.Warning
	unusedSplit    []string // the files that chooseSplits has removed, with slashes
	uncorrected    *List    // has the former classes, and as its Files the excluded ones; see Correct
}

// File is an image file of a set. scan fills in what decoding it shows.
type File struct {
	Path       string // its name in the listing's files
	Split      string // Train, Val or Test, or Draws in the order of dataset.Set.Draws
	Label      int    // as the Targets explain it
	LabelFrom  string // its source, if the list has several
	before     uncorrected
	kept       decoded
	jpeg, deep bool // by its header
	read
	err error
}

// Name returns the path as dataset.Examples.Files has it.
func (f File) Name() string { return filepath.ToSlash(f.Path) }

// Read makes a set of the listed images. Unless o.InOrder, it sorts each split by label and otherwise
// keeps the order, so the same images give the same set as in folders of classes.
// The caller checks with dataset.AffordExamples that the list fits into memory.
func Read(ctx context.Context, s *List, o tree.Request) (dataset.Set, error) {
	if err := cmp.Or(s.checkLimits(o.Options), s.chooseSplits(o.Options)); err != nil {
		return dataset.Set{}, err
	}
	s.sort(o.Options)
	return s.scan(ctx, o)
}

func (s *List) sort(o dataset.Options) {
	slices.SortStableFunc(s.Files, func(a, b File) int {
		bySplit := slices.Index(dataset.Splits, a.Split) - slices.Index(dataset.Splits, b.Split)
		if o.InOrder {
			return bySplit
		}
		return cmp.Or(bySplit, a.Label-b.Label)
	})
}

// Check returns the error that Read would give before it opens a file.
func (s List) Check(o dataset.Options) error {
	s.Files, s.Notes = slices.Clone(s.Files), nil
	return cmp.Or(s.checkLimits(o), s.chooseSplits(o), s.checkAside(o))
}

func (s *List) checkLimits(o dataset.Options) error {
	switch {
	case len(s.Files) == 0:
		return fmt.Errorf("%s holds no images with labels: name the folder of a data set", s.Root)
	case len(s.Files) > dataset.MaxExamples:
		return fmt.Errorf("%s holds %d files: at most %d are read", s.Root, len(s.Files), dataset.MaxExamples)
	case len(s.Classes) > dataset.MaxClasses:
		return fmt.Errorf("%s holds %d classes: at most %d are read", s.Root, len(s.Classes), dataset.MaxClasses)
	case len(s.Classes) == 1 && s.Targets.Exclusive() && !o.Whole:
		return fmt.Errorf("%s holds only one class, %s: a network needs at least two to tell apart", s.Root, s.Classes[0])
	}
	for _, name := range s.Classes {
		if !ValidClass(name) {
			return fmt.Errorf("class %.80q in %s: a class's name has 1 to %d bytes of UTF-8: rename the class", name, s.Root, dataset.MaxClassName)
		}
	}
	return nil
}

func ValidClass(name string) bool {
	return name != "" && len(name) <= dataset.MaxClassName && utf8.ValidString(name)
}

// chooseSplits decides which examples are for the test, as layout does among folders.
func (s *List) chooseSplits(o dataset.Options) error {
	want, _ := dataset.SplitOf(o.TestSplit)
	switch {
	case o.TestSplit != "" && (want == dataset.Train || s.InSplit(want) == 0):
		return fmt.Errorf("%s has no labelled examples of a split called %s to test on: leave out the test split", s.Root, o.TestSplit)
	case s.InSplit(dataset.Train) == 0 && !o.Whole:
		return fmt.Errorf("%s holds no training examples: call their split train", s.Root)
	case want == dataset.Val || s.InSplit(dataset.Test) == 0:
		s.leaveOut(dataset.Test, notice.Detailf("unused_split", "the test examples are not used, since --test-split chose the validation examples"))
		for i, f := range s.Files {
			if f.Split == dataset.Val {
				s.Files[i].Split = dataset.Test
			}
		}
		s.TestFolder, s.ValFolder = s.ValFolder, ""
	case o.NoVal:
		s.leaveOut(dataset.Val, notice.Notef("unused_split", "the validation examples are not used: %s", dataset.WithoutVal))
		s.ValFolder = ""
	}
	return nil
}

// leaveOut removes a split, with a note if it has files.
func (s *List) leaveOut(split string, note notice.Notice) {
	if s.InSplit(split) > 0 {
		unused := func(f File) bool { return f.Split == split }
		s.unusedSplit = lists.Map(lists.Where(s.Files, unused), File.Name)
		s.Files = slices.DeleteFunc(s.Files, unused)
		s.Notes.Add(note)
	}
}

// InSplit returns the number of files in a split.
func (s *List) InSplit(split string) int {
	n, _ := s.Count(func(f *File) bool { return f.Split == split })
	return n
}

// Relabel gives each file its value. The Targets keep their kind and names.
func (s *List) Relabel(values []target.Value) {
	var labels []int
	s.Targets, labels = dataset.Tabulate(s.Targets.Kind, s.Targets.Names, values)
	for i, label := range labels {
		s.Files[i].Label = label
	}
}
