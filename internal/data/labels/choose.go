package labels

import (
	"slices"
	"strings"

	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// Choose returns the columns of labels among the free ones, which have no other role. want is the
// value of --label-column. Without it, the likeliest columns are taken if they have no rival.
func Choose(t *sheet.Table, free Columns, want string) (Columns, error) {
	if want != "" {
		return Wanted(t, free, "--label-column", want)
	}
	free = withCells(free)
	found := likeliest(free)
	if len(found) == 0 {
		return nil, nil
	}
	best, others := found.asOne(), rivals(found, free)
	if best != nil && len(others) == 0 && !best.areSeparate() {
		return best, nil
	}
	return nil, whichColumns(t, slices.Concat(others, found, weakRivals(best, free)), free, best)
}

// Doubt returns the question that Choose has not asked about the columns that it has chosen, or nil. They may
// rest on a weak heading, or include a column for each class among other marks.
func Doubt(t *sheet.Table, free, chosen Columns) *reading.Ambiguity {
	free = withCells(free)
	others := weakRivals(chosen, free)
	if others == nil && !slices.ContainsFunc(chosen.oneHotRuns(), func(run Columns) bool { return len(run) < len(chosen) }) {
		return nil
	}
	return whichColumns(t, append(others, chosen...), free, chosen)
}

// weakRivals returns the other plausible columns if only the end of its heading speaks for the chosen one. A
// heading may end in "tag" by accident, and a class may be called "missing label".
func weakRivals(chosen, free Columns) Columns {
	if len(chosen) != 1 || chosen[0].Named || !isHeaded(chosen[0]) {
		return nil
	}
	first, marks := chosen[0], lists.Where(free, isMarks)
	amongClasses := isMarks(first) && rank(first) == rankSomeLabel && len(marks) > 2
	return lists.Where(guess(free), func(c *sheet.Column) bool {
		plausible := !Declares(first) && rank(c) < rankOrigin && hasFewValues(c) && differs(c) && !parallel(c, first)
		return c != first && (plausible || amongClasses && isMarks(c))
	})
}

func withCells(free Columns) Columns {
	return lists.Where(free, func(c *sheet.Column) bool { cells, _ := c.Size(); return cells > 0 || isHeaded(c) })
}

// likeliest returns the columns that their format, or else their heading, or else their content suggests.
func likeliest(free Columns) Columns {
	found := lists.Where(free, func(c *sheet.Column) bool { return c.Named })
	if len(found) == 0 {
		found = lists.Where(free, isHeaded)
	}
	if rest := lists.Where(found, func(c *sheet.Column) bool { return !isCoordinate(c, free) }); len(rest) > 0 {
		return rest
	} else if len(found) > 0 {
		return found
	}
	return guess(free)
}

// guess returns the columns that may hold labels by their content.
func guess(free Columns) Columns {
	manyMarks := len(lists.Where(free, isMarks)) > 2
	found := lists.Where(free, func(c *sheet.Column) bool {
		other := slices.Contains(otherHeadings, sheet.Key(c.Heading)) && !(manyMarks && isMarks(c))
		return !other && !countsRows(c)
	})
	// Labels repeat, and they differ. A class's column may be all 0.
	likely := lists.Where(found, func(c *sheet.Column) bool {
		cells, distinct := c.Size()
		return isMarks(c) || differs(c) && distinct < cells
	})
	if len(likely) == 0 {
		return found
	}
	if marks := lists.Where(likely, isMarks); len(marks) == 1 && len(likely) > 1 {
		likely = lists.Where(likely, differs)
	}
	if rest := lists.Where(likely, func(c *sheet.Column) bool { return stem(c.Heading) != "annotator" }); len(rest) > 0 {
		return rest
	}
	return likely
}

// differs reports whether a column may have two classes.
func differs(c *sheet.Column) bool {
	_, distinct := c.Size()
	return distinct > 1 || distinct == 1 && !isMarks(c) && slices.ContainsFunc(c.Values, mayBeClass)
}

// hasFewValues reports whether the cells of a column repeat as often as classes do.
func hasFewValues(c *sheet.Column) bool {
	cells, distinct := c.Size()
	return 3*distinct <= cells
}

// countsRows reports whether a column without a heading numbers the rows.
func countsRows(c *sheet.Column) bool {
	cells, distinct := c.Size()
	return c.Heading == "" && c.Number == 1 && distinct == len(c.Cells) && c.Count(sheet.IsNumber) == cells
}

// parallel reports whether two columns divide the rows in the same way. Values are numbered as they
// first occur, so their cells are then equal.
func parallel(a, b *sheet.Column) bool { return slices.Equal(a.Cells, b.Cells) }

// asOne returns the columns to read if all of cs make up one labelling, and else nil.
func (cs Columns) asOne() Columns {
	if len(cs) < 2 || cs.areMarks() {
		return cs
	}
	if !cs.all(func(c *sheet.Column) bool { return parallel(c, cs[0]) }) {
		return nil
	}
	// A class may have a column for its number and one for its name.
	if names := lists.Where(cs, func(c *sheet.Column) bool { return c.Count(sheet.IsNumber) == 0 }); len(names) > 0 {
		cs = names
	}
	if cs.all(func(c *sheet.Column) bool { return slices.Equal(c.Values, cs[0].Values) }) {
		return cs[:1]
	}
	return nil
}

// areSeparate reports whether columns of marks may answer different questions, as label and target
// or malignant and sex do.
func (cs Columns) areSeparate() bool {
	return len(cs) > 1 && !cs.areNumbered() && slices.ContainsFunc(cs, func(c *sheet.Column) bool {
		return rank(c) <= rankSomeLabel || slices.Contains([]string{"sex", "gender", "diagnosis", "dx"}, sheet.Key(c.Heading))
	}) && !cs.areOneHot()
}

// areNumbered reports whether the headings differ only in a number, as label1 and label2 do.
func (cs Columns) areNumbered() bool {
	return len(cs) > 1 && cs.all(func(c *sheet.Column) bool {
		return sheet.Key(c.Heading) != "" && sheet.Key(c.Heading) == sheet.Key(cs[0].Heading) && strings.ContainsAny(c.Heading, "0123456789")
	})
}

// rivals returns the columns that may be the labels as well as those that were found, and give others.
func rivals(found, free Columns) Columns {
	first := slices.MinFunc(found, func(a, b *sheet.Column) int { return rank(a) - rank(b) })
	if !first.Named && !isHeaded(first) { // all plausible columns were found
		return nil
	}
	return lists.Where(free, func(c *sheet.Column) bool {
		switch {
		case slices.Contains(found, c):
			return false
		case isMarks(c) && isMarks(first) && !Declares(first):
			return true
		case !differs(c) || parallel(c, first):
			return false
		}
		return isCoordinate(first, free) || rank(c) < min(rank(first), rankOther) || isRevision(c, first) || tellsApart(c, first)
	})
}

// tellsApart reports whether c has codes of the classes, and a few more than these have names: ImageNet
// has two cranes.
func tellsApart(c, labels *sheet.Column) bool {
	_, codes := c.Size()
	_, names := labels.Size()
	if c.Count(func(cell string) bool { return strings.ContainsAny(cell, "0123456789") }) < len(c.Cells) || codes <= names || codes > names+1+names/10 {
		return false
	}
	nameOf := map[int32]int32{}
	for row, code := range c.Cells {
		if name, seen := nameOf[code]; seen && name != labels.Cells[row] {
			return false
		}
		nameOf[code] = labels.Cells[row]
	}
	return true
}

// isCoordinate reports whether c is called y, and another column x.
func isCoordinate(c *sheet.Column, among Columns) bool {
	return sheet.Key(c.Heading) == "y" && slices.ContainsFunc(among, func(c *sheet.Column) bool { return sheet.Key(c.Heading) == "x" })
}

// isRevision reports whether c may be another version of the labels: it has the same names. Any two
// columns may have the same numbers or marks, so these also need a heading such as label_corrected.
func isRevision(c, labels *sheet.Column) bool {
	if ambiguous := c.Count(sheet.IsNumber) > 0 || saysYesOrNo(c); ambiguous && !hasWord(c, labelWords) && rank(c) != rankSubject {
		return false
	}
	known := map[string]bool{}
	for cell := range labels.Filled() {
		known[cell] = true
	}
	cells, _ := c.Size()
	return 10*c.Count(func(cell string) bool { return known[cell] }) >= 9*cells
}
