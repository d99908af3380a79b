package workbook

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// outline has what excelize does not tell about a sheet that it streams, and the cost of streaming it.
type outline struct {
	strings []int32 // as in book

	rows, lastRow int   // of those with a value
	hiddenRows    int   // likewise
	cells         int   // up to the last value of each row
	textBytes     int64 // that excelize copies from the shared strings
	merges        []merge
	numbers       []number
	integers      map[Cell]string // so long that a format may give them an exponent
	blank, zero   []Cell          // the formulas without a value, and those whose value is 0
	computed      bool            // some formula has another value

	rowsEnded bool
	at        Cell
	hidden    bool // the current row is
	width     int  // of the current row
	current   stored
}

// stored is a cell as the file has it.
type stored struct {
	kind                     string // its attribute t
	value                    []byte
	runs, style              int
	inValue, formula, inline bool
}

// merge is a range of cells that shows the text of its first one.
type merge struct{ first, last Cell }

// maxUncomputed is the number of formulas without a value that are listed, which is more than titles have.
const maxUncomputed = 1 << 12

// These are depths in a worksheet's XML.
const rowDepth, cellDepth, valueDepth = 3, 4, 5

func (o *outline) visit(token xml.Token, depth int, _ int64) error {
	switch e := token.(type) {
	case xml.StartElement:
		return o.start(e, depth)
	case xml.CharData:
		if o.current.inValue {
			o.current.value = append(o.current.value, e...)
		}
	case xml.EndElement:
		o.current.inValue = false
		if e.Name.Local == "c" && !o.rowsEnded {
			return o.endCell()
		} else if e.Name.Local == "sheetData" {
			o.rowsEnded = true
		}
	}
	return nil
}

func (o *outline) start(e xml.StartElement, depth int) error {
	switch name := e.Name.Local; {
	case name == "mergeCell":
		return o.addMerge(attribute(e, "ref"))
	case o.rowsEnded:
	case name == "row" && depth == rowDepth:
		return o.startRow(e)
	case name == "c" && depth == cellDepth:
		return o.startCell(e)
	case name == "row" || name == "c": // excelize would take it at any depth
		return fmt.Errorf("a row or cell after row %d is out of place", o.at.Row)
	case depth > valueDepth:
		const maxRuns = 1 << 18 // elements of a cell's rich text, which excelize holds at once
		if o.current.runs++; o.current.runs > maxRuns {
			return fmt.Errorf("the cell %s is too large", o.at)
		}
	case depth == valueDepth:
		c := &o.current
		c.inValue, c.formula, c.inline = name == "v", c.formula || name == "f", c.inline || name == "is"
	}
	return nil
}

func (o *outline) startRow(e xml.StartElement) error {
	row, err := strconv.Atoi(cmp.Or(attribute(e, "r"), strconv.Itoa(o.at.Row+1)))
	if err != nil || row <= o.at.Row || row > excelize.TotalRows {
		return fmt.Errorf("the row after %d has a wrong number", o.at.Row)
	}
	o.at, o.width, o.hidden = Cell{Row: row}, 0, isSet(e, "hidden")
	return nil
}

func (o *outline) startCell(e xml.StartElement) (err error) {
	column := o.at.Column + 1
	if name := attribute(e, "r"); name != "" {
		column, _, err = excelize.CellNameToCoordinates(name)
	}
	style := 0
	if err == nil {
		style, err = strconv.Atoi(cmp.Or(attribute(e, "s"), "0"))
	}
	if err != nil || o.at.Row == 0 || column <= o.at.Column || column > excelize.MaxColumns {
		return fmt.Errorf("a cell of row %d has a wrong place or style", o.at.Row)
	}
	o.at.Column, o.current = column, stored{kind: attribute(e, "t"), style: style, value: o.current.value[:0]}
	return nil
}

func (o *outline) endCell() error {
	c, value := o.current, strings.TrimSpace(string(o.current.value))
	if value == "" && !c.formula && !c.inline {
		return nil
	}
	if o.lastRow < o.at.Row {
		o.rows, o.lastRow = o.rows+1, o.at.Row
		if o.hidden {
			o.hiddenRows++
		}
	}
	o.cells, o.width = o.cells+o.at.Column-o.width, o.at.Column
	if o.cells > maxCells {
		return errCells
	}
	isNumber := c.kind == "" || c.kind == "n"
	switch {
	case !c.formula:
	case value == "" && c.kind != "str" && !c.inline: // a text may be empty
		o.blank = append(o.blank[:min(len(o.blank), maxUncomputed)], o.at)
	case value == "0" && isNumber:
		o.zero = append(o.zero[:min(len(o.zero), maxUncomputed)], o.at)
	default:
		o.computed = true
	}
	if isNumber {
		o.keepNumber(value)
	} else if c.kind == "s" && value != "" {
		return o.countString(value)
	}
	return nil
}

func (o *outline) countString(index string) error {
	i, err := strconv.Atoi(index)
	if err != nil || i < 0 || i >= len(o.strings) {
		return fmt.Errorf("the text of the cell %s is missing", o.at)
	}
	if o.textBytes += int64(o.strings[i]); o.textBytes > maxUnpackedBytes {
		return errUnpacked
	}
	return nil
}

func (o *outline) keepNumber(value string) {
	const least, most = 1e11, 1e21 // the format General shows 11 digits
	n, err := strconv.ParseFloat(value, 64)
	if err == nil {
		o.numbers = append(o.numbers, number{at: o.at, value: n, style: o.current.style})
	}
	if size := math.Abs(n); size < least || size >= most || n != math.Trunc(n) {
		return
	} else if strings.ContainsAny(value, ".eE") { // else it has all digits, even those that a float64 loses
		value = strconv.FormatFloat(n, 'f', -1, 64)
	}
	o.integers[o.at] = value
}

// withoutExponent gives a long integer its digits back, because these may name a file.
func (o *outline) withoutExponent(at Cell, shown string) string {
	if !strings.Contains(shown, "E+") {
		return shown
	}
	return cmp.Or(o.integers[at], shown)
}

func (o *outline) addMerge(ref string) error {
	if len(o.merges) == excelize.TotalRows {
		return excess("too many merged cells")
	}
	from, to, _ := strings.Cut(ref, ":")
	left, top, errFrom := excelize.CellNameToCoordinates(from)
	right, bottom, errTo := excelize.CellNameToCoordinates(cmp.Or(to, from))
	if errFrom != nil || errTo != nil {
		return fmt.Errorf("%.40q is not a range of cells", ref)
	}
	o.merges = append(o.merges, merge{Cell{min(top, bottom), min(left, right)}, Cell{max(top, bottom), max(left, right)}})
	return nil
}

// uncomputed returns the formulas without a value. XlsxWriter stores 0 for each, and asks that they are
// computed.
func (o *outline) uncomputed(recalculates bool) []Cell {
	if len(o.blank) == 0 && recalculates && !o.computed {
		return o.zero
	}
	return o.blank
}
