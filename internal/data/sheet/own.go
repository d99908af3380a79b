package sheet

import (
	"regexp"
	"strings"

	"convoy/internal/lists"
)

// ownHeadings matches the first headings of the tables that Convoy writes: all-labels.csv, images.csv, predictions,
// suspects and corrections.
var ownHeadings = regexp.MustCompile(`^file,label,(split|label_from|score|suggested|exclude)(,|$)`)

func isOwnHeader(headings []string) bool { return ownHeadings.MatchString(strings.Join(headings, ",")) }

// IsOwn reports whether t has the header of a table that Convoy writes. Its cells may then have the guards and escapes of
// package csvout.
func (t *Table) IsOwn() bool {
	return isOwnHeader(lists.Map(t.Columns, func(c *Column) string { return c.Heading }))
}

// Reasons returns the column of a run's images.csv that says why an image is no example, or nil for any other table.
func (t *Table) Reasons() *Column {
	const place = 4
	if !t.IsOwn() || len(t.Columns) <= place || t.Columns[2].Heading != "label_from" || t.Columns[place].Heading != "reason" {
		return nil
	}
	return t.Columns[place]
}

// quotesNothing reports whether the first rows are those of one of Convoy's tables. Single quotes are then part of a name,
// as in the cultivar 'Gala', unless the files have them too.
func quotesNothing(r *rowReader) bool {
	r.verbatim = true
	rows, _ := r.sample() // the start may end in a quote
	return len(rows) > 1 && isOwnHeader(rows[0].cells) && unwrapped(rows[1].cells[0]) == rows[1].cells[0]
}
