package rules

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/data/split"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// A command that stops also asks what the next one would ask, whichever column has the labels.

// otherQuestions returns the questions about the images, their splits and their groups, if all choices read one table.
func (t *trial) otherQuestions(ctx context.Context) (all []*reading.Ambiguity) {
	s := t.first
	otherTable := func(c reading.Choice) bool {
		return c.Add != foldersAreClasses.Add && (c.Add.Path != t.flags.Path || c.Add.FileColumn != t.flags.FileColumn || c.Add.Layout != t.flags.Layout)
	}
	if s == nil || slices.ContainsFunc(t.kept, otherTable) {
		return nil
	}
	found := lists.Where(s.ambiguities, func(d *reading.Ambiguity) bool { return d.Choices[0].Add.FileColumn != "" })
	if e := s.evidence; e != nil {
		splits := lists.Where([]*reading.Ambiguity{e.suspectMergedTables(ctx, s), e.suspectSplitFolders(ctx, s)}, func(d *reading.Ambiguity) bool { return d != nil && d.Stops })
		found = slices.Concat(found, splits[:min(len(splits), 1)], []*reading.Ambiguity{e.suspectPartners(ctx, s)})
	}
	for _, d := range besides(found, nil) {
		choices := lists.Where(d.Choices, func(c reading.Choice) bool { return t.works(ctx, t.flags.With(c.Add)) })
		if choices = slices.CompactFunc(choices, func(a, b reading.Choice) bool { return a.Add == b.Add }); len(choices) > 1 {
			all = append(all, &reading.Ambiguity{Question: d.Question, Choices: choices})
		}
	}
	return besides(append(all, t.whichGroups(s)), nil)
}

// whichGroups asks about the columns that look like groups. It returns nil if there are none, or if no
// split will be set aside.
func (t *trial) whichGroups(s *listing) *reading.Ambiguity {
	attributes, err := s.attributes(t.o.Options)
	if err != nil || t.o.Evaluates() || t.o.Table.GroupColumn != "" || t.o.Layout.GroupPattern != "" || s.InSplit(dataset.Train) < len(s.Files) {
		return nil
	}
	set := dataset.Set{Attributes: attributes, Targets: s.Targets}
	for _, f := range s.Files {
		set.Train.Files, set.Train.Labels = append(set.Train.Files, filepath.ToSlash(f.Path)), append(set.Train.Labels, int32(f.Label))
	}
	groupings, _ := split.GroupingsOf(&set, "", "") // only flags cause errors
	d := &reading.Ambiguity{Question: "the images seem to come in groups"}
	add := func(column, values string) {
		c := labels.Choice("", job.Table{GroupColumn: column}, false)
		c.Topic, c.Values = "Which column names groups, such as patients, that must stay in one split?", values
		d.Choices = append(d.Choices, c)
	}
	for _, g := range groupings {
		if g.Given {
			return nil
		} else if g.Column != "" && !g.Single() && len(d.Choices) < len(byNeed) {
			add(g.Column, fmt.Sprintf("%d groups", len(setOf(lists.Map(set.Train.Files, g.Of)))))
		}
	}
	if d.Choices == nil {
		return nil
	}
	add(job.TableNone, "there are no groups")
	return d
}
