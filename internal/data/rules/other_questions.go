package rules

import (
	"context"
	"slices"

	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// A command that stops also asks what the next one would ask, whichever column has the labels.

// otherQuestions returns the questions about the images and their splits, if all choices read one table.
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
	return besides(all, nil)
}
