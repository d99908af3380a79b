package rules

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"convoy/internal/data/labels"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/job"
)

// This file tells what speaks against the tables that have been read.

// contraryEvidence returns cautions about the tables of s that the user has named.
func (v *inventory) contraryEvidence(ctx context.Context, s *listing) (all []reading.Warning) {
	if v.o.Recorded || len(s.Files) == 0 {
		return nil
	}
	if against := s.againstFolders(); against != "" {
		all = append(all, reading.WarningOf(notice.Gravef("table_contradicts_folders", "by %s, %s", s.tables[0].path, against).
			Advise("check that the column %s names these images; --labels none alone takes the folders as the classes", s.tables[0].naming())))
	}
	if !v.sourceChosen() {
		return all
	}
	if d := s.disagreement(ctx); d != nil {
		last := len(d.Choices) - 1
		choices := v.working(ctx, d.Choices[:last], s).kept
		if v.works(ctx, d.Choices[last].Add) {
			choices = append(choices, d.Choices[last])
		}
		caution := notice.Gravef("tables_disagree", "%s", d.Question).Advise("merge them into one table with a row for each image")
		all = append(all, reading.WarningOf(caution, choices...))
	}
	return all
}

// suspectDissents asks which table is right if several disagree, and the user has named none.
func (v *inventory) suspectDissents(ctx context.Context, s *listing) *reading.Ambiguity {
	if v.sourceChosen() {
		return nil
	}
	d := s.disagreement(ctx)
	if d != nil { // the question stands even if the other table alone gives no set
		d.Question += "; merge them if both are needed"
		d.Choices = lists.Where(d.Choices, func(c reading.Choice) bool { return c.Assumed || v.works(ctx, c.Add) })
	}
	return d
}

// disagreement returns nil unless unused tables give some examples other labels.
func (s *listing) disagreement(ctx context.Context) *reading.Ambiguity {
	dissents := s.dissents(ctx)
	if dissents == nil {
		return nil
	}
	text := fmt.Sprintf("the labels come from %s, but %s", few(pathsOfTables(s.tables)), dissents[0])
	if len(dissents) > 1 {
		text += "; the labels also differ in " + few(pathsOfTables(dissents[1:]))
	}
	return &reading.Ambiguity{Question: text, Choices: s.evidence.dissentChoices(s, dissents)}
}

// rivalPlaces asks where the keys of a table are, if they fit several places in the paths. A note is enough if the
// place that was read fits better, and is otherwise plausible.
func (s *listing) rivalPlaces() *reading.Ambiguity {
	for _, t := range lists.Where(s.tables, func(t *labelTable) bool { return t.placed }) {
		x := t.index
		c := x.contest(x.locateKeys(t.Files, x.sample(), false))
		if c.rivals == nil {
			continue
		}
		rows := x.keyRows(t, t.Files)
		finding := fmt.Sprintf("the column %s fits several places in the paths", t.Files)
		if c.favoursLeader() && s.againstFolders() == "" {
			other := reading.Reading{Layout: job.Layout{GroupPattern: c.patternOf(c.rivals[0])}}
			s.Notes.Add(notice.Notef("keys_fit_several_places", "%s; it is assumed that %s", finding, c.describe(rows, c.leader, c.rivals[0])).
				Advise("`%s` chooses another place", other))
			return nil
		}
		choices, own := c.choices(rows, job.Table{}), c.patternOf(c.leader)
		for i := range choices {
			choices[i].Assumed = choices[i].Add.GroupPattern == own
		}
		return &reading.Ambiguity{Question: finding, Choices: choices}
	}
	return nil
}

// againstFolders says how many examples lie in the folder of another class, if rows for cases label them and that
// holds for a good part. Otherwise it returns "".
func (s *listing) againstFolders() string {
	if len(s.tables) == 0 || s.tables[0].keyed == nil {
		return ""
	}
	classOf, folders := map[string]int32{}, map[string]bool{}
	for class, name := range s.Classes {
		classOf[labels.Fold(name)] = int32(class)
	}
	var inFolders int
	var strays []string
	for _, f := range s.Files {
		for dir := path.Dir(tree.Slashed(f.Path)); dir != path.Dir(dir); dir = path.Dir(dir) {
			if class, is := classOf[labels.Fold(path.Base(dir))]; is {
				folders[dir], inFolders = true, inFolders+1
				if !slices.Contains(s.Targets.ClassesOf(f.Label), class) {
					strays = append(strays, f.Path)
				}
				break
			}
		}
	}
	const mostCopies = 4 // of a class's folder, as in splits; the visits of each case may be numbered like classes
	if !most(inFolders, len(s.Files)) || len(folders) > mostCopies*len(s.Classes) || minor(len(strays), inFolders) {
		return ""
	}
	return fmt.Sprintf("%d of %d images lack the class of their folder, such as %s", len(strays), inFolders, strays[0])
}

// objections returns what speaks against an offer of rows for cases, to follow its classes.
func (s *listing) objections(ctx context.Context) string {
	found := besides(append(lists.Map(s.dissents(ctx), dissent.String), s.againstFolders()), "")
	if found == nil {
		return ""
	}
	return "; but " + strings.Join(found[:min(len(found), 2)], ", and ")
}
