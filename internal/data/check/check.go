// Package check finds faults in a data set. Examine is `data check`. A Census is the cheap part that
// runs whenever a set is opened.
package check

import (
	"context"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/data/split"
	"convoy/internal/system/host"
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
// for each class, groups is the result of Groups for groupings, and begin is as in formats.Options.
func Examine(ctx context.Context, files dataset.Set, names []string, groupings []split.Grouping, groups Finding, begin func(stage string, total int) func(int)) (_ []Finding, _ []similar.Print, err error) {
	e := examined{files: files, counts: files.Counts(), names: names, groupings: groupings}
	if err := e.print(ctx, begin(StageThumbnails, e.counts.All())); err != nil {
		return nil, nil, err
	}
	advance := begin(StageCompare, similar.Steps)
	labels := slices.Concat(files.Train.Labels, files.Val.Labels, files.Test.Labels)
	if e.groups, err = similar.Find(ctx, e.prints, labels, e.load, func() { advance(1) }); err != nil {
		return nil, nil, err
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

	groupings []split.Grouping
}

// examineBytes is about the memory that an example needs while its set is examined.
const examineBytes = 664

func (e *examined) print(ctx context.Context, advance func(int)) error {
	if err := host.Afford(fmt.Sprintf("comparing %d images", e.counts.All()), int64(e.counts.All())*examineBytes, "check them on another machine"); err != nil {
		return err
	}
	e.prints = make([]similar.Print, e.counts.All())
	for _, split := range dataset.Splits {
		prints := e.prints[e.counts.Start(split):]
		err := e.files.Split(split).Each(ctx, e.files.Bytes(), advance, func(i int, stored []byte) (err error) {
			prints[i], err = e.printOf(stored)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *examined) printOf(stored []byte) (p similar.Print, err error) {
	if e.files.Summarised {
		return similar.Print(stored), nil
	}
	m, err := e.decode(stored)
	if err != nil {
		return p, err
	}
	return similar.PrintOf(m), nil
}

func (e *examined) decode(stored []byte) (m resize.Planes, err error) {
	if e.files.Side > 0 {
		err = photo.Decode(&m, stored, e.files.Channels)
		return m, err
	}
	return resize.Planes{Pixels: stored, Channels: e.files.Channels, Height: e.files.Height, Width: e.files.Width}, nil
}

// load is the set's similar.Loader.
func (e *examined) load(at int) (resize.Planes, error) {
	split, i := e.counts.Locate(at)
	examples, size := e.files.Split(split), e.files.Bytes()
	if e.files.Summarised {
		return examples.Original(i)
	} else if examples.Sizes != nil {
		size = int(examples.Sizes[i])
	}
	stored := make([]byte, size)
	if err := examples.Image(i, stored); err != nil {
		return resize.Planes{}, err
	}
	return e.decode(stored)
}

// example returns the split of an image, and its label.
func (e *examined) example(at int) (split string, label int32) {
	split, i := e.counts.Locate(at)
	return split, e.files.Split(split).Labels[i]
}
