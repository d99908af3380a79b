package parquet

import (
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"

	"convoy/internal/system/host"
)

// maxRows is the largest number of rows in a file.
const maxRows = 1 << 28

// rows returns the number of rows, which the file states in several places.
func (f file) rows() (int, error) {
	const rowBytes = 64
	var sum int64
	for _, group := range f.RowGroups() {
		if sum += group.NumRows(); group.NumRows() < 0 || sum < 0 {
			break
		}
	}
	switch {
	case sum != f.NumRows() || sum < 0:
		return 0, damaged{fmt.Errorf("it states %d rows, and its groups have %d", f.NumRows(), sum)}
	case sum > maxRows:
		return 0, fmt.Errorf("has %d rows: at most %d are read", sum, maxRows)
	}
	return int(sum), host.Afford(fmt.Sprintf("a table of %d rows", sum), sum*rowBytes, "import the set on another machine with `coordinator data import`")
}

// values calls use with each value of a column, in order. It returns use's error as it is.
func (f file) values(leaf *parquet.Column, use func(row int, v parquet.Value) error) error {
	row, end := -1, 0
	for i, group := range f.RowGroups() {
		end += int(group.NumRows())
		err := f.chunkValues(leaf, i, func(v parquet.Value) error {
			if v.RepetitionLevel() == 0 {
				row++
			}
			if row < 0 || row >= end {
				return damaged{fmt.Errorf("the column %s has too many rows", leaf.Name())}
			}
			return use(row, v)
		})
		if err != nil {
			return err
		}
		if row != end-1 {
			return damaged{fmt.Errorf("the column %s has too few rows", leaf.Name())}
		}
	}
	return nil
}

// chunkValues is values for one group of rows.
func (f file) chunkValues(leaf *parquet.Column, group int, use func(parquet.Value) error) (err error) {
	check, err := f.checker(leaf, group)
	if err != nil {
		return blame(err)
	}
	pages := f.RowGroups()[group].ColumnChunks()[leaf.Index()].Pages()
	defer func() { _ = pages.Close() }() // it only returns buffers
	values := make([]parquet.Value, 256)
	for check.values > 0 {
		if err := f.ctx.Err(); err != nil {
			return err
		}
		if err := check.nextData(); err != nil {
			return blame(err)
		}
		page, err := pages.ReadPage()
		switch {
		case err == nil:
			err = eachValue(page.Values(), values, use)
			parquet.Release(page)
		case !check.empty:
			err = blame(err)
		case check.nulls > 0 && leaf.MaxRepetitionLevel() > 0:
			err = unsupported{"a page of empty lists without compressed bytes"}
		default: // the library cannot decompress 0 bytes
			for err = nil; check.nulls > 0 && err == nil; check.nulls-- {
				err = use(parquet.NullValue())
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func eachValue(r parquet.ValueReader, buffer []parquet.Value, use func(parquet.Value) error) error {
	for {
		n, err := r.ReadValues(buffer)
		for _, v := range buffer[:n] {
			if err := use(v); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return blame(err)
		case n == 0:
			return blame(io.ErrNoProgress)
		}
	}
}
