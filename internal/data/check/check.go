// Package check finds faults in a data set. Examine is `data check`. A Census is the cheap part that
// runs whenever a set is opened.
package check

import (
	"context"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/data/split"
)

// Finding is data.Finding, with numbers for its images.
type Finding struct {
	Kind            string
	Serious         bool
	Summary, Remedy string
	Cases           []Case
}

// Case is one instance of a Finding.
type Case struct {
	Detail string
	Images []int // see dataset.Counts.Locate
}

// These are the kinds of findings.
const (
	Unreadable      = "unreadable"
	PartlyRead      = "partly_read"
	AcrossSplits    = "copies_across_splits"
	SharedGroups    = "groups_across_splits"
	DifferentLabels = "different_labels"
	WithinSplit     = "copies_within_split"
	LookAlike       = "look_alike"
	UntrainedClass  = "untrained_classes"
	UntestedClass   = "untested_classes"
	TinyClass       = "tiny_classes"
	Imbalance       = "imbalance"
	OddSize         = "odd_sizes"
	Blank           = "blank"
)

// These are the stages that Examine reports.
const (
	StageThumbnails = "making thumbnails"
	StageCompare    = "comparing images"
)

// Summary is the formats.Options.Summary with which Examine wants image files to be read.
func Summary(m resize.Planes) []byte {
	p := similar.PrintOf(m)
	return p[:]
}

// Examine returns a set's faults, the serious ones first, and the print of each image. names has one
// for each class, groups is the result of Groups, and begin is as in formats.Options.
func Examine(ctx context.Context, files dataset.Set, names []string, groups Finding, begin func(stage string, total int) func(int)) (_ []Finding, _ []similar.Print, err error) {
	e := examined{files: files, counts: files.Counts(), names: names}
	if e.prints, err = split.Prints(ctx, files, "check them on another machine", begin(StageThumbnails, e.counts.All())); err != nil {
		return nil, nil, err
	}
	if e.groups, err = split.Compare(ctx, files, e.prints, begin(StageCompare, e.counts.All())); err != nil {
		return nil, nil, err
	}
	e.chains = split.LongChains(e.groups, slices.Concat(files.Train.Labels, files.Val.Labels, files.Test.Labels), files.Targets.Exclusive())
	for _, at := range slices.Concat(e.chains...) { // as in a job, only their exact duplicates count as copies
		e.groups.Near[at] = e.groups.Equal[at]
	}
	return e.findings(groups), e.prints, nil
}

// examined is a set with the prints of its images, in the order of dataset.Splits.
type examined struct {
	counts dataset.Counts
	names  []string // of the classes
	files  dataset.Set
	prints []similar.Print
	groups similar.Groups
	chains [][]int32 // see split.LongChains
}

// example returns the split of an image, and its label.
func (e *examined) example(at int) (split string, label int32) {
	split, i := e.counts.Locate(at)
	return split, e.files.Split(split).Labels[i]
}
