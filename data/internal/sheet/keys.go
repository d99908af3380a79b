package sheet

import (
	"cmp"
	"strings"

	"convoy/internal/lists"
)

// byKeys turns a single object such as {"1.jpg": "cat", "2.jpg": "dog"} into a row for each key. It
// returns other tables as they are. Keys that are numbers more often number classes than images.
func (h Hints) byKeys(t *Table) (*Table, error) {
	isEntry := func(c *Column) bool {
		return !IsNumber(c.Heading) && h.IsEntry(c.Heading) && !strings.HasPrefix(c.Cell(0), "{")
	}
	if len(t.Lines) != 1 || 2*len(lists.Where(t.Columns, isEntry)) <= len(t.Columns) {
		return t, nil
	}
	rows := &Table{}
	keys, errKeys := rows.AddColumn("file")
	values, errValues := rows.AddColumn("value")
	if err := cmp.Or(errKeys, errValues); err != nil {
		return nil, err
	}
	for _, c := range t.Columns {
		at, err := rows.AddRow(c.Number)
		if err = cmp.Or(err, keys.Set(at, c.Heading), values.Set(at, c.Cell(0))); err != nil {
			return nil, err
		}
	}
	return rows, nil
}
