package rules

import (
	"context"
	"slices"

	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// A suspicion returns an ambiguity if the files may mean something other than s says, and else nil.
type suspicion struct {
	name string
	find func(e *evidence, ctx context.Context, s *listing) *reading.Ambiguity
}

// suspicions become warnings, as do the ambiguities that the readers of folders and tables have passed.
// Each has an example in rules_test.go.
var suspicions = []suspicion{
	// A table may have a row for each folder, or for a part of the names: p1/a.png, and p1,cat in a.csv.
	{"cases", (*evidence).suspectCases},
	// Tables with the same columns and different images may be splits, and stop the command: treino.csv, teste.csv.
	{"tables of splits", (*evidence).suspectMergedTables},
	// So may two or three folders that have the same classes: treino/cat/1.png, teste/cat/2.png, a.csv.
	{"folders of splits", (*evidence).suspectSplitFolders},
	// Any column that divides the images may hold the labels: cat/1.png, and 1.png,fog in a.csv.
	{"other labels", (*evidence).suspectOtherLabels},
	// A file that names most images may hold their labels, and stops the command beside storage: ridge/1.png, survey.json.
	{"unread labels", (*evidence).suspectUnread},
	// So may a table whose rows each name several images: a/1.png, b/1.png, and 1.png,cat under file,label.
	{"namesakes", (*evidence).suspectNamesakes},
	// A part of the file names that recurs in several classes may be the label, or a channel: anna/cat_1.png.
	{"parts of names", (*evidence).suspectNames},
	// Many classes whose names are numbers may be measurements: 15/a.png to 72/b.png.
	{"measurements in paths", (*evidence).suspectMeasuredPaths},
	// Images that repeat the names of others may be masks or thumbnails: 1.png, 1_mask.png.
	{"partners", (*evidence).suspectPartners},
	// A few images beside large classes may be a repository's figures: docs/logo.png.
	{"strays", (*evidence).suspectStrays},
	// Lists of some images may be splits: treino.txt, teste.txt.
	{"lists of splits", (*evidence).suspectSplitLists},
	// So may a column with two or three values: treino and teste under parte.
	{"column of splits", (*evidence).suspectSplitColumn},
}

// warnings says what else the files may mean. An ambiguity whose offers all fail is dropped. The error is
// an ambiguity that stops the command.
func (v *inventory) warnings(ctx context.Context, s *listing) ([]reading.Warning, error) {
	ambiguities := s.ambiguities
	for i := 0; i < len(suspicions) && s.evidence != nil && len(s.Files) > 0 && !v.o.Recorded; i++ {
		if d := suspicions[i].find(s.evidence, ctx, s); d != nil && d.Stops {
			return nil, d
		} else if d != nil {
			ambiguities = append(slices.Clip(ambiguities), d)
		}
	}
	return v.asWarnings(ctx, ambiguities, s), ctx.Err()
}

func (v *inventory) asWarnings(ctx context.Context, ambiguities []*reading.Ambiguity, s *listing) (all []reading.Warning) {
	for _, d := range ambiguities {
		w := reading.Warning{Finding: d.Question}
		others := lists.Where(d.Choices, func(c reading.Choice) bool { return !c.Assumed })
		if w.Choices = v.working(ctx, others, s).kept; len(w.Choices) == 0 && len(others) > 0 {
			continue
		}
		if c := lists.Find(d.Choices, func(c reading.Choice) bool { return c.Assumed }); c.Assumed {
			w.Finding += "; it is assumed that " + c.Meaning
			c.Meaning = "the assumption is right"
			if v.works(ctx, c.Add) {
				w.Choices = append(w.Choices, c)
			}
		}
		all = append(all, w)
	}
	return all
}

// assume marks the choice that is read.
func assume(c reading.Choice) reading.Choice {
	c.Assumed = true
	return c
}
