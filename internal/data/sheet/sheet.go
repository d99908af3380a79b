// Package sheet reads tables of text as people and programs save them: CSV with any usual separator
// and encoding, JSON Lines, and the rows of a worksheet. It does not know what the columns mean.
//
// A column stores each distinct text once, so a table of a million rows needs a few bytes a cell.
package sheet

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"convoy/internal/lists"
	"convoy/internal/system/host"
)

// These are the limits of a table.
const (
	MaxColumns = 1 << 17
	maxRow     = 16 << 20 // bytes
)

// Table is a list of columns of one length.
type Table struct {
	Columns []*Column
	Lines   []int32 // the number by which a message names each row
	Dialect
	bytes int64 // about the memory that the columns need

	headings map[string][]*Column // by their heading in lower case
}

// Column is a column of text. A list is in JSON's notation.
type Column struct {
	Number  int    // from 1
	Heading string // "" if it has none
	// Named means that the file declares the cells to be lists of classes, with exact names.
	Named bool
	// Lists means that the file's format has lists, and this column uses them.
	Lists bool
	// Holds says what the file has here if that is not text, such as "images".
	Holds string
	// Exact returns the Numeral of the cell in one of Table.Lines. It is nil if that is the cell itself.
	Exact  func(line int32, cell string) string
	Values []string // the distinct cells; the first is ""
	Counts []int    // how many cells have each value
	Cells  []int32  // for each row, an index into Values

	table *Table
	index map[string]int32
}

// Null is the text of a cell without a value, in formats that tell it from an empty one.
const Null = "<null>"

// IsNull reports whether a cell says that it has no value, as programs write that.
func IsNull(cell string) bool {
	return slices.Contains([]string{Null, "null", "NULL", "NaN", "nan", "NA", "<NA>", "N/A", "n/a", "#N/A", `\N`, "?"}, cell)
}

// List returns the cell that lists these texts.
func List(items []string) string {
	b, _ := json.Marshal(append([]string{}, items...)) // any text can be written
	return string(b)
}

// AddColumn appends a column whose cells are empty.
func (t *Table) AddColumn(heading string) (*Column, error) {
	if len(t.Columns) == MaxColumns {
		return nil, fmt.Errorf("has more than %d columns: want a row for each image", MaxColumns)
	}
	n := len(t.Lines)
	if err := t.afford(4 * int64(n)); err != nil {
		return nil, err
	}
	c := &Column{
		Number: len(t.Columns) + 1, Heading: heading, Values: []string{""}, Counts: []int{n}, Cells: make([]int32, n),
		table: t, index: map[string]int32{"": 0},
	}
	t.Columns = append(t.Columns, c)
	if t.headings == nil {
		t.headings = map[string][]*Column{}
	}
	if key := strings.ToLower(heading); key != "" {
		t.headings[key] = append(t.headings[key], c)
	}
	return c, nil
}

// AddRow appends a row whose cells are empty, and returns its index.
func (t *Table) AddRow(line int) (int, error) {
	t.Lines = append(t.Lines, int32(line))
	for _, c := range t.Columns {
		c.Cells = append(c.Cells, 0)
		c.Counts[0]++
	}
	return len(t.Lines) - 1, t.afford(8 * int64(1+len(t.Columns)))
}

// Append appends the rows of another table. It matches the columns by their headings.
func (t *Table) Append(other *Table) (err error) {
	first := len(t.Lines)
	for _, line := range other.Lines {
		if _, err := t.AddRow(int(line)); err != nil {
			return err
		}
	}
	for _, from := range other.Columns {
		to := t.Like(from)
		if to == nil {
			if to, err = t.AddColumn(from.Heading); err != nil {
				return err
			}
		}
		to.Named, to.Lists, to.Holds = to.Named || from.Named, to.Lists || from.Lists, cmp.Or(to.Holds, from.Holds)
		if from.Exact != nil {
			to.Exact = from.Exact
		}
		for row := range from.Cells {
			if err := to.Set(first+row, from.Cell(row)); err != nil {
				return err
			}
		}
	}
	return nil
}

// Like returns the column that corresponds to one of another table, or nil.
func (t *Table) Like(c *Column) *Column {
	if c.Heading == "" {
		return lists.Find(t.Columns, func(own *Column) bool { return own.Heading == "" && own.Number == c.Number })
	}
	key := strings.ToLower(c.Heading)
	for _, equal := range []func(*Column) bool{func(o *Column) bool { return o.Heading == c.Heading }, func(*Column) bool { return true }} {
		here, there := lists.Where(t.headings[key], equal), lists.Where(c.table.headings[key], equal)
		if len(here) >= len(there) {
			return here[slices.Index(there, c)]
		}
	}
	return nil
}

// afford counts memory, and returns an error if the table has outgrown the machine.
func (t *Table) afford(bytes int64) error {
	const step = 1 << 20
	before := t.bytes
	if t.bytes += bytes; t.bytes/step == before/step {
		return nil
	}
	return host.Afford("this table", t.bytes, "remove the columns that hold neither files nor labels")
}

// Set changes a cell. It removes the space around the text, and composes its letters.
func (c *Column) Set(row int, cell string) error {
	const entry = 96 // bytes of a value besides its text
	cell = Clean(cell)
	at, known := c.index[cell]
	if !known {
		at = int32(len(c.Values))
		c.index[cell], c.Values, c.Counts = at, append(c.Values, cell), append(c.Counts, 0)
		if err := c.table.afford(entry + int64(len(cell))); err != nil {
			return err
		}
	}
	c.Counts[c.Cells[row]]--
	c.Counts[at]++
	c.Cells[row] = at
	return nil
}

// Clean removes the visible and invisible space around a text, and composes its letters.
func Clean(cell string) string {
	return norm.NFC.String(strings.TrimFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || r == 0 || r == '\ufeff' || r == '\u200b' }))
}

// Cell returns the text in a row.
func (c *Column) Cell(row int) string { return c.Values[c.Cells[row]] }

// Filled yields the distinct cells that are neither empty nor null, and how often each occurs.
func (c *Column) Filled() iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for i, v := range c.Values {
			if i > 0 && c.Counts[i] > 0 && !IsNull(v) && !yield(v, c.Counts[i]) {
				return
			}
		}
	}
}

// Count returns the number of filled cells of which something is true.
func (c *Column) Count(is func(cell string) bool) (cells int) {
	for v, n := range c.Filled() {
		if is(v) {
			cells += n
		}
	}
	return cells
}

// Size returns the number of filled cells, and of different ones.
func (c *Column) Size() (cells, distinct int) {
	for _, n := range c.Filled() {
		cells, distinct = cells+n, distinct+1
	}
	return cells, distinct
}

// Flag returns the value with which a flag chooses the column, also in a list: its heading, or else
// its number.
func (c *Column) Flag() string {
	const longest = 100 // bytes
	finds := func(name string) bool { found, _ := c.table.Find(name); return found == c }
	awkward := func(r rune) bool { return r == ',' || !unicode.IsPrint(r) }
	if c.Heading != "" && c.Heading != "none" && c.Heading[0] != '[' && len(c.Heading) <= longest && !strings.ContainsFunc(c.Heading, awkward) && finds(c.Heading) {
		return c.Heading
	}
	number := strconv.Itoa(c.Number)
	for !finds(number) { // another column has this heading
		number = "0" + number
	}
	return number
}

// String names the column in a message.
func (c *Column) String() string {
	if c.Heading == "" {
		return strconv.Itoa(c.Number)
	}
	return fmt.Sprintf("%.60s", c.Heading)
}

// Key returns the letters of a heading in lower case, so that File Name and file_name are equal.
func Key(heading string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, heading)
}

// Find returns the column with a heading, in any letter case, or else with a number from 1.
func (t *Table) Find(name string) (*Column, error) {
	name = Clean(name)
	alike := t.headings[strings.ToLower(name)]
	exact := lists.Where(alike, func(c *Column) bool { return c.Heading == name })
	for _, found := range [][]*Column{exact, alike} {
		if len(found) > 1 {
			return nil, fmt.Errorf("the columns %d and %d are both called %q: name one by its number", found[0].Number, found[1].Number, name)
		} else if len(found) == 1 {
			return found[0], nil
		}
	}
	if n, err := strconv.Atoi(name); err == nil && n >= 1 && n <= len(t.Columns) {
		return t.Columns[n-1], nil
	}
	return nil, fmt.Errorf("there is no column %q: the columns are %s", name, Describe(t.Columns))
}

// Describe lists columns for a message, each with one of its cells.
func Describe(columns []*Column) string {
	const most = 12
	var names []string
	for _, c := range columns {
		name := c.String()
		if c.Holds != "" {
			names = append(names, name+" ("+c.Holds+")")
			continue
		}
		for v := range c.Filled() {
			name += fmt.Sprintf(" (%.30q)", v)
			break
		}
		names = append(names, name)
	}
	return lists.First(names, most)
}

// PartitionKey is a column that a partition of a Parquet table leaves out of its files, since all
// their rows have one cell.
type PartitionKey struct{ Heading, Cell string }
