package arrays

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/reader"
	"convoy/internal/data/tree"
)

// A table has an image in each row, a pixel in each column and a column of
// labels, as in Kaggle's digit-recognizer and many copies of MNIST.

// minColumns is the minimum width of a table of images when a whole folder is
// searched. Narrower tables hold measurements.
const minColumns = 25

func IsTable(name string) bool {
	name = strings.TrimSuffix(strings.ToLower(name), ".gz")
	return slices.Contains([]string{".csv", ".tsv", ".txt"}, filepath.Ext(name))
}

// CSV is the format of tables with an image in each row.
const CSV = "csv"

// CSVFormat reads them.
var CSVFormat = reader.Format{
	Name: CSV, Files: "a table with a row of pixels for each image", Labels: "the column beside the pixels", Detect: isCSV, Read: readCSV, Loose: true,
	Container: reader.Container{HasContent: isTableOfPixels, Walk: walkTable},
}

// isCSV reports whether the folder holds a table of images.
func isCSV(at tree.Location) bool { return len(imageTables(at)) > 0 }

// imageTables returns the tables whose first row is long enough for an image.
// It accepts a table that the user named: reading it reports what is wrong.
func imageTables(at tree.Location) []string {
	names := slices.DeleteFunc(slices.Clone(at.Files), func(name string) bool { return !IsTable(name) })
	if len(names) > tree.MaxTables {
		return nil
	}
	return slices.DeleteFunc(names, func(name string) bool {
		if at.Named != "" && !tree.BesideAnyImages(at) { // it may be a pipe, which can be read only once
			return false
		}
		square, numbers := holdsImages(at, name)
		return !square || !numbers && (tree.BesideImages(at) || tree.HasPassed(at, imagefile.Further, 2*tree.MaxWrappers)) // then it has their labels
	})
}

// holdsImages reports whether the columns of a table can hold a square image,
// with or without a label and a row number, and whether its first row has only numbers.
func holdsImages(at tree.Location, name string) (square, numbers bool) {
	err := tree.WithFile(at, name, func(file *io.SectionReader) error {
		t, err := openTable(file)
		for more := 0; err == nil && t.width >= minColumns && more < 3 && !square; more++ {
			_, square = squareOf(t.width - more)
			numbers = !slices.ContainsFunc(t.first, func(cell string) bool { _, whole := number(cell, t.rows.Comma); return !whole })
		}
		return err
	})
	return err == nil && square, numbers
}

// HoldsPixels reports whether the first row of a table is a square image, and not a row of labels.
func HoldsPixels(at tree.Location, name string) bool {
	square, numbers := holdsImages(at, name)
	return square && numbers
}

func isTableOfPixels(files *tree.Tree, path string) bool {
	return IsTable(path) && HoldsPixels(tree.Location{Tree: files}, path)
}

// readCSV reads the tables of a set. Their names say which is for training,
// validation and tests.
func readCSV(ctx context.Context, at tree.Location, o tree.Request) (dataset.Set, error) {
	var t tables
	from := map[string]string{}
	names := imageTables(at)
	if len(names) == 0 {
		return dataset.Set{}, fmt.Errorf("%s holds no table with a row for each image: want label,pixel0,pixel1 and so on", at.Path)
	}
	for _, name := range names {
		split, _ := dataset.SplitOf(strings.TrimSuffix(name, filepath.Ext(name)))
		split = cmp.Or(split, dataset.Train)
		if other := from[split]; other != "" {
			return dataset.Set{}, at.Tree.Excluded.OneOf(fmt.Sprintf("%s and %s in %s may both be meant", other, name, at.Path), []string{at.Join(other), at.Join(name)})
		}
		from[split] = name
	}
	if from[dataset.Train] == "" && len(from) == 1 { // named by the user
		from = map[string]string{dataset.Train: names[0]}
	}
	for _, split := range []string{dataset.Train, dataset.Test, dataset.Val} {
		name := from[split]
		if name == "" {
			continue
		}
		read, err := readTable(ctx, at, name, o.Spool)
		switch {
		case err != nil:
			return dataset.Set{}, fmt.Errorf("%s: %w", at.Join(name), err)
		case len(read.numbers) == 0 && split == dataset.Train:
			return dataset.Set{}, fmt.Errorf("%s has no column of labels: name the table that has one", at.Join(name))
		case len(read.numbers) == 0:
			t.leaveOut(name, read.count, dataset.Withheld, "it has no labels")
		case split == dataset.Train:
			t.train = read
		case len(t.test.numbers) == 0:
			t.test = read
		case o.NoVal:
			t.leaveOut(name, read.count, dataset.UnusedSplit, dataset.WithoutVal)
		default:
			t.val = read
		}
	}
	s, err := t.set()
	if err != nil {
		return dataset.Set{}, fmt.Errorf("%s: %w", filepath.Join(at.Path, from[dataset.Train]), err)
	}
	return s, nil
}

// readTable reads a table, whose cells go to b.
func readTable(ctx context.Context, files fs.FS, name string, b *tree.Spool) (tabled, error) {
	f, err := files.Open(name) // it may be a pipe
	if err != nil {
		return tabled{}, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	start := b.Size()
	t, err := openTable(f)
	for err == nil {
		if err = ctx.Err(); err == nil {
			err = t.row(b)
		}
	}
	if err != io.EOF || t == nil {
		return tabled{}, err
	}
	return t.finish(b.Since(start))
}

func walkTable(ctx context.Context, path string, v reader.Visit) error {
	t, err := readTable(ctx, v.Files, path, v.Spool)
	if err != nil {
		return err
	}
	return t.walk(path, v)
}
