package data

import (
	"context"
	"errors"
	"fmt"

	"convoy/data/imagefile"
	"convoy/data/internal/formats"
	"convoy/data/internal/photo"
	"convoy/data/internal/resize"
	"convoy/data/internal/similar"
	"convoy/internal/system/host"
)

// Examination is what Examine has found.
type Examination struct {
	Train, Val, Test int // readable examples
	Classes          int
	Findings         []Finding // the serious ones first
	Notes            []string  // see Set
}

// Finding is one kind of fault, with all its cases.
type Finding struct {
	Kind            string
	Serious         bool // it falsifies results or prevents training
	Summary, Remedy string
	Cases           []Case
}

// These are the kinds of findings.
const (
	FoundUnreadable      = "unreadable"
	FoundAcrossSplits    = "copies_across_splits"
	FoundDifferentLabels = "different_labels"
	FoundWithinSplit     = "copies_within_split"
	FoundUntrainedClass  = "untrained_classes"
	FoundUntestedClass   = "untested_classes"
	FoundTinyClass       = "tiny_classes"
	FoundImbalance       = "imbalance"
	FoundOddSize         = "odd_sizes"
	FoundBlank           = "blank"
)

// Case is one instance of a Finding: a group of duplicates, an image, a class or a file.
type Case struct {
	Detail string
	Images []Located // none for a class or an unreadable file
}

// Located says which example an image is.
type Located struct {
	Split         string
	Index         int    // in the split
	File          string // see Set.Files; "" if it is unknown
	Classes       []string
	Height, Width int // pixels
}

// Examine looks for faults in the set called name: duplicates and near-duplicates, tiny or
// missing classes, odd sizes, blank images and unreadable files. It reads the files as they are,
// and sets no examples aside. Images may have any size. It uses only the options Format, Nested,
// Table, Scratch and Progress.
func Examine(ctx context.Context, name, dir string, o Options) (found Examination, err error) {
	o = Options{Format: o.Format, Nested: o.Nested, Table: o.Table, Scratch: o.Scratch, Progress: o.Progress, Whole: true, Background: imagefile.White}
	files, err := readToExamine(ctx, name, dir, o)
	if err != nil {
		return found, err
	}
	defer func() { err = errors.Join(err, files.Close()) }()
	e := examined{about: describe(files), files: files}
	e.about.Train, e.about.Val, e.about.Test = files.Train.Len(), files.Val.Len(), files.Test.Len()
	e.names = e.about.NamesOfClasses()
	if err := e.print(ctx, o.Progress); err != nil {
		return found, fmt.Errorf("data set %q: %w", name, err)
	}
	advance := begin(o.Progress, StageCompare, similar.Steps)
	if e.groups, err = similar.Find(ctx, e.prints, func() { advance(1) }); err != nil {
		return found, err
	}
	return Examination{e.about.Train, e.about.Val, e.about.Test, files.Classes, e.findings(), files.Notes}, nil
}

// readToExamine returns a set's examples. Those from image files are prints.
func readToExamine(ctx context.Context, name, dir string, o Options) (files formats.Set, err error) {
	if !Builtin(name) && !IsImported(dir) {
		reader := o.forReader()
		reader.Summary = func(m resize.Planes) []byte {
			p := similar.PrintOf(m)
			return p[:]
		}
		if err = o.check(); err == nil {
			files, err = formats.Read(ctx, name, dir, reader)
		}
		if err != nil {
			return files, fmt.Errorf("data set %q: %w", name, err)
		}
		return files, nil
	}
	set, err := Stream(ctx, name, dir, o)
	if err != nil {
		return files, err
	}
	advance := begin(o.Progress, StageLabels, set.Manifest.examples())
	if files, err = set.asFiles(ctx, func(string, []byte) { advance(1) }); err != nil {
		return files, errors.Join(err, set.Close())
	}
	return files, nil
}

// examined is a set with the prints of its images, in the order of splits.
type examined struct {
	about  Manifest
	names  []string // of the classes
	files  formats.Set
	prints []similar.Print
	groups similar.Groups
}

// examineBytes is about the memory that an example needs while its set is examined.
const examineBytes = 640

func (e *examined) print(ctx context.Context, p Progress) error {
	m := e.about
	if err := host.Afford(fmt.Sprintf("comparing %d images", m.examples()), int64(m.examples())*examineBytes, "check them on another machine"); err != nil {
		return err
	}
	e.prints = make([]similar.Print, m.examples())
	advance := begin(p, StageThumbnails, len(e.prints))
	for _, split := range splits {
		prints := e.prints[m.start(split):]
		err := eachImage(ctx, e.files.Split(split), m.ImageBytes(), advance, func(i int, stored []byte) (err error) {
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
	m := e.about
	switch {
	case e.files.Summarised:
		return similar.Print(stored), nil
	case !m.HasPhotos():
		return similar.PrintOf(resize.Planes{Pixels: stored, Channels: m.Channels, Height: m.Height, Width: m.Width}), nil
	}
	w := photoWorks.Get().(*photoWork)
	defer photoWorks.Put(w)
	if err := photo.Decode(&w.whole, stored, m.Channels); err != nil {
		return p, err
	}
	return similar.PrintOf(w.whole), nil
}

// example returns the split of an image, and its label.
func (e *examined) example(at int) (split string, label int32) {
	split, i := e.about.place(at)
	return split, e.files.Split(split).Labels[i]
}

// caseOf returns a case with these images.
func (e *examined) caseOf(detail string, images ...int) Case {
	c := Case{Detail: detail}
	for _, at := range images {
		var l Located
		l.Split, l.Index = e.about.place(at)
		l.Height, l.Width = e.prints[at].Size()
		split := e.files.Split(l.Split)
		if split.Files != nil {
			l.File = split.Files[l.Index]
		}
		for _, class := range e.about.ClassesOf(int(split.Labels[l.Index])) {
			l.Classes = append(l.Classes, e.names[class])
		}
		c.Images = append(c.Images, l)
	}
	return c
}
