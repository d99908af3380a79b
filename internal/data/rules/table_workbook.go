package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/workbook"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// A workbook's table is the sheet that --sheet names, or the only visible one that names the images.

// book is a workbook that has been read.
type book struct {
	sheets []workbook.Sheet
	err    error
	tables map[sheetKey]*worksheet
}

// sheetKey has a sheet's index, and the flags that help to find its header.
type sheetKey struct {
	index int
	flags [3]string
}

// worksheet is a sheet as a table.
type worksheet struct {
	*workbook.Sheet
	table  *sheet.Table
	book   *book
	number int // from 1
}

func readBook(ctx context.Context, r io.Reader) *book {
	b := &book{tables: map[sheetKey]*worksheet{}}
	b.sheets, b.err = workbook.Read(ctx, r)
	return b
}

// find returns the index of the sheet with a name, in any letter case, or else with a number from 1, or -1.
func (b *book) find(want string) int {
	at := slices.IndexFunc(b.sheets, func(s workbook.Sheet) bool { return want != "" && strings.EqualFold(s.Name, sheet.Clean(want)) })
	if n, err := strconv.Atoi(want); at < 0 && err == nil && n >= 1 && n <= len(b.sheets) {
		return n - 1
	}
	return at
}

func (b *book) names() string {
	const most = 12
	return lists.First(lists.Map(b.sheets, func(s workbook.Sheet) string { return fmt.Sprintf("%.60q", s.Name) + text.If(s.Hidden, " (hidden)") }), most)
}

// openSheet gives t the table of a workbook.
func (l *labelled) openSheet(ctx context.Context, t *labelTable, b *book) error {
	if b.err != nil {
		return b.err
	}
	want := l.o.Table.Sheet
	named := b.find(want) // another workbook may have it
	var found []*worksheet
	for i, s := range b.sheets {
		hasData := s.Err != nil || len(s.Rows) > 0 || len(s.Uncomputed) > 0
		if i == named || named < 0 && !s.Hidden && hasData {
			w, err := l.worksheet(ctx, b, i)
			if err != nil && len(b.sheets) > 1 {
				return fmt.Errorf("the sheet %.60q: %w", s.Name, err)
			} else if err != nil {
				return err
			}
			found = append(found, w)
		}
	}
	if found = l.namingImages(found); len(found) == 0 {
		return fmt.Errorf("no visible sheet has data: fill one in, or choose among %s with --sheet", b.names())
	} else if len(found) > 1 {
		return whichSheet(found, want)
	} else if err := found[0].checkFormulas(); err != nil {
		return err
	}
	t.Table.Table, t.sheet = found[0].table, found[0]
	return nil
}

func (l *labelled) worksheet(ctx context.Context, b *book, i int) (*worksheet, error) {
	s, key := &b.sheets[i], sheetKey{i, [3]string{l.o.Table.FileColumn, l.o.NamedLabels(), l.o.Table.SplitColumn}}
	if s.Err != nil || b.tables[key] != nil {
		return b.tables[key], s.Err
	}
	table, err := sheet.FromRows(ctx, s.Rows, l.hints())
	if err != nil {
		return nil, err
	}
	for index, c := range table.Columns {
		c.Exact = s.Exact(index)
	}
	b.tables[key] = &worksheet{s, table, b, i + 1}
	return b.tables[key], nil
}

// namingImages returns the sheets that name images. If none does, it returns one to explain that.
func (l *labelled) namingImages(all []*worksheet) []*worksheet {
	if len(all) < 2 {
		return all
	}
	joins, largest := map[*worksheet][]join{}, 0
	for _, w := range all {
		for _, c := range w.table.Columns {
			if j := l.index.joinOf(c); j.named > 0 && (j.paths || 2*j.named >= len(c.Values)) {
				joins[w], largest = append(joins[w], j), max(largest, j.named)
			}
		}
	}
	naming := lists.Where(all, func(w *worksheet) bool {
		return slices.ContainsFunc(joins[w], func(j join) bool { // the counts in a summary name files by accident
			return !j.numbers || headingRank(j.Heading) <= headedAnyName || 2*j.named > largest
		})
	})
	if len(naming) > 0 {
		return naming
	}
	return []*worksheet{slices.MaxFunc(all, func(a, b *worksheet) int {
		return cmp.Compare(len(a.Rows)+len(a.Uncomputed), len(b.Rows)+len(b.Uncomputed))
	})}
}

func whichSheet(found []*worksheet, want string) error {
	question := "several sheets name the images"
	if want != "" {
		question = fmt.Sprintf("no sheet is called %.60q, and %s", want, question)
	}
	const most = 4 * mostChoices
	return labels.Ambiguity(question, lists.Map(found[:min(len(found), most)], func(w *worksheet) reading.Choice {
		return labels.Choice(fmt.Sprintf("the labels are in the sheet %.60q", w.Name), job.Table{Sheet: w.flag()}, false)
	})...)
}

// flag returns the value of --sheet that chooses w: its name, or else its number.
func (w *worksheet) flag() string {
	const longest = 100 // bytes
	if len(w.Name) <= longest && !strings.ContainsFunc(w.Name, func(r rune) bool { return !strconv.IsPrint(r) }) && w.book.find(w.Name) == w.number-1 {
		return w.Name
	}
	return strconv.Itoa(w.number)
}

// checkFormulas returns an error if a cell below the titles is not what the user would see.
func (w *worksheet) checkFormulas() error {
	at := slices.IndexFunc(w.Uncomputed, func(c workbook.Cell) bool { return len(w.table.Lines) == 0 || c.Row >= int(w.table.Lines[0])-1 })
	if at < 0 {
		return nil
	}
	return fmt.Errorf("the formula in cell %s of the sheet %.60q has never been computed: open the workbook in Excel or LibreOffice, recalculate and save it, or write values instead of formulas", w.Uncomputed[at], w.Name)
}

// checkSheet returns an error if no table is the sheet of --sheet.
func (l *labelled) checkSheet() error {
	want := l.o.Table.Sheet
	if want == "" || slices.ContainsFunc(l.tables, func(t *labelTable) bool { return t.sheet != nil && t.sheet.book.find(want) >= 0 }) {
		return nil
	} else if t := lists.Find(l.tables, (*labelTable).inWorkbook); t != nil {
		return fmt.Errorf("--sheet %s: %s has no such sheet: choose among %s", platform.Quote(want), t.path, t.sheet.book.names())
	}
	return errors.New("--sheet: " + l.tables[0].path + " is not a workbook: leave out the flag, or name a workbook with --labels")
}

func (t *labelTable) inWorkbook() bool { return t.sheet != nil }

// noteSheets says which sheets are read where there is a choice, and that hidden rows count.
func (l *labelled) noteSheets() (notes notice.List) {
	var chosen, hidden []string
	for _, t := range lists.Where(l.tables, (*labelTable).inWorkbook) {
		if len(t.sheet.book.sheets) > 1 {
			chosen = append(chosen, fmt.Sprintf("%.60q of %s", t.sheet.Name, t.path))
		}
		if t.sheet.HiddenRows > 0 {
			hidden = append(hidden, fmt.Sprintf("%d in %s", t.sheet.HiddenRows, t.path))
		}
	}
	if len(chosen) > 0 {
		notes = append(notes, notice.Notef("chosen_sheet", "read the sheet %s", few(chosen)).Advise("--sheet chooses another"))
	}
	if len(hidden) > 0 {
		notes = append(notes, notice.Notef("hidden_rows", "hidden rows are read too (%s)", few(hidden)).Advise("delete rows to leave them out"))
	}
	return notes
}

// text returns the sheet as lines, for a list of images.
func (w *worksheet) text() string {
	return strings.Join(lists.Map(w.Rows, func(r sheet.Row) string { return strings.Trim(strings.Join(r.Cells, ","), ",") }), "\n")
}
