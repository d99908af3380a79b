package corrections

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"convoy/internal/formats/csvout"
	"convoy/internal/system/host"
	"convoy/internal/text/charset"
	"convoy/internal/text/printable"
)

// maxBytes is the size of the largest table.
const maxBytes = 64 << 20

const shorten = "keep only the rows that change something"

// Parse reads a table as editors and spreadsheets save it. name is its path, for messages.
func Parse(r io.Reader, name string, s Scope) (*Table, error) { return parseIn(r, name, s) }

func parseIn(r io.Reader, name string, s scope) (*Table, error) {
	t := emptyTable(name, s)
	if err := t.parse(r); err != nil {
		return nil, fmt.Errorf("the corrections in %s: %w", printable.Text(name), err)
	}
	return t, nil
}

func (t *Table) parse(r io.Reader) error {
	content, err := readText(r)
	if err != nil || len(bytes.TrimSpace(content)) == 0 {
		return err
	}
	rows, err := t.readHeader(content)
	for err == nil {
		var cells []string
		start := rows.InputOffset()
		if cells, err = readRow(rows); err == nil {
			line, _ := rows.FieldPos(0)
			err = t.add(cells, &Row{Line: line, text: content[start:rows.InputOffset()]})
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// readText returns a table in UTF-8 and with Unix line breaks. It fails if the rows would not fit into memory.
func readText(r io.Reader) ([]byte, error) {
	decoded, _, err := charset.Decode(r)
	if err != nil {
		return nil, err
	}
	limit := min(maxBytes, host.Memory()/bytesPerByte) // more cannot fit
	content, err := io.ReadAll(io.LimitReader(decoded, limit))
	if err != nil {
		return nil, err
	}
	content = withUnixBreaks(content)
	var whole extent
	_, _ = whole.Write(content) // it never fails
	rest, err := io.Copy(&whole, io.LimitReader(decoded, maxBytes+1-limit))
	if err != nil {
		return nil, err
	} else if limit+rest > maxBytes {
		return nil, fmt.Errorf("the table has more than %d MiB: %s", maxBytes>>20, shorten)
	}
	need := whole.memory()
	if rest > 0 { // content lacks these bytes
		need = max(need, host.Memory())
	}
	return content, host.Afford("the table", need, shorten)
}

// withUnixBreaks overwrites content.
func withUnixBreaks(content []byte) []byte {
	n, afterReturn := 0, false
	for _, c := range content {
		switch {
		case c == '\r':
			content[n] = '\n'
			n++
		case c != '\n' || !afterReturn:
			content[n] = c
			n++
		}
		afterReturn = c == '\r'
	}
	return content[:n]
}

// These are about the bytes of memory that the parts of a table need, with room for the garbage collector.
const (
	bytesPerByte  = 5
	bytesPerRow   = 480
	bytesPerLabel = 96
	bytesPerCell  = 160 // in the widest row
)

// An extent measures the text that is written to it.
type extent struct {
	bytes, rows, labels int64
	cells, widest       int64 // in the present row, and in any
	quoted, filled      bool  // the present row has an open quotation mark; it has some text
}

func (e *extent) Write(text []byte) (int, error) {
	e.bytes += int64(len(text))
	for _, c := range text {
		switch c {
		case '\n', '\r':
			e.filled = false
			if !e.quoted {
				e.cells = 0
			}
			continue
		case ',', ';', '\t':
			e.cells++
			e.widest = max(e.widest, e.cells)
			continue
		case '"':
			e.quoted = !e.quoted
		case Separator[0]:
			e.labels++
		}
		if !e.filled {
			e.rows, e.filled = e.rows+1, true
		}
	}
	return len(text), nil
}

func (e *extent) memory() int64 {
	return e.bytes*bytesPerByte + e.rows*bytesPerRow + e.labels*bytesPerLabel + e.widest*bytesPerCell
}

func (t *Table) reader(text []byte) *csv.Reader {
	rows := csv.NewReader(bytes.NewReader(text))
	rows.Comma, rows.FieldsPerRecord, rows.TrimLeadingSpace, rows.ReuseRecord = t.comma, -1, t.comma != '\t', true
	return rows
}

// readHeader tries each usual separator, and returns the reader of the rows. It skips titles.
func (t *Table) readHeader(content []byte) (*csv.Reader, error) {
	const titles = 8 // at most
	for _, t.comma = range ",;\t" {
		rows := t.reader(content)
		for range titles + 1 {
			cells, _ := readRow(rows) // with another separator, quotes are misplaced
			if t.setHeader(slices.Clone(cells)); t.columns[fileColumn] >= 0 && t.columns[labelColumn] >= 0 {
				return rows, nil
			}
		}
	}
	return nil, errors.New("no row names the columns: save the table as CSV, and begin it with `file,label,exclude`")
}

func (t *Table) setHeader(cells []string) {
	t.header = cells
	for c, name := range headings {
		t.columns[c] = slices.IndexFunc(cells, func(h string) bool {
			return strings.EqualFold(strings.ReplaceAll(strings.TrimSpace(h), " ", "_"), name)
		})
	}
}

// readRow returns the next row that is not blank. The next call overwrites it.
func readRow(rows *csv.Reader) ([]string, error) {
	for {
		cells, err := rows.Read()
		if bad, is := errors.AsType[*csv.ParseError](err); is {
			return nil, fmt.Errorf("row %d has a misplaced quotation mark: put quotes around the cell, and double those inside it", bad.StartLine)
		} else if err != nil {
			return nil, err
		}
		for i, cell := range cells {
			if strings.ContainsFunc(cell, func(c rune) bool { return c > '~' }) {
				cells[i] = charset.UTF8([]byte(cell))
			}
		}
		if !blank(cells) {
			return cells, nil
		}
	}
}

func blank(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return strings.TrimSpace(cell) != "" })
}

// cellsOf returns the cells of a row, which may be fewer than the headings.
func (t *Table) cellsOf(r *Row) []string {
	if r.edited != nil || r.text == nil {
		return r.edited
	}
	cells, _ := readRow(t.reader(r.text)) // parse has read it
	return cells[:min(len(cells), len(t.header))]
}

// add fills in a row from its cells.
func (t *Table) add(cells []string, r *Row) (err error) {
	cell := func(c column) string {
		if at := t.columns[c]; at >= 0 && at < len(cells) {
			return strings.TrimSpace(cells[at])
		}
		return ""
	}
	if !blank(cells[min(len(cells), len(t.header)):]) {
		return fmt.Errorf("row %d has more cells than the header: put quotes around a cell with a comma, and write %s between several labels", r.Line, Separator)
	}
	if Key(cell(fileColumn)) == "" {
		return fmt.Errorf("row %d names no file: fill it in, or delete the row", r.Line)
	}
	r.File, r.Labels, r.From = t.scope.inSet(cell(fileColumn)), t.labelsIn(cell(labelColumn)), t.labelsIn(cell(fromColumn))
	switch mark := cell(excludeColumn); strings.ToLower(mark) {
	case "yes", "true", "1", "x":
		r.Exclude = true
	case "", "no", "false", "0":
	default:
		return fmt.Errorf("row %d has %.40q in the column exclude: write yes, or leave it empty", r.Line, mark)
	}
	if r.Content, err = parseContent(cell(contentColumn)); err != nil {
		return fmt.Errorf("row %d has %.80q in the column %s, which is not what Convoy has written: empty that cell", r.Line, cell(contentColumn), ContentHeading)
	}
	t.rows = append(t.rows, r)
	switch first := t.byFile[r.File]; {
	case first == nil && r.File != "":
		t.byFile[r.File] = r
	case first != nil && !first.Equal(r.Correction):
		return fmt.Errorf("rows %d and %d correct %s in different ways: delete one", first.Line, r.Line, printable.Text(r.File))
	}
	return nil
}

func (t *Table) labelsIn(cell string) []string {
	if cell = csvout.Unguarded(cell); cell == "" {
		return nil
	}
	return strings.Split(t.scope.classIn(cell), Separator)
}
