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

// This file tells what speaks against the tables that have been read, even if the user has named them. Releases
// have read such sets, and some rightly, so nothing here stops a command.

// contraryEvidence returns cautions about the tables of s, and adds notes to it.
func (v *inventory) contraryEvidence(ctx context.Context, s *listing) (all []reading.Warning) {
	if v.o.Recorded || len(s.Files) == 0 {
		return nil
	}
	against := s.againstFolders()
	if against != "" {
		all = append(all, reading.WarningOf(notice.Gravef("table_contradicts_folders", "by %s, %s", s.tables[0].path, against).
			Advise("check that the column %s names these images; --labels none alone takes the folders as the classes", s.tables[0].naming())))
	}
	all = append(all, v.rivalPlaces(ctx, s, against == "")...)
	if dissents := s.dissents(ctx); dissents != nil {
		text := fmt.Sprintf("the labels come from %s, but %s", few(pathsOfTables(s.tables)), dissents[0])
		if len(dissents) > 1 {
			text += "; the labels also differ in " + few(pathsOfTables(dissents[1:]))
		}
		caution := notice.Gravef("tables_disagree", "%s", text)
		offers := s.evidence.dissentChoices(s, dissents)
		last := len(offers) - 1
		choices := v.working(ctx, offers[:last], s).kept
		if v.works(ctx, offers[last].Add) {
			choices = append(choices, offers[last])
		}
		all = append(all, reading.WarningOf(caution.Advise("merge them into one table with a row for each image"), choices...))
	}
	return all
}

// rivalPlaces returns a caution if the keys of a table fit other places too. A note is enough if the place that
// was read fits better, and is otherwise plausible.
func (v *inventory) rivalPlaces(ctx context.Context, s *listing, plausible bool) []reading.Warning {
	for _, t := range lists.Where(s.tables, func(t *labelTable) bool { return t.placed }) {
		x := t.index
		c := x.contest(x.locateKeys(t.Files, x.sample(), false))
		if c.rivals == nil {
			continue
		}
		const name = "keys_fit_several_places"
		rows := x.keyRows(t, t.Files)
		finding := fmt.Sprintf("the column %s fits several places in the paths; it is assumed that %s", t.Files, c.describe(rows, c.leader, c.rivals[0]))
		if plausible && c.favoursLeader() {
			other := reading.Reading{Layout: job.Layout{GroupPattern: c.patternOf(c.rivals[0])}}
			s.Notes.Add(notice.Notef(name, "%s", finding).Advise("`%s` chooses another place", other))
			return nil
		}
		own := c.patternOf(c.leader)
		offers := c.choices(rows, job.Table{})
		confirm := lists.Find(offers, func(c reading.Choice) bool { return c.Add.GroupPattern == own })
		choices := v.working(ctx, lists.Where(offers, func(c reading.Choice) bool { return c.Add != confirm.Add }), s).kept
		confirm.Meaning = "the assumption is right"
		if v.works(ctx, confirm.Add) {
			choices = append(choices, assume(confirm))
		}
		return []reading.Warning{reading.WarningOf(notice.Gravef(name, "%s", finding).Advise("put the keys' place in parentheses with --group-pattern"), choices...)}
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
