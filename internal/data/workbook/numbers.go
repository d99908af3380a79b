package workbook

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"convoy/internal/data/sheet"
	"convoy/internal/lists"
)

// A format may round a number, or show a date like one. Classes are what the cells show, but numeric
// targets must be what they store.

// number is a cell that stores one.
type number struct {
	at      Cell
	value   float64
	style   int
	meaning meaning
}

// A meaning is what a format says about a number.
type meaning int

const (
	amount meaning = iota
	percentage
	date // or a time
)

// builtinDates has the ranges of the formats for dates and times, in ECMA-376, part 1, 18.8.30.
var builtinDates = [][2]int{{14, 22}, {27, 36}, {45, 47}, {50, 58}, {71, 81}}

// literals matches the parts of a format that do not depend on the number. [h] counts hours.
var literals = regexp.MustCompile(`"[^"]*"|[\\_*].|\[[^\]]*[^\]hms][^\]]*\]`)

func (b *book) meaningOf(style int) meaning {
	m, known := b.meanings[style]
	if !known {
		m = meaningOf(b.formatOf(style))
		b.meanings[style] = m
	}
	return m
}

// formatOf returns the number of a style's format, and its code unless it is built in.
func (b *book) formatOf(style int) (id int, code string) {
	all := b.file.Styles
	if all == nil || all.CellXfs == nil || style < 0 || style >= len(all.CellXfs.Xf) || all.CellXfs.Xf[style].NumFmtID == nil {
		return 0, ""
	}
	id = *all.CellXfs.Xf[style].NumFmtID
	if all.NumFmts != nil {
		for _, format := range all.NumFmts.NumFmt {
			if format.NumFmtID == id {
				return id, format.FormatCode
			}
		}
	}
	return id, ""
}

func meaningOf(id int, code string) meaning {
	isDate := slices.ContainsFunc(builtinDates, func(ids [2]int) bool { return ids[0] <= id && id <= ids[1] })
	isPercentage := id == 9 || id == 10
	if code != "" {
		code = literals.ReplaceAllString(strings.ToLower(code), "")
		isDate, isPercentage = strings.ContainsAny(code, "ymdhs"), strings.Contains(code, "%")
	}
	switch {
	case isDate:
		return date
	case isPercentage:
		return percentage
	}
	return amount
}

// Exact returns sheet.Column.Exact for the cells with an index in the Rows.
func (s *Sheet) Exact(index int) func(line int32, shown string) string {
	column := s.columns[index]
	merges := sync.OnceValue(func() []merge {
		crossing := lists.Where(s.merges, func(m merge) bool { return m.first.Column <= column && column <= m.last.Column })
		slices.SortFunc(crossing, func(a, b merge) int { return a.last.Row - b.last.Row })
		return crossing
	})
	return func(line int32, shown string) string {
		at := Cell{int(line), column}
		if i, _ := slices.BinarySearchFunc(merges(), at.Row, func(m merge, row int) int { return m.last.Row - row }); i < len(merges()) && merges()[i].first.Row <= at.Row {
			at = merges()[i].first
		}
		i, found := slices.BinarySearchFunc(s.numbers, at, func(n number, at Cell) int { return cmp.Or(n.at.Row-at.Row, n.at.Column-at.Column) })
		if !found {
			return shown
		}
		return s.numbers[i].text(shown)
	}
}

func (n number) text(shown string) string {
	switch n.meaning {
	case date:
		return sheet.Date(shown)
	case percentage: // Excel keeps 15 digits, and further ones come from its division by 100
		return strconv.FormatFloat(100*n.value, 'g', 15, 64) + "%"
	}
	return strconv.FormatFloat(n.value, 'g', -1, 64)
}
