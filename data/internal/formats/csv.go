package formats

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// A table has an image in each row, a pixel in each column and a column of
// labels, as in Kaggle's digit-recognizer and many copies of MNIST.

// minColumns is the minimum width of a table of images when a whole folder is
// searched. Narrower tables hold measurements.
const minColumns = 25

func isTable(name string) bool {
	name = strings.TrimSuffix(strings.ToLower(name), ".gz")
	return slices.Contains([]string{".csv", ".tsv", ".txt"}, filepath.Ext(name))
}

// CSV is the format of tables with an image in each row.
const CSV = "csv"

var csvFormat = format{name: CSV, files: "a table with a row of pixels for each image", labels: "the column beside the pixels", detect: isCSV, read: readCSV, loose: true}

// isCSV reports whether the folder holds a table of images.
func isCSV(at place) bool { return len(imageTables(at)) > 0 }

// imageTables returns the tables whose first row is long enough for an image.
// It accepts a table that the user named: reading it reports what is wrong.
func imageTables(at place) []string {
	names := slices.DeleteFunc(slices.Clone(at.files), func(name string) bool { return !isTable(name) })
	if len(names) > maxTables {
		return nil
	}
	return slices.DeleteFunc(names, func(name string) bool {
		if at.named != "" && !besideImages(at) { // it may be a pipe, which can be read only once
			return false
		}
		square, numbers := holdsImages(at, name)
		return !square || !numbers && besideImages(at) // then it has their labels
	})
}

// maxTables is the number of tables in a folder. A folder with more has one for each image.
const maxTables = 32

// holdsImages reports whether the columns of a table can hold a square image,
// with or without a label and a row number, and whether its first row has only numbers.
func holdsImages(at place, name string) (square, numbers bool) {
	err := withFile(at, name, func(file *io.SectionReader) error {
		t, err := openTable(file)
		for more := 0; err == nil && t.width >= minColumns && more < 3 && !square; more++ {
			_, square = squareOf(t.width - more)
			numbers = !slices.ContainsFunc(t.first, func(cell string) bool { _, whole := number(cell, t.rows.Comma); return !whole })
		}
		return err
	})
	return err == nil && square, numbers
}

// readCSV reads the tables of a set. Their names say which is for training,
// validation and tests.
func readCSV(ctx context.Context, at place, o request) (Set, error) {
	var t tables
	from := map[string]string{}
	names := imageTables(at)
	if len(names) == 0 {
		return Set{}, fmt.Errorf("%s holds no table with a row for each image: want label,pixel0,pixel1 and so on", at.path)
	}
	for _, name := range names {
		split, _ := splitOf(strings.TrimSuffix(name, filepath.Ext(name)))
		split = cmp.Or(split, Train)
		if other := from[split]; other != "" {
			return Set{}, at.tree.excluded.oneOf(fmt.Sprintf("%s and %s in %s may both be meant", other, name, at.path), []string{at.join(other), at.join(name)})
		}
		from[split] = name
	}
	if from[Train] == "" && len(from) == 1 { // named by the user
		from = map[string]string{Train: names[0]}
	}
	for _, split := range []string{Train, Test, Val} {
		name := from[split]
		if name == "" {
			continue
		}
		read, err := readTable(ctx, at, name, o.bulk)
		switch {
		case err != nil:
			return Set{}, fmt.Errorf("%s: %w", at.join(name), err)
		case len(read.numbers) == 0 && split == Train:
			return Set{}, fmt.Errorf("%s has no column of labels: name the table that has one", at.join(name))
		case len(read.numbers) == 0:
			t.leftOut(name, "it has no labels")
		case split == Train:
			t.train = read
		case len(t.test.numbers) == 0:
			t.test = read
		case o.NoVal:
			t.leftOut(name, withoutVal)
		default:
			t.val = read
		}
	}
	s, err := t.set()
	if err != nil {
		return Set{}, fmt.Errorf("%s: %w", filepath.Join(at.path, from[Train]), err)
	}
	return s, nil
}

// readTable reads a table, whose cells go to b.
func readTable(ctx context.Context, files fs.FS, name string, b *bulk) (tabled, error) {
	f, err := files.Open(name) // it may be a pipe
	if err != nil {
		return tabled{}, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	start := b.size()
	t, err := openTable(f)
	for err == nil {
		if err = ctx.Err(); err == nil {
			err = t.row(b)
		}
	}
	if err != io.EOF || t == nil {
		return tabled{}, err
	}
	return t.finish(b.since(start))
}
