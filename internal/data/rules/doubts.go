package rules

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// A suspicion returns an ambiguity if the files may mean something other than s says, and else nil.
type suspicion struct {
	name string
	find func(e *evidence, ctx context.Context, s *listing) *reading.Ambiguity
}

// suspicions become questions, as do the ambiguities that the readers of folders and tables have passed. Where
// ordinary sets have the same structure, a suspicion is Remote. Each has an example in rules_test.go.
var suspicions = []suspicion{
	// A table may have a row for each folder, or for a part of the names: p1/a.png, and p1,cat in a.csv.
	{"cases", (*evidence).suspectCases},
	// Tables with the same columns and different images may be splits: treino.csv, teste.csv.
	{"tables of splits", (*evidence).suspectMergedTables},
	// So may two or three folders that have the same classes: treino/cat/1.png, teste/cat/2.png, a.csv.
	{"folders of splits", (*evidence).suspectSplitFolders},
	// Any column that divides the images may hold the labels: cat/1.png, and 1.png,fog in a.csv.
	{"other labels", (*evidence).suspectOtherLabels},
	// A file that names most images may hold their labels: ridge/1.png, survey.json.
	{"unread labels", (*evidence).suspectUnread},
	// So may a table whose rows each name several images: a/1.png, b/1.png, and 1.png,cat under file,label.
	{"namesakes", (*evidence).suspectNamesakes},
	// A part of the file names that recurs in several classes may be the label, or a channel: batch1/cat_1.png.
	{"parts of names", (*evidence).suspectNames},
	// Many classes whose names are numbers may be measurements: 15/a.png to 72/b.png.
	{"measurements in paths", (*evidence).suspectMeasuredPaths},
	// Images that repeat the names of others may be masks or thumbnails: 1.png, 1_mask.png.
	{"partners", (*evidence).suspectPartners},
	// A few images beside large classes may be a repository's figures: docs/logo.png.
	{"strays", (*evidence).suspectStrays},
	// Lists of some images may be splits: treino.txt, teste.txt.
	{"lists of splits", (*evidence).suspectSplitLists},
	// So may a column with two or three values, if one of them or its heading names a split: test and treino.
	{"column of splits", (*evidence).suspectSplitColumn},
}

// doubts returns the ambiguities of s: those that its readers have passed, and the suspicions. The error is one that
// stops every command.
func (v *inventory) doubts(ctx context.Context, s *listing) ([]*reading.Ambiguity, error) {
	all := slices.Clip(s.ambiguities)
	if v.o.Recorded || len(s.Files) == 0 {
		return all, nil
	}
	for i := 0; i < len(suspicions) && s.evidence != nil; i++ {
		if d := suspicions[i].find(s.evidence, ctx, s); d != nil && d.Stops {
			return nil, v.explain(ctx, d)
		} else if d != nil {
			all = append(all, d)
		}
	}
	return besides(append(all, s.rivalPlaces(), v.suspectDissents(ctx, s), v.unusedDICOM(s)), nil), nil
}

// settle returns the question that the doubts about s raise, if the command asks questions, and otherwise their
// warnings. A remote doubt becomes a note of s. A doubt is dropped if none of its other choices gives another set.
func (v *inventory) settle(ctx context.Context, s *listing) (warnings []reading.Warning, _ error) {
	doubts, err := v.doubts(ctx, s)
	var open []*reading.Ambiguity
	for _, d := range doubts {
		w, stands := v.asWarning(ctx, d, s)
		switch {
		case !stands:
		case d.Remote:
			w.Choices = w.Choices[:min(len(w.Choices), 1)]
			n := w.Notice()
			s.Notes.Add(notice.Notef("other_reading", "%s", n.Text).Advise("%s", n.Remedy))
		case w.Unanswered && v.o.Asks():
			open = append(open, d)
		default:
			warnings = append(warnings, w)
		}
	}
	if open != nil {
		err = v.ask(ctx, open)
	}
	return warnings, cmp.Or(ctx.Err(), err)
}

// asWarning tries the choices of d. It reports false if d has other choices than s, and all of them fail. The warning
// is unanswered only if flags can also confirm s, so that no question is a dead end.
func (v *inventory) asWarning(ctx context.Context, d *reading.Ambiguity, s *listing) (w reading.Warning, stands bool) {
	w.Finding = d.Question
	others := besidesAssumed(d)
	if w.Choices = v.working(ctx, others, s).kept; len(w.Choices) == 0 && len(others) > 0 {
		return w, false
	}
	if c := d.Assumed(); c.Assumed {
		w.Finding += "; it is assumed that " + c.Meaning
		c.Meaning = "the assumption is right"
		if !d.Remote && v.works(ctx, c.Add) {
			w.Choices, w.Unanswered = append(w.Choices, c), v.o.Doubts()
		}
	}
	return w, true
}

// ask returns the first of some questions. A flag that names the source of the labels answers every question about that
// source, and --exclude none every question about files to leave out. So such questions are never asked one by one.
func (v *inventory) ask(ctx context.Context, open []*reading.Ambiguity) error {
	if at := slices.IndexFunc(open, onlyExcludes); at > 0 && !isAboutSource(open[0]) { // a folder of masks also looks like a split
		open[0], open[at] = open[at], open[0]
	}
	question, choices := open[0].Question, slices.Clip(open[0].Choices)
	for _, d := range open[1:] {
		if isAboutSource(open[0]) && isAboutSource(d) {
			question, choices = question+"; and "+d.Question, append(choices, besidesAssumed(d)...)
		}
	}
	err := v.checkStop(ctx, question, choices)
	first, is := errors.AsType[*reading.Ambiguity](err)
	if !is {
		return err
	}
	first.Also = slices.DeleteFunc(first.Also, func(also *reading.Ambiguity) bool {
		return slices.ContainsFunc(open, func(d *reading.Ambiguity) bool { return d.Question == also.Question })
	})
	for _, d := range open[1:] {
		if onlyExcludes(d) {
			first.Also = append(first.Also, &reading.Ambiguity{Question: d.Question, Choices: v.working(ctx, d.Choices, nil).kept})
		}
	}
	return first
}

// doubtsSource reports whether it is open where the labels of s are.
func (v *inventory) doubtsSource(ctx context.Context, s *listing) bool {
	doubts, err := v.doubts(ctx, s)
	return err != nil || slices.ContainsFunc(doubts, func(d *reading.Ambiguity) bool { return isAboutSource(d) && !d.Remote })
}

// isAboutSource reports whether the flags that confirm the usual reading of d name the source of the labels.
func isAboutSource(d *reading.Ambiguity) bool {
	confirm := d.Assumed().Add
	return confirm.Path != "" || confirm.LabelPattern != ""
}

// onlyExcludes reports whether --exclude alone makes each choice of d.
func onlyExcludes(d *reading.Ambiguity) bool {
	return !slices.ContainsFunc(d.Choices, func(c reading.Choice) bool { return c.Add != tree.Excluding(c.Add.Exclude) })
}

func besidesAssumed(d *reading.Ambiguity) []reading.Choice {
	return lists.Where(d.Choices, func(c reading.Choice) bool { return !c.Assumed })
}

// assume marks the choice that is read.
func assume(c reading.Choice) reading.Choice {
	c.Assumed = true
	return c
}

// ignoring is the assumed choice of a doubt about files that are not read.
func ignoring(meaning string, paths ...string) reading.Choice {
	return assume(reading.Choice{Meaning: meaning, Add: tree.Excluding(tree.Exactly(paths...))})
}
