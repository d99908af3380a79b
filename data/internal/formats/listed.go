package formats

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"unicode/utf8"

	"convoy/internal/jobs/reading"
)

// listing is a set as a list of image files with their labels.
type listing struct {
	from      fs.FS  // opens the files, which must implement io.ReaderAt
	root      string // the folder, for messages
	classes   []string
	labelSets [][]int32 // as in Set
	files     []file    // with path, split and label
	// testFolder and valFolder hold these splits. They are "" if no folder does.
	testFolder, valFolder string
	notes                 []string
	testChosen            bool           // Options.TestSplit has been obeyed
	tables                []string       // that were read, or tried
	missing               []string       // files that rows name
	deeper                *reading.Doubt // if folders inside the classes may be the real ones

	// These are as in Set.
	departs    bool
	attributes []Attribute
	labelsFrom string
	reading    reading.Reading
}

// file is an image file of a set. scan fills in what decoding it shows.
type file struct {
	path  string // its name in the listing's files
	split string // Train, Val or Test
	label int    // index into the label sets if there are any, else into the classes
	kept  decoded
	read
	err error
}

// readListed makes a set of the listed images. It sorts each split by label and otherwise keeps
// the order, so the same images give the same set as in folders of classes.
// The caller checks with affordExamples that the list fits into memory.
func readListed(ctx context.Context, s *listing, o request) (Set, error) {
	if err := cmp.Or(s.checkLimits(o.Options), s.chooseSplits(o.Options)); err != nil {
		return Set{}, err
	}
	slices.SortStableFunc(s.files, func(a, b file) int {
		return cmp.Or(slices.Index(Splits, a.split)-slices.Index(Splits, b.split), a.label-b.label)
	})
	set, err := s.scan(ctx, o)
	set.Attributes, set.LabelsFrom, set.Reading = s.attributes, s.labelsFrom, s.reading
	return set, err
}

func (s *listing) checkLimits(o Options) error {
	switch {
	case len(s.files) == 0:
		return fmt.Errorf("%s holds no images with labels: name the folder of a data set", s.root)
	case len(s.files) > MaxExamples:
		return fmt.Errorf("%s holds %d files: at most %d are read", s.root, len(s.files), MaxExamples)
	case len(s.classes) > MaxClasses:
		return fmt.Errorf("%s holds %d classes: at most %d are read", s.root, len(s.classes), MaxClasses)
	case len(s.classes) == 1 && s.labelSets == nil && !o.Whole:
		return fmt.Errorf("%s holds only one class, %s: a network needs at least two to tell apart", s.root, s.classes[0])
	}
	for _, name := range s.classes {
		if !validClass(name) {
			return fmt.Errorf("class %.80q in %s: a class's name has 1 to %d bytes of UTF-8: rename the class", name, s.root, MaxClassName)
		}
	}
	return nil
}

func validClass(name string) bool {
	return name != "" && len(name) <= MaxClassName && utf8.ValidString(name)
}

// chooseSplits decides which examples are for the test, as layout does among folders.
func (s *listing) chooseSplits(o Options) error {
	want, _ := splitOf(o.TestSplit)
	switch {
	case o.TestSplit != "" && (want == Train || s.inSplit(want) == 0):
		return fmt.Errorf("%s has no labelled examples of a split called %s to test on: leave out the test split", s.root, o.TestSplit)
	case s.inSplit(Train) == 0 && !o.Whole:
		return fmt.Errorf("%s holds no training examples: call their split train", s.root)
	case want == Val || s.inSplit(Test) == 0:
		s.leaveOut(Test, "the test examples are not used, since --test-split chose the validation examples")
		for i, f := range s.files {
			if f.split == Val {
				s.files[i].split = Test
			}
		}
		s.testFolder, s.valFolder = s.valFolder, ""
	case o.NoVal:
		s.leaveOut(Val, "the validation examples are not used: "+withoutVal)
		s.valFolder = ""
	}
	return nil
}

// leaveOut removes a split, with a note if it has files.
func (s *listing) leaveOut(split, note string) {
	if s.inSplit(split) > 0 {
		s.files = slices.DeleteFunc(s.files, func(f file) bool { return f.split == split })
		s.notes = append(s.notes, note)
	}
}

// inSplit returns the number of files in a split.
func (s *listing) inSplit(split string) int {
	n, _ := s.count(func(f *file) bool { return f.split == split })
	return n
}
