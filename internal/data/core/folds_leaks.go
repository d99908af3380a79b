package core

import (
	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
)

// FoldLeaks counts the examples of a cross-validation that are not independent of the other folds.
type FoldLeaks struct {
	Counted      bool // InFolds has dealt the folds, and filled in the other fields
	Copies, Near int  // with a duplicate, or else a near-duplicate, in another fold
	Grouped      int  // whose suspected group has examples in another fold
	GroupFlag    string
	Taught       int // have trained the job's teacher
}

// foldLeaks counts what the folds divide. copies and files are those of the examples, or nil.
func foldLeaks(foldOf []byte, copies []dataset.Copy, groupings []split.Grouping, files []string) FoldLeaks {
	l := FoldLeaks{Counted: true, Copies: divided(foldOf, split.FirstDuplicates(copies))}
	l.Near = max(0, divided(foldOf, split.FirstCopies(copies))-l.Copies)
	for _, g := range groupings {
		if n := divided(foldOf, g.First(files)); n > l.Grouped {
			l.Grouped, l.GroupFlag = n, g.Flag()
		}
	}
	return l
}

// divided counts the examples whose unit is in several folds. first has the first example of each one's unit.
func divided(foldOf []byte, first []int32) (n int) {
	several := make([]bool, len(first))
	for i, f := range first {
		several[f] = several[f] || foldOf[i] != foldOf[f]
	}
	for _, f := range first {
		if several[f] {
			n++
		}
	}
	return n
}
