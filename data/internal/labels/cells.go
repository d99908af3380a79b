package labels

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/data/internal/sheet"
)

// cellsOf returns a function that gives the labels of a row as one cell.
func (t Table) cellsOf() func(row int) (string, error) {
	switch {
	case len(t.Labels) == 1:
		return func(row int) (string, error) { return t.Labels[0].Cell(row), nil }
	case t.Labels.areMarks():
		return t.marked()
	}
	return func(row int) (string, error) { // as in label1, label2
		var items []string
		for _, c := range t.Labels {
			cell := c.Cell(row)
			if list, is := parseList(cell); is {
				items = append(items, list...)
			} else if cell != "" && !sheet.IsNull(cell) {
				items = append(items, cell)
			}
		}
		return sheet.List(items), nil
	}
}

// marked is cellsOf for a column for each class. An empty cell means no, unless the table has
// another way to say that.
func (t Table) marked() func(row int) (string, error) {
	marks, counts := make([][]mark, len(t.Labels)), map[mark]int{}
	for i, c := range t.Labels {
		for at, v := range c.Values {
			marks[i] = append(marks[i], markOf(v))
			counts[markOf(v)] += c.Counts[at]
		}
	}
	return func(row int) (string, error) {
		var items []string
		var wrong *sheet.Column
		blank := 0
		for i, c := range t.Labels {
			cell := c.Cell(row)
			switch m := marks[i][c.Cells[row]]; {
			case m == yes:
				items = append(items, cmp.Or(c.Heading, strconv.Itoa(c.Number)))
			case m == no, m == minus && counts[no] == 0:
			case cell != "" && !sheet.IsNull(cell):
				wrong = c
			case counts[no]+counts[minus] > 0:
				blank, wrong = blank+1, c
			}
		}
		if blank == len(t.Labels) {
			return sheet.Null, nil
		} else if wrong != nil {
			return "", fmt.Errorf("%s has %.40q in the column %s: want 1 or 0 in each class's column, or choose the columns with --label-column", t.Place(row), wrong.Cell(row), wrong)
		}
		return sheet.List(items), nil
	}
}

// parseList reads a list as JSON, Python and NumPy write it.
func parseList(cell string) (items []string, is bool) {
	if len(cell) < 2 || !slices.Contains([]string{"[]", "()", "{}"}, cell[:1]+cell[len(cell)-1:]) {
		return nil, false
	}
	if json.Unmarshal([]byte(cell), &items) == nil {
		return items, true
	}
	items, rest := nil, cell[1:len(cell)-1]
	ends := ","
	if !strings.Contains(rest, ",") && !slices.ContainsFunc(strings.Fields(rest), func(s string) bool { return !sheet.IsNumber(s) }) {
		ends = " \n"
	}
	for {
		if rest = strings.TrimLeft(rest, ", \n\t"); rest == "" {
			return items, true
		}
		var item string
		if rest[0] == '\'' || rest[0] == '"' {
			if item, rest, is = cutQuoted(rest); !is {
				return nil, false
			}
		} else {
			end := strings.IndexAny(rest+ends, ends)
			if item, rest = rest[:end], rest[end:]; strings.ContainsAny(item, ":[]{}") {
				return nil, false // objects, or lists in a list
			}
		}
		items = append(items, item)
	}
}

// cutQuoted reads the quoted text at the start of s.
func cutQuoted(s string) (item, rest string, closed bool) {
	var b strings.Builder
	for rest = s[1:]; rest != "" && rest[0] != s[0]; {
		r, _, tail, err := strconv.UnquoteChar(rest, s[0])
		if err != nil {
			return "", "", false
		}
		b.WriteRune(r)
		rest = tail
	}
	if rest == "" {
		return "", "", false
	}
	return b.String(), rest[1:], true
}

// parseLists returns the items of each cell that is a list, and nil for the others. Brackets without
// quotes may be part of a name, as in (none), unless all cells have them.
func parseLists(cells []string) ([][]string, error) {
	lists, all := make([][]string, len(cells)), true
	for i, cell := range cells {
		items, is := parseList(cell)
		switch {
		case is:
			lists[i] = append([]string{}, items...)
		case strings.HasPrefix(cell, "[") && strings.ContainsAny(cell, `"'`) || strings.HasPrefix(cell, `{"`) || strings.HasPrefix(cell, "[["):
			return nil, fmt.Errorf(`the label %.60q is neither a name nor a list of names: write cat or ["cat", "dog"], or choose another column with --label-column`, cell)
		case cell != "":
			all = false
		}
	}
	for i, cell := range cells {
		if !all && len(lists[i]) > 0 && cell[0] != '[' && !strings.ContainsAny(cell, `"'`) {
			lists[i] = nil
		}
	}
	if all {
		numberMarks(lists)
	}
	return lists, nil
}

// numberMarks replaces lists such as [0, 1, 1], which have a mark for each class, by the numbers of
// their classes.
func numberMarks(lists [][]string) {
	length, repeats := 0, false
	for _, list := range lists {
		if list == nil {
			continue
		}
		if length != 0 && len(list) != length || len(list) < 2 || slices.ContainsFunc(list, func(s string) bool { return markOf(s) != yes && markOf(s) != no }) {
			return
		}
		length, repeats = len(list), repeats || len(list) > 2 || list[0] >= list[1]
	}
	for i, list := range lists {
		if list == nil || !repeats {
			continue
		}
		lists[i] = []string{}
		for class, s := range list {
			if markOf(s) == yes {
				lists[i] = append(lists[i], strconv.Itoa(class))
			}
		}
	}
}
