package rules

import (
	"fmt"
	"path/filepath"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/dicomfile"
	"convoy/internal/data/labels"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
)

// listing is a list of labelled files, with how it was found.
type listing struct {
	decode.List
	evidence    *evidence // what the rules have seen; nil if tables of --train-from and the like have all labels
	tables      []*labelTable
	tried       map[string]bool      // the tables of which the notes tell
	missing     []string             // files that rows name
	lost        []string             // the classes that only those rows have
	unlabelled  []string             // images whose paths give no number to predict
	ambiguities []*reading.Ambiguity // that the readers have passed, and that doubts.go settles
	spools      []func() error       // copy images out of their tables

	subjects map[string]dicomfile.Subject // as in cache

	paired func() (derived, versions []*kind) // see partners

	// These are for class folders.
	testChosen bool   // Options.TestSplit has been obeyed
	unclear    bool   // as in layout
	unfitVal   string // the validation folder, if its classes keep it from being read

	labelsFrom, separator string // as in dataset.Set
	recorded              string // dataset.Set.LabelTable
}

// forDecoding returns o without what s has obeyed.
func (s *listing) forDecoding(o tree.Request) tree.Request {
	if s.testChosen {
		o.TestSplit = ""
	}
	return o
}

// byRows reports whether rows name the images one by one, so that none is there by accident.
func (s *listing) byRows() bool {
	return len(s.tables) > 0 && s.tables[0].ending == "" && s.tables[0].keyed == nil
}

// around returns the folder that holds all files, with a separator at its end, or "".
func (s *listing) around() string {
	if len(s.Files) == 0 {
		return ""
	}
	around := filepath.Dir(s.Files[0].Path) + string(filepath.Separator)
	for _, f := range s.Files {
		for !strings.HasPrefix(f.Path, around) {
			around, _ = filepath.Split(around[:len(around)-1])
		}
	}
	return around
}

// noteAlike names class folders that differ only in letter case or spaces.
func (s *listing) noteAlike() notice.List {
	var pairs []string
	folded := map[string]string{}
	for _, class := range s.Classes {
		if other, found := folded[labels.Fold(class)]; found {
			pairs = append(pairs, fmt.Sprintf("%q and %q", other, class))
		}
		folded[labels.Fold(class)] = class
	}
	if len(pairs) == 0 || len(s.tables) > 0 {
		return nil
	}
	return notice.List{notice.Notef("similar_classes", "these are different classes: %s", few(pairs))}
}

// checkLearnable returns an error if the network would be tested on a class that it cannot learn.
func (s *listing) checkLearnable(o dataset.Options) error {
	if o.Whole || !s.Targets.Exclusive() || s.InSplit(dataset.Train) == 0 {
		return nil
	}
	for class, n := range s.Counts() {
		if n == 0 {
			_, first := s.Count(func(f *decode.File) bool { return f.Label == class })
			return fmt.Errorf("in %s, no training image has the class %.80q of %s: name each class alike in all splits, or leave such images out with --exclude", s.Root, s.Classes[class], first)
		}
	}
	return nil
}
