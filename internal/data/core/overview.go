package core

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// Overview says how a set's files were understood, so that a person can notice a wrong reading.
type Overview struct {
	LabelsFrom string   // see Set
	Names      []string // of the classes
	Counts     []int    // the examples of each class, in all splits
	Samples    []Sample // a few files with different labels; none if the examples have no names
	Spreads    []Spread // for regression, in place of Counts
}

// Sample is a file and its classes.
type Sample struct {
	File    string
	Classes []string
	Values  []NamedValue // for regression
}

// These limit what an overview shows.
const (
	shownSamples = 3
	shownClasses = 12
	shownTargets = 4
	shownName    = 40 // columns
)

// Overview reads the labels of all splits, as Labels does. It leaves out unlabelled examples.
func (s *Set) Overview(ctx context.Context) (Overview, error) {
	s = Labelled(s)
	table, err := TargetsOf(ctx, s)
	if err != nil {
		return Overview{}, err
	}
	m, files := s.Manifest, dataset.Set{LabelsFrom: s.LabelsFrom}
	m.Numbers = table.Numbers
	for i, e := range []*dataset.Examples{&files.Train, &files.Val, &files.Test} {
		if m.distinct().Len(dataset.Splits[i]) == 0 {
			continue
		}
		if e.Labels, err = s.Labels(ctx, dataset.Splits[i]); err != nil {
			return Overview{}, err
		}
		e.Files, _ = s.Files(dataset.Splits[i]) // a set can be used without its list of names
	}
	return overviewOf(m, files), nil
}

func overviewOf(m Manifest, files dataset.Set) Overview {
	o := Overview{LabelsFrom: files.LabelsFrom, Names: m.NamesOfClasses(), Counts: make([]int, m.Classes-m.numericTargets()), Spreads: m.Spreads()}
	table := m.table()
	var labels []int32 // in the order in which they first occur
	last := map[int32]string{}
	for _, split := range dataset.Splits {
		e := files.Split(split)
		for i, label := range e.Labels {
			for _, class := range table.Value(int(label)).Classes {
				o.Counts[class]++
			}
			if e.Files == nil || len(o.Spreads) > 0 && split != Train { // the spreads are those of the training examples
				continue
			}
			if last[label] == "" {
				labels = append(labels, label)
			}
			last[label] = e.Files[i] // a wrong join of rows and files is often right for the first rows
		}
	}
	slices.Sort(labels)
	n := min(len(labels), shownSamples)
	for i := range n {
		label := labels[i*(len(labels)-1)/max(n-1, 1)]
		classes, values := Named(table.Value(int(label)), o.Names)
		o.Samples = append(o.Samples, Sample{last[label], classes, values})
	}
	return o
}

// Lines returns up to three lines for a terminal.
func (o Overview) Lines() (lines []string) {
	if o.LabelsFrom != "" {
		lines = append(lines, "labels from "+o.LabelsFrom)
	}
	lines = append(lines, o.summary(""))
	if len(o.Samples) > 0 {
		lines = append(lines, "for example: "+o.samples())
	}
	return lists.Map(lines, printable.Text)
}

// Classes has the first two of Lines in one.
func (o Overview) Classes() string {
	return printable.Text(o.summary(text.If(o.LabelsFrom != "", ", from "+o.LabelsFrom)))
}

func (o Overview) summary(from string) string {
	if len(o.Spreads) > 0 {
		return "numbers to predict" + from + ": " + lists.First(lists.Map(o.Spreads, Spread.String), shownTargets) + " in the training examples"
	}
	return "images per class" + from + ": " + o.classes()
}

// Examples lists the samples with their classes. It is empty if there are none.
func (o Overview) Examples() string { return printable.Text(o.samples()) }

// ByFolder reports whether each image's class is the name of its folder.
func (o Overview) ByFolder() bool { return o.LabelsFrom == dataset.FolderNames }

func (o Overview) samples() string {
	return strings.Join(lists.Map(o.Samples, func(s Sample) string {
		return s.File + " → " + cmp.Or(lists.First(layout.Abridged(s.Classes, shownName), shownClasses), lists.First(lists.Map(s.Values, NamedValue.String), shownTargets), "no class")
	}), "; ")
}

// classes lists the first classes with their counts, and gives the range of the others.
func (o Overview) classes() string {
	var listed []string
	for i, name := range layout.Abridged(o.Names[:min(len(o.Names), shownClasses)], shownName) {
		listed = append(listed, fmt.Sprintf("%s (%d)", name, o.Counts[i]))
	}
	all := strings.Join(listed, ", ")
	if rest := o.Counts[len(listed):]; len(rest) > 0 {
		least, most := slices.Min(rest), slices.Max(rest)
		all += fmt.Sprintf(" and %d more (%d%s)", len(rest), least, text.If(most > least, fmt.Sprint(" to ", most)))
	}
	return all
}
