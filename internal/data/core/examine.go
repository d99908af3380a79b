package core

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/data/check"
	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/split"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// Examination is what an examination has found.
type Examination struct {
	Train, Val, Test int // readable examples
	Classes          int
	Findings         []Finding // the serious ones first
	Notes            []string  // see Set
	Overview         Overview
	Target           string         // as in Manifest
	LeftOut          map[string]int // counts the images that are not examples, by the reason
}

// Finding is one kind of fault, with all its cases.
type Finding struct {
	Kind            string // a constant of package check, or the name of one of Set.Warnings
	Serious         bool   // it falsifies results or prevents training
	Summary, Remedy string
	Cases           []Case
}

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
	Height, Width int          // pixels
	Values        []NamedValue // for regression
}

// ToExamine returns the options by which a set is read for an examination.
func ToExamine(o Options) Options {
	return Options{Format: o.Format, Nested: o.Nested, SkipBroken: o.SkipBroken, Table: o.Table, Layout: o.Layout, Scratch: o.Scratch, Progress: o.Progress, Whole: true, Background: imagefile.White}
}

// ExamineFiles examines the set that read returns. o comes from ToExamine.
func ExamineFiles(ctx context.Context, name string, read Reader, o Options) (Examination, error) {
	var files dataset.Set
	err := o.check()
	if err == nil {
		prints := o.forReader()
		prints.Summary = check.Summary
		files, err = read(prints)
	}
	if err != nil {
		return Examination{}, fmt.Errorf("data set %q: %w", name, err)
	}
	return examine(ctx, name, files, nil, o)
}

// ExamineStored examines a built-in or imported set, and closes it. o comes from ToExamine.
func ExamineStored(ctx context.Context, name string, stored *Set, o Options) (Examination, error) {
	files, err := AsFiles(ctx, stored, o.Progress)
	if err != nil {
		return Examination{}, err
	}
	return examine(ctx, name, files, stored, o)
}

// examine looks for faults in files, and closes them. stored is the set itself if that is built in or
// imported. Otherwise the examples from image files are prints.
func examine(ctx context.Context, name string, files dataset.Set, stored *Set, o Options) (found Examination, err error) {
	defer func() { err = errors.Join(err, files.Close()) }()
	files.Reconcile()
	m, n := describe(files), files.Counts()
	m.measure(toMeasure(files))
	names := m.NamesOfClasses()
	if stored != nil {
		files.Notes.Add(o.reading().Unused()...)
	}
	groups, err := examineGroups(ctx, &files, stored, o)
	if err != nil {
		return found, fmt.Errorf("data set %q: %w", name, err)
	}
	findings, prints, err := check.Examine(ctx, files, names, groups, o.forReader().Begin)
	if err != nil {
		return found, fmt.Errorf("data set %q: %w", name, err)
	}
	told := toldBy(files)
	for _, w := range told.Warnings {
		if at := slices.IndexFunc(findings, func(f check.Finding) bool { return f.Kind == check.Outlier }); at >= 0 && w.Plain().Name == check.Outlier {
			// The finding has the cases, and the warning knows the flags.
			findings[at].Serious = findings[at].Serious || w.Unanswered
			findings[at].Remedy = text.If(len(w.Choices) > 0, "correct any typing errors and other units; ") + w.Remedy()
			continue
		}
		findings = append(findings, check.Finding{Kind: w.Plain().Name, Serious: w.Unanswered, Summary: printable.Text(w.Finding), Remedy: w.Remedy()})
	}
	locate := func(at int) (l Located) {
		l.Split, l.Index = n.Locate(at)
		l.Height, l.Width = prints[at].Size()
		examples := files.Split(l.Split)
		if examples.Files != nil {
			l.File = examples.Files[l.Index]
		}
		l.Classes, l.Values = Named(files.Targets.Value(int(examples.Labels[l.Index])), names)
		return l
	}
	return Examination{n.Train, n.Val, n.Test, m.Classes, lists.Map(findings, func(f check.Finding) Finding {
		return Finding{f.Kind, f.Serious, f.Summary, f.Remedy, lists.Map(f.Cases, func(c check.Case) Case { return Case{c.Detail, lists.Map(c.Images, locate)} })}
	}), told.Notes, overviewOf(m, files), m.Target, countLeftOut(files.LeftOut)}, nil
}

// examineGroups looks for groups in several splits. It takes the
// arguments of examine.
func examineGroups(ctx context.Context, files *dataset.Set, stored *Set, o Options) (f check.Finding, err error) {
	var groupings []split.Grouping
	aside := false
	if stored == nil {
		groupings, err = split.GroupingsOf(files, o.Table.GroupColumn, o.Layout.GroupPattern, o.Rules)
	} else if stored, err = stored.withGroups(o); err == nil {
		groupings, _ = split.Adopt(stored.groupings, split.AllFiles(*files))
		aside = stored.Manifest.setAside(stored.Leaks.Grouped)
	}
	if err == nil {
		f, err = check.Groups(ctx, *files, groupings, split.Aside{Of10000: defaultValidation}, aside)
	}
	return f, err
}
