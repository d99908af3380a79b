package sheet

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/text/charset"
)

// Hints help to find the separator and the header.
type Hints struct {
	IsEntry   func(cell string) bool // it names something that a row of this table may be about
	IsHeading func(cell string) bool // it is a usual heading
	KnowsOwn  bool                   // the cells of the tables that Convoy writes keep their single quotes
}

// Read reads a table of CSV, of JSON Lines, or a JSON list of objects. The content decides.
// Its errors continue the file's name.
func Read(ctx context.Context, r io.Reader, h Hints) (*Table, error) {
	text, start, err := charset.Decode(r)
	switch {
	case err != nil:
		return nil, err
	case jsonStart.Match(start[:min(len(start), 256)]), jsonStub.Match(start):
		t, err := readJSON(ctx, text, bytes.TrimSpace(start)[0] == '[')
		if err != nil {
			return nil, err
		}
		return h.byKeys(t)
	case bytes.IndexByte(start, 0) >= 0:
		return nil, errors.New("is not text: save the table as CSV in UTF-8, or as .xlsx")
	}
	rows := newRowReader(text, h.separator(start))
	rows.verbatim = h.KnowsOwn && quotesNothing(newRowReader(bufio.NewReader(bytes.NewReader(start)), rows.Comma))
	return readCSV(ctx, rows, h)
}

var (
	// jsonStart also matches below a comment, so that the error is about that.
	jsonStart = regexp.MustCompile(`(?m)^\s*(\[\s*)?\{\s*["'}]`)
	// jsonStub matches a file that is cut off before its first key.
	jsonStub     = regexp.MustCompile(`^\s*(\[\s*\{?|\{)\s*$`)
	decimalComma = regexp.MustCompile(`^[^\pL,]*\d,\d[^,]*$`)
	// sepLine is Excel's way to name the separator.
	sepLine = regexp.MustCompile(`^"?(?i:sep)=([\t ,;|])"?[\r\n]`)
)

// sampled is the number of rows that decide about the separator and the header.
const sampled = 64

// sample reads the first rows.
func (r *rowReader) sample() (rows []row, err error) {
	for len(rows) < sampled {
		next, err := r.next()
		if err == io.EOF {
			break
		} else if err != nil {
			return rows, err
		}
		rows = append(rows, next)
	}
	return rows, nil
}

// separator returns the character that gives most rows an entry and one width. Counting characters
// would not do, because a cell may have others between its labels.
func (h Hints) separator(start []byte) (comma byte) {
	if m := sepLine.FindSubmatch(start); m != nil {
		return m[1][0]
	}
	best := -1
	for _, c := range []byte(",\t;| ") {
		rows, _ := newRowReader(bufio.NewReader(bytes.NewReader(start)), c).sample() // the start may end in a quote
		if comma == ',' && hasDecimalCommas(rows) {                                  // the digits after them may look like the names of files
			best = -1
		}
		entries, widths, usual := 0, map[int]int{}, 0
		for _, r := range rows {
			if len(r.cells) < 2 {
				continue
			}
			widths[len(r.cells)]++
			usual = max(usual, widths[len(r.cells)])
			if slices.ContainsFunc(r.cells, h.IsEntry) {
				entries++
			}
			entries += min(h.headings(r), 2)
		}
		if score := 2*entries + usual; score > best {
			comma, best = c, score
		}
	}
	return comma
}

// hasDecimalCommas reports whether rows are as wide as a header without commas, and have commas only in numbers.
// It ignores the last row, which may be cut.
func hasDecimalCommas(rows []row) (found bool) {
	for i, r := range rows[:max(0, len(rows)-1)] {
		if len(r.cells) < 2 || len(r.cells) != len(rows[0].cells) {
			return false
		}
		for _, cell := range r.cells {
			if !strings.Contains(cell, ",") {
				continue
			}
			if i == 0 || !decimalComma.MatchString(cell) {
				return false
			}
			found = true
		}
	}
	return found
}

// headings returns the number of usual headings in a row. A colon ends a part of a title.
func (h Hints) headings(r row) (n int) {
	for _, cell := range r.cells {
		if h.IsHeading(cell) && !strings.HasSuffix(cell, ":") {
			n++
		}
	}
	return n
}

func readCSV(ctx context.Context, r *rowReader, h Hints) (*Table, error) {
	rows, err := r.sample()
	if err != nil {
		return nil, err
	}
	header, rows := h.divide(rows)
	d := Dialect{Separator: r.Comma, header: len(header.cells)}
	if len(rows) > 0 && header.cells != nil && lacksFirst(header, rows, h) {
		header.cells = slices.Insert(header.cells, 0, "")
	}
	return fill(ctx, header, rows, r.sample, d)
}

// fill makes a table of the first rows, and of those that more returns until it returns none.
func fill(ctx context.Context, header row, rows []row, more func() ([]row, error), d Dialect) (t *Table, err error) {
	t = &Table{Dialect: d}
	for _, heading := range header.cells {
		if _, err := t.AddColumn(heading); err != nil {
			return nil, err
		}
	}
	for {
		for _, next := range rows {
			if err := t.addCells(next, header); err != nil {
				return nil, err
			}
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if rows, err = more(); err != nil {
			return nil, err
		} else if len(rows) == 0 {
			return t, nil
		}
	}
}

// addCells appends a row, unless it repeats the header as in joined files, or is a comment.
func (t *Table) addCells(r, header row) error {
	cells := r.cells[:r.width()]
	if slices.Equal(cells, header.cells[:header.width()]) || strings.HasPrefix(cells[0], "# ") {
		return nil
	}
	if header.cells != nil && len(cells) > len(header.cells) {
		return fmt.Errorf("row %d has %d cells and the header has %d: put quotes around a cell that contains %q", r.line, len(cells), len(header.cells), t.Separator)
	}
	for len(t.Columns) < len(cells) {
		if _, err := t.AddColumn(""); err != nil {
			return err
		}
	}
	t.add(r)
	at, err := t.AddRow(r.line)
	for i := 0; i < len(cells) && err == nil; i++ {
		err = t.Columns[i].Set(at, cells[i])
	}
	return err
}

// divide finds the header among the first rows, and drops titles. The header has no cells if there
// is none.
func (h Hints) divide(rows []row) (header row, rest []row) {
	const titles = 16 // at most
	entry := slices.IndexFunc(rows, h.hasEntry)
	if entry < 0 { // the first row that is wider than a title may be the header
		entry = min(len(rows), 1+max(0, slices.IndexFunc(rows, func(r row) bool { return r.filled() > 1 })))
	}
	at, most := -1, 0
	for i, r := range rows[:min(titles, len(rows))] {
		n := h.headings(r)
		if n > most && r.filled() >= min(2, rows[min(i+1, len(rows)-1)].filled()) && (i < entry || n > 1 && !recurs(r, rows[i+1:])) {
			at, most = i, n
		}
	}
	for i := min(entry, len(rows)-1); at < 0 && i >= 0; i-- {
		r := rows[i]
		if h.numbersColumns(r, rows[i+1:]) || i < entry && r.filled() > 1 && !IsNumber(r.cells[0]) && !recurs(r, rows[i+1:]) {
			at = i
		}
	}
	if at >= 0 {
		return rows[at], rows[at+1:]
	}
	for ; entry > 0 && rows[0].filled() < 2; entry-- {
		rows = rows[1:]
	}
	return row{}, rows
}

// hasEntry reports whether a row says something about an entry.
func (h Hints) hasEntry(r row) bool {
	return r.filled() > 1 && slices.ContainsFunc(r.cells, func(cell string) bool { return h.IsEntry(cell) && !h.IsHeading(cell) })
}

// recurs reports whether a cell of a row occurs again in its column, as labels do and headings do not.
// A repeated header does not count.
func recurs(r row, below []row) bool {
	return slices.ContainsFunc(below, func(b row) bool {
		for i, cell := range r.cells[:min(len(r.cells), len(b.cells))] {
			if cell != "" && cell == b.cells[i] && !IsNumber(cell) {
				return !slices.Equal(r.cells, b.cells)
			}
		}
		return false
	})
}

// numbersColumns reports whether a row is 0, 1, …, which pandas writes for columns without names.
func (h Hints) numbersColumns(r row, below []row) bool {
	cells := r.cells
	if cells[0] == "" {
		cells = cells[1:]
	}
	for i, cell := range cells {
		if cell != strconv.Itoa(i) {
			return false
		}
	}
	return len(cells) > 1 && (r.cells[0] == "" || !h.IsEntry("0") || slices.ContainsFunc(below, func(b row) bool { return b.cells[0] == "0" }))
}

// lacksFirst reports whether the header leaves out the first column, as R and CelebA do.
func lacksFirst(header row, rows []row, h Hints) bool {
	return header.width() > 1 && !h.IsHeading(header.cells[0]) && !slices.ContainsFunc(rows, func(r row) bool { return r.width() != header.width()+1 })
}

// IsNumber reports whether a cell is an integer or a floating-point number.
func IsNumber(cell string) bool {
	_, err := strconv.ParseFloat(cell, 64)
	return err == nil
}
