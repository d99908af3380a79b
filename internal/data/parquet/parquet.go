// Package parquet reads Parquet files as Hugging Face stores image sets: the small columns as a table
// of text, and the images one after the other. It holds one page of images at a time.
//
// The library trusts the sizes in a file, so this package checks them first (check.go). A damaged
// file gives an error.
package parquet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"

	"convoy/internal/data/sheet"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/text/charset"
)

// file is an open Parquet file.
type file struct {
	*parquet.File
	ctx context.Context
}

// damaged is an error that the file's content has caused.
type damaged struct{ why error }

func (d damaged) Error() string {
	return fmt.Sprintf("is damaged or uses a rare feature (%.200v): download it again, or if other programs read it, %s", d.why, saveAgain)
}

// unsupported is an error for a valid file.
type unsupported struct{ what string }

func (u unsupported) Error() string { return "has " + u.what + ", which is not read: " + saveAgain }

const saveAgain = "save it again, with read_table and write_table of pyarrow.parquet"

// blame returns the library's error as the file's.
func blame(err error) error {
	if err == nil || errors.As(err, &host.Shortage{}) || errors.As(err, &unsupported{}) {
		return err
	}
	return damaged{err}
}

// with opens a file for use. The library panics at some damage.
func with(ctx context.Context, content *io.SectionReader, use func(file) error) (err error) {
	caught := failure.CatchPanic(func() {
		if err = checkFooter(content); err != nil {
			return
		}
		f, failed := parquet.OpenFile(content, content.Size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
		if err = blame(failed); err == nil {
			err = use(file{f, ctx})
		}
	})
	if caught != nil {
		return damaged{fmt.Errorf("%v", caught.Value)}
	}
	return err
}

// These are values of sheet.Column.Holds.
const (
	OneImage   = "images"
	ImageLists = "lists of images"
	nested     = "nested or long values"
)

// addKey appends the key's column, unless the file has it. names are those of its classes, if any.
func addKey(t *sheet.Table, k sheet.PartitionKey, names []string) error {
	if slices.ContainsFunc(t.Columns, func(c *sheet.Column) bool { return c.Heading == sheet.Clean(k.Heading) }) {
		return nil
	}
	c, err := t.AddColumn(sheet.Clean(k.Heading))
	if err != nil {
		return err
	}
	if class, err := strconv.Atoi(k.Cell); err == nil && names != nil && class < len(names) {
		c.Named, c.Lists, k.Cell = true, true, sheet.Null
		if class >= 0 {
			k.Cell = sheet.List(names[class : class+1])
		}
	}
	for row := 0; row < len(t.Lines) && err == nil; row++ {
		err = c.Set(row, k.Cell)
	}
	return err
}

// Read returns a file's table, and those of its columns that hold images. The cells of these have the
// images' names, if any. Columns of other types than numbers, text and lists of them stay empty.
// Its errors continue the file's name.
func Read(ctx context.Context, content *io.SectionReader, keys ...sheet.PartitionKey) (t *sheet.Table, images []*sheet.Column, err error) {
	t = &sheet.Table{}
	err = with(ctx, content, func(f file) error {
		rows, err := f.rows()
		if err != nil {
			return err
		}
		names, err := f.classNames()
		for i := 0; i < rows && err == nil; i++ {
			_, err = t.AddRow(i + 1)
		}
		if err != nil {
			return err
		}
		for _, field := range f.Root().Columns() {
			c, err := t.AddColumn(sheet.Clean(field.Name()))
			if err != nil {
				return err
			}
			isImage, err := f.readField(field, c, names[field.Name()])
			if err != nil {
				return err
			} else if isImage {
				c.Holds, images = OneImage, append(images, c)
			}
		}
		for _, k := range keys {
			if err := addKey(t, k, names[k.Heading]); err != nil {
				return err
			}
		}
		return nil
	})
	return t, images, err
}

// Images calls keep with the content of each row's image in the column with this number, which Read has returned.
// The content is valid during the call, and empty if the row has none.
func Images(ctx context.Context, content *io.SectionReader, column int, keep func(row int, image []byte) error) error {
	return with(ctx, content, func(f file) error {
		return f.values(f.bytesOf(f.Root().Columns()[column-1]), func(row int, v parquet.Value) error {
			if v.IsNull() {
				return keep(row, nil)
			}
			return keep(row, v.ByteArray())
		})
	})
}

// bytesOf returns the part of a field that may hold an image, or nil.
func (f file) bytesOf(field *parquet.Column) *parquet.Column {
	if !field.Leaf() {
		field = field.Column("bytes")
	}
	if field == nil || !field.Leaf() || field.MaxRepetitionLevel() > 0 || !f.isBinary(field) {
		return nil
	}
	return field
}

func (f file) isBinary(leaf *parquet.Column) bool {
	return leaf.Type().Kind() == parquet.ByteArray || leaf.Type().Kind() == parquet.FixedLenByteArray && f.numberReader(leaf) == nil
}

// readField fills the column of a field, and reports whether the field holds images.
func (f file) readField(field *parquet.Column, c *sheet.Column, names []string) (isImage bool, err error) {
	leaf := field
	for len(leaf.Columns()) == 1 { // a list has two groups around its items
		leaf = leaf.Columns()[0]
	}
	if content := f.bytesOf(field); content != nil {
		first, err := f.first(content)
		if err != nil {
			return false, err
		}
		isImage = len(first) > 0 && (content != field || !utf8.Valid(first))
	}
	if content := cmp.Or(leaf.Column("bytes"), leaf); content.Leaf() && content.MaxRepetitionLevel() > 0 && f.isBinary(content) {
		if first, err := f.first(content); err != nil || content != leaf || !utf8.Valid(first) {
			c.Holds = ImageLists
			return false, err
		}
	}
	if isImage || field.Column("bytes") != nil {
		leaf = field.Column("path")
	}
	if leaf == nil || !leaf.Leaf() || leaf.MaxRepetitionLevel() > 1 || !f.isShort(leaf) {
		if field.Column("bytes") == nil {
			c.Holds = nested
		}
		return isImage, nil
	}
	c.Named, c.Lists = names != nil, names != nil || leaf.MaxRepetitionLevel() > 0
	c.Exact = exactOf(leaf)
	return isImage, f.readCells(field, leaf, c, names)
}

// errFound ends a search.
var errFound = errors.New("found")

// first returns the first value of a column of bytes that is not empty.
func (f file) first(leaf *parquet.Column) (value []byte, err error) {
	err = f.values(leaf, func(_ int, v parquet.Value) error {
		if v.IsNull() || len(v.ByteArray()) == 0 {
			return nil
		}
		value = append(value, v.ByteArray()...)
		return errFound
	})
	if err == errFound {
		err = nil
	}
	return value, err
}

// isShort reports whether a column's lists may be labels. Long ones are embeddings or pixels.
func (f file) isShort(leaf *parquet.Column) bool {
	const most = 256 // items of a row, on average
	var items int64
	for _, group := range f.RowGroups() {
		items += group.ColumnChunks()[leaf.Index()].NumValues()
	}
	return leaf.MaxRepetitionLevel() == 0 || items <= most*f.NumRows()
}

// readCells reads values or lists of them. If the values are the numbers of classes, names has
// their names.
func (f file) readCells(field, leaf *parquet.Column, c *sheet.Column, names []string) error {
	isList, readNumber := leaf.MaxRepetitionLevel() > 0, f.numberReader(leaf)
	var items []string
	at, null := -1, false
	finish := func() error {
		switch {
		case at < 0:
			return nil
		case null:
			return c.Set(at, sheet.Null)
		case isList || c.Named:
			return c.Set(at, sheet.List(items))
		}
		return c.Set(at, items[0])
	}
	err := f.values(leaf, func(row int, v parquet.Value) error {
		if row != at {
			if err := finish(); err != nil {
				return err
			}
			at, items, null = row, items[:0], v.IsNull() && (!isList || field.Optional() && v.DefinitionLevel() == 0)
		}
		if v.IsNull() {
			return nil
		}
		item := textOf(v)
		if readNumber != nil {
			item = readNumber(v.ByteArray())
		}
		if class, err := strconv.Atoi(item); c.Named && err == nil {
			if class >= len(names) {
				return fmt.Errorf("row %d has the label %d in the column %s, and the file names only %d classes: it is damaged, download it again", row+1, class, c, len(names))
			} else if null = null || class < 0; !null {
				item = names[class]
			}
		}
		items = append(items, item)
		return nil
	})
	if err != nil {
		return err
	}
	return finish()
}

// textOf returns a value as a table of text would have it. Long texts are cut, since they are neither
// names nor labels.
func textOf(v parquet.Value) string {
	const most = 4096
	switch v.Kind() {
	case parquet.ByteArray, parquet.FixedLenByteArray:
		return charset.UTF8(v.ByteArray()[:min(most, len(v.ByteArray()))])
	case parquet.Double: // the library rounds it to 32 bits
		return strconv.FormatFloat(v.Double(), 'f', -1, 64)
	}
	return v.String()
}
