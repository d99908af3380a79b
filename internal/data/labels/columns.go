// Package labels finds the labels in tables, and turns them into classes. It decides which columns
// hold them, and whether the set is single-label or multi-label. Where a table can be read in two
// ways, it returns a reading.Ambiguity. It knows images only by number.
//
// question.go lists the columns that a question about a table offers.
package labels

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/sheet"
	"convoy/internal/lists"
)

// Columns are the columns of a table that hold labels. There are none if it has no labels.
type Columns []*sheet.Column

func (cs Columns) String() string {
	return lists.First(lists.Map(cs, (*sheet.Column).String), few)
}

// Flag returns the value of --label-column that chooses these columns of t. It has ranges of numbers
// if the headings have more than longest bytes.
func (cs Columns) Flag(t *sheet.Table, longest int) string {
	flag := strings.Join(lists.Map(cs, (*sheet.Column).Flag), ",")
	if len(cs) == 1 {
		return flag
	}
	if _, err := t.Find(flag); err != nil && len(flag) <= longest {
		return flag
	}
	var runs []string
	for first, last := 0, 0; first < len(cs); first = last + 1 {
		for last = first; last+1 < len(cs) && cs[last+1].Number == cs[last].Number+1; {
			last++
		}
		run := fmt.Sprintf("%d-%d", cs[first].Number, cs[last].Number)
		for _, err := t.Find(run); err == nil; _, err = t.Find(run) { // it is a heading too
			run = "0" + run
		}
		runs = append(runs, run)
	}
	return strings.Join(runs, ",")
}

// Find returns the columns that a flag lists. A heading may itself have a comma.
func Find(t *sheet.Table, want string) (found Columns, err error) {
	names := []string{want}
	if _, err := t.Find(want); err != nil {
		names = strings.Split(want, ",")
	}
	for _, name := range names {
		run, err := findRun(t, name)
		if err != nil {
			return nil, err
		}
		found = append(found, lists.Where(run, func(c *sheet.Column) bool { return !slices.Contains(found, c) })...)
	}
	return found, nil
}

// Wanted returns the columns that a flag names.
func Wanted(t *sheet.Table, free Columns, flag, want string) (Columns, error) {
	found, err := Find(t, want)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	for _, c := range found {
		if c.Holds != "" {
			return nil, fmt.Errorf("%s: the column %s holds %s: the others are %s", flag, c, c.Holds, sheet.Describe(free))
		} else if !slices.Contains(free, c) {
			return nil, fmt.Errorf("%s: the column %s holds the images, their splits or their groups: the others are %s", flag, c, sheet.Describe(free))
		}
	}
	return found, nil
}

// findRun returns the column with a name, or else those of a range such as 6-19.
func findRun(t *sheet.Table, name string) (Columns, error) {
	c, err := t.Find(name)
	from, to, _ := strings.Cut(name, "-")
	first, errFirst := strconv.Atoi(from)
	last, errLast := strconv.Atoi(to)
	if err != nil && errFirst == nil && errLast == nil && 1 <= first && first <= last && last <= len(t.Columns) {
		return t.Columns[first-1 : last], nil
	}
	return Columns{c}, err
}

// In returns the free columns of another table of the set that correspond to cs.
func (cs Columns) In(t *sheet.Table, free Columns) Columns {
	like := lists.Map(cs, t.Like)
	same := lists.Where(free, func(c *sheet.Column) bool { return slices.Contains(like, c) })
	if cs.areMarks() && len(same) > 0 && len(same) < len(cs) { // the tables may have different classes
		return lists.Where(free, isMarks)
	}
	if found := lists.Where(free, isHeaded); len(same) == 0 && len(found) == 1 {
		return found
	}
	return same
}

// headings returns the class of each column of marks. Equal headings get their columns' numbers.
func (cs Columns) headings() []string {
	own := func(c *sheet.Column) string { return cmp.Or(c.Heading, strconv.Itoa(c.Number)) }
	counts := map[string]int{}
	for _, c := range cs {
		counts[own(c)]++
	}
	return lists.Map(cs, func(c *sheet.Column) string {
		if counts[own(c)] > 1 {
			return fmt.Sprintf("%s (%d)", own(c), c.Number)
		}
		return own(c)
	})
}

func (cs Columns) all(is func(*sheet.Column) bool) bool { return len(lists.Where(cs, is)) == len(cs) }
