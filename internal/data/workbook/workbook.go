// Package workbook reads the sheets of .xlsx and .xlsm files (ECMA-376) as the text that their cells
// show. It writes no file.
//
// Excelize gives each cell its text. But it ignores damage, and trusts the sizes in a file. So this
// package unpacks only the parts that it needs, and checks each before excelize sees it.
package workbook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/xuri/excelize/v2"

	"convoy/internal/data/sheet"
	"convoy/internal/system/host"
)

// These are the limits of a workbook, which docs/reference/data-formats.md states.
const (
	maxFileBytes     = 256 << 20
	maxUnpackedBytes = 256 << 20 // without pictures
	maxCells         = 10_000_000
	maxSheets        = 1024
)

// Sheet is a worksheet.
type Sheet struct {
	Name   string
	Hidden bool
	Err    error // why it cannot be read
	Rows   []sheet.Row
	// HiddenRows counts the Rows that a filter or the user has hidden.
	HiddenRows int
	// Uncomputed lists the formulas whose values the file lacks.
	Uncomputed []Cell

	columns []int    // the numbers of those that the Rows have
	numbers []number // in the order of their cells
	merges  []merge
}

// Cell is a place in a sheet. Rows and columns count from 1.
type Cell struct{ Row, Column int }

// String returns a name such as B7.
func (c Cell) String() string {
	name, _ := excelize.CoordinatesToCellName(c.Column, c.Row) // it comes from a checked sheet
	return name
}

const zipMagic, oleMagic = "PK\x03\x04", "\xd0\xcf\x11\xe0"

// Sniffed is the number of bytes that Is needs.
const Sniffed = len(zipMagic)

// Is reports whether a file begins like a spreadsheet program's own format, even one that Read refuses.
func Is(start []byte) bool {
	return bytes.HasPrefix(start, []byte(zipMagic)) || bytes.HasPrefix(start, []byte(oleMagic))
}

// Read returns the worksheets in the order of their tabs. Its errors continue the file's name.
func Read(ctx context.Context, r io.Reader) ([]Sheet, error) {
	p, err := unpack(ctx, r)
	if err != nil {
		return nil, err
	}
	c, err := p.contents(ctx)
	if err != nil {
		return nil, err
	}
	b := &book{parts: p, contents: c, meanings: map[int]meaning{}}
	if err := guarded(func() error { return b.open(ctx) }); err != nil {
		return nil, err
	}
	sheets := make([]Sheet, len(c.tabs))
	for i, tab := range c.tabs {
		s := &sheets[i]
		s.Name, s.Hidden = tab.name, tab.hidden
		s.Err = guarded(func() error { return b.read(ctx, tab.part, s) })
	}
	return sheets, ctx.Err()
}

// guarded turns a panic of excelize into an error.
func guarded(use func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = damaged(fmt.Errorf("%v", cause))
		}
	}()
	return use()
}

func damaged(cause error) error {
	return fmt.Errorf("is a damaged workbook (%.200s): copy it again, or open it and save it as .xlsx", cause.Error())
}

// excess is the error for a workbook that is past a limit.
type excess string

func (e excess) Error() string { return "has " + string(e) + ": " + smaller }

const smaller = "copy the columns of files and labels into a new workbook, or save them as CSV"

var (
	errCells    = excess(fmt.Sprintf("more than %d million cells, with the empty ones between them", maxCells/1_000_000))
	errUnpacked = excess("more than " + host.Bytes(maxUnpackedBytes) + " when it is unpacked")
)

// explained returns the error of a part as the user needs it.
func explained(ctx context.Context, part string, err error) error {
	if err == nil || ctx.Err() != nil || errors.As(err, new(excess)) || errors.As(err, new(host.Shortage)) {
		return err
	}
	return damaged(fmt.Errorf("%s: %w", part, err))
}

// book shows the parts of a workbook to excelize, as those of a new file with one sheet.
type book struct {
	*parts
	contents
	file     *excelize.File
	strings  []int32         // the size of each shared string, in bytes of XML
	cells    int             // of the sheets that have been read
	meanings map[int]meaning // by style
}

// These are names in a new file of excelize.
const (
	ownSheet       = "Sheet1"
	ownSheetPart   = "xl/worksheets/sheet1.xml"
	ownStylesPart  = "xl/styles.xml"
	ownStringsPart = "xl/sharedStrings.xml"
)

// open loads what all sheets share.
func (b *book) open(ctx context.Context) error {
	// The usual format of dates depends on the reader's country, and a digest must not.
	b.file = excelize.NewFile(excelize.Options{ShortDatePattern: "yyyy-mm-dd", CultureInfo: excelize.CultureNameEnUS})
	b.file.Sheet.Delete(ownSheetPart)
	if b.stringsPart != "" {
		content, err := b.load(ctx, b.stringsPart, b.measureStrings())
		if err != nil {
			return err
		}
		b.file.Pkg.Store(ownStringsPart, content)
	}
	if b.stylesPart != "" {
		content, err := b.load(ctx, b.stylesPart, checkFormats())
		if err != nil {
			return err
		}
		b.file.Pkg.Store(ownStylesPart, content)
		b.file.Styles = nil
		if _, err := b.file.NewConditionalStyle(&excelize.Style{}); err != nil { // unlike reading a cell, it reports faulty styles
			return damaged(err)
		}
	}
	return b.file.SetWorkbookProps(&excelize.WorkbookPropsOptions{Date1904: &b.date1904})
}

// read fills s from its part.
func (b *book) read(ctx context.Context, part string, s *Sheet) error {
	o := &outline{strings: b.strings, integers: map[Cell]string{}}
	content, err := b.stream(ctx, part, o.visit)
	if err != nil {
		return err
	}
	if b.cells+o.lastRow+o.cells > maxCells {
		return errCells
	}
	b.cells += o.lastRow + o.cells
	const cellBytes, rowBytes, numberBytes = 48, 128, 40
	if err := b.afford(o.textBytes + cellBytes*int64(o.cells) + rowBytes*int64(o.rows) + numberBytes*int64(len(o.numbers))); err != nil {
		return err
	}
	b.file.Pkg.Store(ownSheetPart, content)
	if err := explained(ctx, part, b.readRows(ctx, o, s)); err != nil {
		return err
	}
	s.HiddenRows, s.Uncomputed = o.hiddenRows, o.uncomputed(b.recalculates)
	s.numbers, s.merges = o.numbers, o.merges
	for i, n := range s.numbers {
		s.numbers[i].meaning = b.meaningOf(n.style)
	}
	return b.arrange(s, o.merges)
}

// readRows reads the rows that are not blank.
func (b *book) readRows(ctx context.Context, o *outline, s *Sheet) error {
	rows, err := b.file.Rows(ownSheet) // it has no file to close
	if err != nil {
		return err
	}
	for line := 1; line <= o.lastRow && rows.Next(); line++ {
		cells, err := rows.Columns()
		if err != nil {
			return err
		}
		bytes := 0
		for i, cell := range cells {
			if cell != "" {
				cells[i] = sheet.Clean(o.withoutExponent(Cell{line, i + 1}, cell))
				bytes += len(cells[i])
			}
		}
		if bytes == 0 {
			continue
		}
		if err := errors.Join(ctx.Err(), b.afford(int64(bytes))); err != nil { // a format can lengthen a number
			return err
		}
		s.Rows = append(s.Rows, sheet.Row{Line: line, Cells: cells})
	}
	return rows.Error()
}
