package labels

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// whichColumns asks for the columns of labels, the likeliest first. Without assumed columns the command
// stops, and the question also has the other free columns that divide the rows.
func whichColumns(t *sheet.Table, found, free, assumed Columns) *reading.Ambiguity {
	const mostListed, flagBytes = 200, 32
	slices.SortFunc(found, func(a, b *sheet.Column) int { return a.Number - b.Number })
	found = slices.Compact(found)
	question := "the labels may be in the columns " + found.String()
	if assumed == nil {
		question = "the labels may be in several columns"
		found = lists.Where(free, func(c *sheet.Column) bool { return slices.Contains(found, c) || differs(c) && hasFewValues(c) })
	}
	options := found.together()
	for _, c := range found {
		if classes := len(options) > 0 && assumed != nil && saysYesOrNo(c); !classes || rank(c) < rankOther {
			options = append(options, Columns{c})
		}
	}
	slices.SortStableFunc(options, func(a, b Columns) int { return cmp.Compare(a.unlikeliness(), b.unlikeliness()) })
	if len(options) > mostListed {
		question, options = fmt.Sprintf("%s, of which these are the likeliest %d", question, mostListed), options[:mostListed]
	}
	if c := lists.Find(found, mayMeasure); c != nil && assumed == nil {
		question += " (" + offerTarget(c, job.Table{}) + ")"
	}
	if assumed != nil && !slices.ContainsFunc(options, func(o Columns) bool { return slices.Equal(o, assumed) }) {
		options = append(options, assumed)
	}
	return Ambiguity(question, lists.Map(options, func(o Columns) reading.Choice {
		c := Choice(fmt.Sprintf("the column %s has the labels", o), job.Table{LabelColumn: o.Flag(t, flagBytes)}, slices.Equal(o, assumed))
		c.Topic, c.Values = "Which column has the labels?", Values(o[0])
		if headings := lists.Map(o, (*sheet.Column).String); o.meanMarks() {
			c.Meaning, c.Values = "each class has a column", fmt.Sprintf("%d classes: %s", len(o), sample(headings))
		} else if len(o) > 1 {
			c.Meaning, c.Values = fmt.Sprintf("the columns %s have the labels", o), "a label in each of "+sample(headings)
		}
		return c
	})...)
}

// together returns the different groups of columns that may make up one labelling.
func (cs Columns) together() (groups []Columns) {
	marks := lists.Where(cs, saysYesOrNo)
	all := append(cs.oneHotRuns(), lists.Where(marks, func(c *sheet.Column) bool { return rank(c) != rankOrigin }), marks)
	if cs.areNumbered() {
		all = slices.Insert(all, 0, cs)
	}
	for _, group := range all {
		if len(lists.Where(group, differs)) > 1 && !slices.ContainsFunc(groups, func(other Columns) bool { return slices.Equal(other, group) }) {
			groups = append(groups, group)
		}
	}
	return groups
}

// unlikeliness orders the choices: by heading, and then names that repeat before other cells.
func (cs Columns) unlikeliness() int {
	if len(cs) > 1 {
		return 4*rankSubject + 3
	}
	n := 4 * rank(cs[0])
	if !hasFewValues(cs[0]) {
		n += 2
	}
	if cells, _ := cs[0].Size(); cs[0].Count(sheet.IsNumber) == cells {
		n++
	}
	return n
}

// Values describes a column by its commonest cells, for reading.Choice.Values.
func Values(c *sheet.Column) string {
	var values []string
	counts := map[string]int{}
	for cell, n := range c.Filled() {
		values, counts[cell] = append(values, cell), n
	}
	slices.SortStableFunc(values, func(a, b string) int { return counts[b] - counts[a] })
	cells, _ := c.Size()
	shown := sample(values)
	if c.Count(sheet.IsNumber) == cells && len(values) > few {
		number := func(cell string) float64 { x, _ := strconv.ParseFloat(cell, 64); return x } // each is one
		slices.SortFunc(values, func(a, b string) int { return cmp.Compare(number(a), number(b)) })
		shown = fmt.Sprintf("%d numbers, %.12s to %.12s", len(values), values[0], values[len(values)-1])
	} else if strings.HasSuffix(shown, more) {
		shown = fmt.Sprintf("%d values: %s", len(values), shown)
	}
	empty := len(c.Cells) - cells
	return shown + text.If(10*empty > len(c.Cells), fmt.Sprintf(", and %d empty", empty))
}

const more = " …"

// sample returns as many texts as fit beside a flag, quoted for a shell.
func sample(texts []string) string {
	const room = 28 // letters
	var shown []string
	for used := 0; len(shown) < len(texts); used += len(", ") {
		next := []rune(texts[len(shown)])
		if used += len(next); used > room && len(shown) > 0 {
			return strings.Join(shown, ", ") + more
		} else if len(next) > room {
			next = append(next[:room-1], '…')
		}
		shown = append(shown, platform.Quote(string(next)))
	}
	return strings.Join(shown, ", ")
}
