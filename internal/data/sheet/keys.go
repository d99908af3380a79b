package sheet

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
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

// HasRecords reports whether t is a single JSON object of several objects, such as
// {"1": {"file": "1.jpg", "label": "cat"}, "2": …}.
func (t *Table) HasRecords() bool {
	return len(t.Lines) == 1 && len(t.Columns) > 1 && !slices.ContainsFunc(t.Columns, func(c *Column) bool { return !strings.HasPrefix(c.Cell(0), "{") })
}

// ByRecords returns a row for each inner object. The first column has their keys.
func (t *Table) ByRecords(ctx context.Context) (*Table, error) {
	rows, columns := &Table{}, map[string]*Column{}
	keys, err := rows.AddColumn("")
	for i := 0; i < len(t.Columns) && err == nil; i++ {
		c := t.Columns[i]
		if _, err = rows.AddRow(c.Number); err != nil {
			break
		}
		if err = cmp.Or(ctx.Err(), keys.Set(i, c.Heading), rows.readObject(json.NewDecoder(strings.NewReader(c.Cell(0))), columns)); err != nil {
			err = fmt.Errorf("the object %.40q: %w: correct it", c.Heading, err)
		}
	}
	if err != nil {
		return nil, err
	}
	return rows, nil
}
