// Package labels finds the labels in tables, and turns them into classes. It decides which columns
// hold them, and whether the set is single-label or multi-label. Where a table can be read in two
// ways, it returns an error that names the flag. It knows images only by number.
package labels

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/data/internal/sheet"
	"convoy/internal/lists"
)

// Columns are the columns of a table that hold labels. There are none if it has no labels.
type Columns []*sheet.Column

// few is the number of examples in a message.
const few = 5

func (cs Columns) String() string {
	return lists.First(lists.Map(cs, (*sheet.Column).String), few)
}

// IsHeading reports whether a heading says that its column holds labels, as class_id and fine_label do.
func IsHeading(heading string) bool {
	key := sheet.Key(heading)
	for _, end := range []string{"ids", "id", "names", "name", "idx", "index", "str", "text"} {
		key = strings.TrimSuffix(key, end)
	}
	return key == "y" || slices.ContainsFunc([]string{"label", "labels", "class", "classes", "category", "categories", "target", "targets", "tag", "tags"},
		func(word string) bool { return strings.HasSuffix(key, word) })
}

// otherHeadings are the keys of columns that are not labels, unless the user says so.
var otherHeadings = []string{
	"id", "index", "idx", "unnamed", "indexlevel", "row", "no", "nr", "width", "height", "size", "url", "source", "license", "licence", "author",
	"date", "time", "timestamp", "fold", "kfold", "comment", "comments", "note", "notes", "description", "caption", "xmin", "xmax", "ymin", "ymax",
}

// Choose returns the columns of labels among the free ones, which hold neither files nor splits.
// want is the value of --label-column.
func Choose(t *sheet.Table, free Columns, want string) (Columns, error) {
	if want != "" {
		return wanted(t, free, want)
	}
	free = free.where(func(c *sheet.Column) bool { cells, _ := c.Size(); return cells > 0 || IsHeading(c.Heading) })
	found := free.where(func(c *sheet.Column) bool { return c.Named })
	if len(found) == 0 {
		found = free.where(func(c *sheet.Column) bool { return IsHeading(c.Heading) })
	}
	if len(found) == 0 {
		found = guess(free)
	}
	if len(found) < 2 || found.areMarks() {
		return found, nil
	}
	// A class may have a column for its number and one for its name.
	if !slices.ContainsFunc(found, func(c *sheet.Column) bool { return !parallel(c, found[0]) }) {
		if names := found.where(func(c *sheet.Column) bool { return c.Count(sheet.IsNumber) == 0 }); len(names) == 1 {
			return names, nil
		}
	}
	return nil, fmt.Errorf("the labels may be in the columns %s: choose with --label-column, such as --label-column %q", sheet.Describe(found), found[0].String())
}

// wanted returns the columns that the user has named. A heading may itself have a comma.
func wanted(t *sheet.Table, free Columns, want string) (found Columns, err error) {
	names := []string{want}
	if _, err := t.Find(want); err != nil {
		names = strings.Split(want, ",")
	}
	for _, name := range names {
		c, err := t.Find(name)
		if err != nil {
			return nil, fmt.Errorf("--label-column: %w", err)
		}
		if !slices.Contains(free, c) {
			return nil, fmt.Errorf("--label-column: the column %s holds the images, their splits or their groups: the others are %s", c, sheet.Describe(free))
		}
		found = append(found, c)
	}
	return found, nil
}

// guess returns the columns that may hold labels by their content.
func guess(free Columns) Columns {
	found := free.where(func(c *sheet.Column) bool {
		other := slices.Contains(otherHeadings, sheet.Key(c.Heading)) && !(isMarks(c) && len(free.where(isMarks)) > 2)
		return !other && !countsRows(c)
	})
	// Labels repeat, and they differ. A class's column may be all 0.
	likely := found.where(func(c *sheet.Column) bool {
		cells, distinct := c.Size()
		return isMarks(c) || distinct > 1 && distinct < cells
	})
	if len(likely) == 0 {
		return found
	}
	if marks := likely.where(isMarks); len(marks) == 1 && len(likely) > 1 {
		return likely.where(func(c *sheet.Column) bool { _, distinct := c.Size(); return distinct > 1 })
	}
	return likely
}

// countsRows reports whether a column without a heading numbers the rows.
func countsRows(c *sheet.Column) bool {
	cells, distinct := c.Size()
	return c.Heading == "" && c.Number == 1 && distinct == len(c.Cells) && c.Count(sheet.IsNumber) == cells
}

// parallel reports whether two columns divide the rows in the same way. Values are numbered as they
// first occur, so their cells are then equal.
func parallel(a, b *sheet.Column) bool { return slices.Equal(a.Cells, b.Cells) }

// In returns the columns of another table of the set that correspond to cs.
func (cs Columns) In(free Columns) Columns {
	same := free.where(func(c *sheet.Column) bool {
		return slices.ContainsFunc(cs, func(l *sheet.Column) bool { return strings.EqualFold(l.String(), c.String()) })
	})
	if cs.areMarks() && len(same) > 0 && len(same) < len(cs) { // the tables may have different classes
		return free.where(isMarks)
	}
	if found := free.where(func(c *sheet.Column) bool { return IsHeading(c.Heading) }); len(same) == 0 && len(found) == 1 {
		return found
	}
	return same
}

func (cs Columns) where(is func(*sheet.Column) bool) Columns {
	return slices.DeleteFunc(slices.Clone(cs), func(c *sheet.Column) bool { return !is(c) })
}

// areMarks reports whether each column stands for a class, and marks the images that have it.
func (cs Columns) areMarks() bool { return len(cs) > 1 && len(cs.where(isMarks)) == len(cs) }

// isMarks reports whether nearly all cells of a column say yes or no. The others are then mistakes
// to report, and no reason to drop the class.
func isMarks(c *sheet.Column) bool {
	cells, _ := c.Size()
	marks := c.Count(func(cell string) bool { return markOf(cell) != noMark })
	return !c.Named && (10*marks >= 9*cells || marks > 3 && marks == cells-1)
}

// mark is what a cell in a class's column says.
type mark int

const (
	noMark mark = iota
	yes
	no
	minus // no, unless the column has other words for that
)

func markOf(cell string) mark {
	switch strings.ToLower(plainNumber(cell)) {
	case "1", "+1", "true", "yes", "x", "wahr", "vrai":
		return yes
	case "0", "false", "no", "falsch", "faux":
		return no
	case "-1", "−1":
		return minus
	}
	return noMark
}

// plainNumber removes the decimals from a whole number that a spreadsheet wrote as 1.0 or 1,00.
func plainNumber(cell string) string {
	if at := strings.IndexAny(cell, ".,"); at > 0 && at < len(cell)-1 && strings.Trim(cell[at+1:], "0") == "" {
		if _, err := strconv.Atoi(cell[:at]); err == nil {
			return cell[:at]
		}
	}
	return cell
}

// Fold returns the same text for cells that differ only in letter case, in spaces, or in how they
// write a whole number.
func Fold(cell string) string {
	cell = plainNumber(cell)
	if digits := strings.TrimLeft(cell, "0"); cell != "" && strings.Trim(digits, "0123456789") == "" {
		return cell[min(len(cell)-len(digits), len(cell)-1):]
	}
	return strings.ToLower(strings.Join(strings.Fields(cell), " "))
}
