package amend

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"convoy/internal/formats/corrections"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
)

// obey applies the rows of a table to l, and tells of those that do not apply as they are written.
func (e *edit) obey(ctx context.Context, l Labels, t *corrections.Table, whole bool) (told notice.List, _ error) {
	moves, lost, err := t.Follow(ctx, l.Files, e.Photos)
	if err != nil {
		return nil, err
	}
	var strays, outdated, unfit []*corrections.Row
	var whyUnfit error
	e.Whole = whole && !t.Borrowed()
	for _, row := range t.Rows() {
		examples := e.byKey[row.File]
		if examples == nil {
			strays = append(strays, row)
			continue
		} else if e.decided[row.File] {
			continue
		}
		e.decided[row.File] = true
		switch e.standing(row, examples) {
		case overruled:
			outdated = append(outdated, row)
		case current:
			for _, i := range examples {
				if err := e.correct(i, row.Correction); err != nil {
					unfit, whyUnfit = append(unfit, row), cmp.Or(whyUnfit, fmt.Errorf("row %d of %s %w", row.Line, t.Path, err))
					break
				}
			}
		}
		if whyUnfit != nil && !t.Borrowed() {
			return nil, whyUnfit
		}
	}
	if unfit != nil {
		told.Add(notice.Gravef(reading.Ambiguous,
			"%s cannot be applied to the given labels (classes=[…] names those, and corrections='none' reads no table); %v", text.NumberOf(len(unfit), "correction"), whyUnfit))
	}
	if moves != nil {
		told.Add(notice.Notef("corrections_follow_photos", "%s has %s whose photo is found under another path, such as %s, which is now %s",
			t.Path, text.NumberOf(len(moves), "row"), moves[0].From, moves[0].To))
	}
	told.Add(renamedExclusions(t, moves))
	if lost != nil {
		told.Add(notice.Cautionf("corrections_of_other_photos", "%s has %s that cannot be applied, because the file is not the photo that was corrected, such as row %d for %s",
			t.Path, text.NumberOf(len(lost), "row"), lost[0].Line, lost[0].File).
			Advise("delete such a row, or empty its cell %s if the photo was only edited", corrections.ContentHeading))
	}
	if outdated != nil {
		told.Add(notice.Cautionf("corrections_outdated", "%s has %s that a later change of the label overrules, such as row %d for %s",
			t.Path, text.NumberOf(len(outdated), "row"), outdated[0].Line, outdated[0].File).
			Advise("delete such a row, or correct the photo again in this run"))
	}
	return append(told, e.warnOfStrays(l, t.Path, strays)...), nil
}

// renamedExclusions cautions about exclusions that have passed to another name. A renamed photo cannot be told
// from the remaining copy of a duplicate that was excluded and then deleted.
func renamedExclusions(t *corrections.Table, moves []corrections.Move) notice.Notice {
	renamed := lists.Where(moves, func(m corrections.Move) bool {
		row, _ := t.Of(m.To)
		return row.Exclude && path.Base(corrections.Key(m.To)) != path.Base(m.From)
	})
	if len(renamed) == 0 {
		return notice.Notice{}
	}
	return notice.Cautionf("exclusions_follow_content", "%s excludes %s with the content of a file that is gone, such as %s for %s",
		t.Path, text.NumberOf(len(renamed), "image"), renamed[0].To, renamed[0].From).
		Advise("if you have deleted a duplicate, delete its row too")
}

// A standing says how a row relates to its image's own label.
type standing int

const (
	current   standing = iota // the row is the newest decision
	settled                   // the label has changed since, but the row asks for no other change
	overruled                 // the label has changed since, in another way than the row says
)

// standing takes the examples that have the row's file.
func (e *edit) standing(row *corrections.Row, examples []int) standing {
	if _, lost := e.Earlier.Of(row.File); lost || row.From == nil {
		return current
	}
	has := func(labels []string) bool {
		classes, known := e.known(labels)
		return known && slices.ContainsFunc(examples, func(i int) bool {
			return e.Of[i] != Excluded && slices.Equal(classes, e.Targets.ClassesOf(e.Of[i]))
		})
	}
	_, classesRemain := e.known(row.From)
	switch {
	case has(row.From):
		return current
	case !row.Exclude && (has(row.Labels) || slices.Equal(lists.Where(row.From, func(name string) bool { return name != "" }), row.Labels)):
		return settled
	case !classesRemain: // a renamed class is no decision about this image
		return current
	}
	return overruled
}

// warnOfStrays tells of rows whose corrections are lost, because their files are not there. A row is
// fulfilled if its image was moved to the class that it names, or deleted as it says.
func (e *edit) warnOfStrays(l Labels, table string, rows []*corrections.Row) notice.List {
	rows = slices.DeleteFunc(rows, func(r *corrections.Row) bool { return e.Photos.Has(r.File) })
	if len(rows) == 0 {
		return nil
	}
	namesakes := map[string][]int{}
	for i, file := range l.Files {
		name := path.Base(corrections.Key(file))
		namesakes[name] = append(namesakes[name], i)
	}
	rows = slices.DeleteFunc(rows, func(r *corrections.Row) bool {
		others := namesakes[path.Base(r.File)]
		label := corrections.Class(strings.Join(r.Labels, corrections.Separator))
		class, known := e.index[label]
		moved := known && slices.ContainsFunc(others, func(i int) bool { return slices.Equal(l.Targets.ClassesOf(l.Of[i]), []int32{class}) })
		return r.Exclude && others == nil || !r.Exclude && moved
	})
	if len(rows) == 0 {
		return nil
	}
	hint := ""
	if others := namesakes[path.Base(rows[0].File)]; len(others) == 1 {
		hint = fmt.Sprintf(" (did you mean %s?)", l.Files[others[0]])
	}
	return notice.List{notice.Gravef(reading.Ambiguous, "%s has %s for files that the set does not have, such as row %d for %s%s",
		table, text.NumberOf(len(rows), "row"), rows[0].Line, rows[0].File, hint).
		Advise("correct the paths, or delete those rows")}
}
