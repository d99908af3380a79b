package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"convoy/internal/data/amend"
	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
)

// Corrected applies corrections to a set that has shards already, such as an imported one. Its splits stay
// as they are. dir is where its tables are looked for. The result is as from Stream, and replaces s.
func Corrected(ctx context.Context, s *Set, dir string, o Options) (_ *Set, err error) {
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("%s: %w", s.Manifest.Title(), err), s.Close())
		}
	}()
	tables, unreadable := corrections.Around(dir, o.Layout.Corrections)
	if recorded, _ := corrections.ParseRecord(o.Corrected); len(recorded) == 0 && len(tables) == 0 && (unreadable == nil || o.Corrected != "") {
		return s, nil
	}
	labelled := Labelled(s)
	before, err := labelsOf(ctx, labelled)
	if err != nil {
		return nil, err
	}
	r, err := amend.Apply(ctx, before, amend.Options{
		Tables: func() ([]*corrections.Table, error) { return tables, unreadable }, Recorded: o.Corrected, Whole: o.Whole,
	})
	if err != nil {
		return nil, err
	}
	s.Warnings = slices.Concat(s.Warnings, r.Warnings)
	Tell(s, r.Notes...)
	if r.Corrected == "" {
		return s, nil
	}
	if s.Manifest.Draws > 0 && !o.Whole {
		return nil, errors.New("corrections cannot change examples with stored draws, because each draw has its own label: add --corrections none")
	}
	labelled.notes, labelled.Warnings = s.notes, s.Warnings
	if n := s.Manifest.Unlabelled; n > 0 {
		Tell(labelled, notice.Notef("unlabelled_left_out", "the %d unlabelled images of %s are left out of the corrected set", n, s.Manifest.Name).
			Advise("name their folder with --unlabelled-data"))
	}
	grouped, err := labelled.withGroups(o) // the new set counts as read from files
	if err != nil {
		return nil, err
	}
	corrected, err := grouped.relabelled(ctx, correction{r.Corrected, r.Classes, r.Classes}, o.Progress)
	if err != nil {
		return nil, err
	}
	if o.Whole || !corrections.IsAfterSplit(r.Corrected) {
		corrected.uncorrected = nil
	}
	return corrected.open(ctx, dataset.SmallBytes())
}

// labelsOf returns the labels of all splits, in the order of dataset.Splits.
func labelsOf(ctx context.Context, s *Set) (amend.Labels, error) {
	m := s.Manifest
	labelled, err := s.labelling(ctx)
	if err != nil {
		return amend.Labels{}, err
	}
	l := amend.Labels{Classes: m.NamesOfClasses()[:labelled.Classes], Targets: labelled.Targets}
	for _, name := range dataset.Splits {
		files, err := s.Files(name)
		if err != nil {
			return l, err
		} else if len(files) < m.Len(name) {
			return l, errors.New("its images have no file names, so corrections cannot name them: add --corrections none")
		}
		labels, err := s.Labels(ctx, name)
		if err != nil {
			return l, err
		}
		for i, label := range labels {
			l.Files, l.Of = append(l.Files, files[i]), append(l.Of, int(label))
		}
	}
	return l, nil
}

// A correction is what corrections have done to a set.
type correction struct {
	record  string
	classes []string // afterwards
	names   []string // as in dataset.Set.ClassNames
}

// correctionOf takes the result of the corrections.
func correctionOf(after dataset.Set, record string) correction {
	return correction{record, classesOf(after), after.ClassNames}
}

// classesOf returns the names of a set's classes, or else their numbers.
func classesOf(files dataset.Set) []string {
	return Manifest{Classes: files.Classes, ClassNames: files.ClassNames}.NamesOfClasses()
}

// emptiedSplit is the error for corrections that exclude all images of a split.
type emptiedSplit string

func (e emptiedSplit) Error() string {
	return fmt.Sprintf("the corrections leave out the whole %s split: keep some of its images", string(e))
}

// apply returns d with the corrected labels, and without the excluded examples. The others keep their split and order.
func (c correction) apply(d split.Divider) (split.Divider, error) {
	record, err := corrections.ParseRecord(c.record)
	if err != nil {
		return d, err
	}
	files, counts := &d.Files, d.Files.Counts()
	after := amend.Repeat(amend.Labels{
		Classes: classesOf(*files), Targets: files.Targets, Files: split.AllFiles(*files),
		Of: lists.Map(slices.Concat(files.Train.Labels, files.Val.Labels, files.Test.Labels), func(label int32) int { return int(label) }),
	}, record, c.classes)
	d.Roles = maps.Clone(d.Roles)
	for k, e := range []*dataset.Examples{&files.Train, &files.Val, &files.Test} {
		name := dataset.Splits[k]
		labels := after.Of[counts.Start(name):][:e.Len()]
		kept := indexes(len(labels), func(i int) bool { return labels[i] != amend.Excluded })
		if len(kept) == 0 && e.Len() > 0 {
			return d, emptiedSplit(name)
		}
		*e = split.Selected(*e, kept)
		e.Labels = lists.Map(kept, func(i int) int32 { return int32(labels[i]) })
		if roles := d.Roles[name]; roles != nil {
			d.Roles[name] = lists.Map(kept, func(i int) split.Role { return roles[i] })
		}
	}
	files.Classes, files.ClassNames, files.Targets, files.Corrected = len(c.classes), c.names, after.Targets, c.record
	files.Notes = append(slices.Clip(files.Notes), warnOfUntrained(*files)...)
	return d, nil
}

// indexes returns those below n of which something is true.
func indexes(n int, is func(i int) bool) (found []int) {
	for i := range n {
		if is(i) {
			found = append(found, i)
		}
	}
	return found
}

// warnOfUntrained names the classes that have only held-out images.
func warnOfUntrained(files dataset.Set) notice.List {
	train, val, test := split.ClassSizes(files, Train), split.ClassSizes(files, Val), split.ClassSizes(files, Test)
	untrained := indexes(files.Classes, func(class int) bool { return train[class] == 0 && val[class]+test[class] > 0 })
	if untrained == nil || files.Train.Len() == 0 {
		return nil
	}
	names := classesOf(files)
	return notice.List{notice.Cautionf("untrained_classes", "the corrections leave only held-out images of %s, which the network cannot learn",
		lists.First(lists.Map(untrained, func(class int) string { return printable.Text(names[class]) }), 5)).Advise("add images, or correct those too")}
}

// relabelled returns what makes the shards of s with a correction. The set that it opens replaces s.
func (s *Set) relabelled(ctx context.Context, c correction, p Progress) (sharder, error) {
	m := s.Manifest
	files, err := s.asFiles(ctx, begin(p, StageLabels, m.counts().All()))
	if err != nil {
		return sharder{}, err
	}
	d, err := c.apply(split.Divider{Files: files, Groupings: s.groupings, Regrouped: s.Regrouped, Separated: s.separated, Untestable: s.untestable, Rules: s.rules, Roles: s.roles})
	if err != nil {
		return sharder{}, err
	}
	m.setTargets(d.Files)
	corrected, err := newSharder(ctx, m, d, p)
	lent := *s
	lent.close = nil
	corrected.uncorrected = func(context.Context) (*Set, error) { return &lent, nil }
	return corrected, err
}
