package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A table has a picture in each row, a pixel in each column and a column of
// labels, as in Kaggle's digit-recognizer and many copies of MNIST.

// minColumns is the minimum width of a table of pictures when a whole folder is
// searched. Narrower tables hold measurements.
const minColumns = 25

// sniffed is the number of bytes that are read to recognise a file: more than
// one row.
const sniffed = 1 << 16

func isTable(name string) bool {
	name = strings.TrimSuffix(strings.ToLower(name), ".gz")
	return slices.Contains([]string{".csv", ".tsv", ".txt"}, filepath.Ext(name))
}

// FormatCSV is the format of tables with a picture in each row.
const FormatCSV = "csv"

var csvFormat = format{name: FormatCSV, files: "a table with a row of pixels for each picture", detect: isCSV, read: readCSV, loose: true}

// isCSV reports whether the folder holds a table of pictures.
func isCSV(at place) bool { return len(pictureTables(at)) > 0 }

// pictureTables returns the tables whose first row is long enough for a
// picture.
func pictureTables(at place) (names []string) {
	const most = 32 // a folder with more has one table for each picture
	if n := len(slices.DeleteFunc(slices.Clone(at.files), func(name string) bool { return !isTable(name) })); n > most {
		return nil
	}
	for _, name := range at.files {
		if !isTable(name) || at.named != "" { // accept a table that the user named: reading it reports what is wrong
			if isTable(name) {
				names = append(names, name)
			}
			continue
		}
		f, err := os.Open(at.join(name))
		if err != nil {
			continue
		}
		t, err := openTable(f)
		if err == nil {
			err = t.begin()
		}
		if errors.Join(err, f.Close()) == nil && t.width >= minColumns && t.plausible() {
			names = append(names, name)
		}
	}
	return names
}

// readCSV reads the tables of a set. Their names say which is for training and
// which for tests.
func readCSV(ctx context.Context, _ string, at place, o Options) (source, error) {
	var t tables
	from := map[string]string{}
	names := pictureTables(at)
	if len(names) == 0 {
		return source{}, fmt.Errorf("%s holds no table with a row for each picture: want label,pixel0,pixel1 and so on", at.path)
	}
	for _, name := range names {
		split, _ := splitOf(strings.TrimSuffix(name, filepath.Ext(name)))
		if split == "" {
			split = Train
		}
		if other := from[split]; other != "" {
			return source{}, fmt.Errorf("%s and %s in %s may both be meant: name the one, or move the other away", other, name, at.path)
		}
		from[split] = name
	}
	if from[Train] == "" && len(from) == 1 { // named by the user
		from = map[string]string{Train: names[0]}
	}
	order := []string{Train, Test, Val}
	if o.TestSplit == Val {
		order = []string{Train, Val, Test}
	}
	used := ""
	for _, split := range order {
		name := from[split]
		if name == "" {
			continue
		}
		read, err := readTable(ctx, at.join(name), o.bulk)
		switch {
		case err != nil:
			return source{}, fmt.Errorf("%s: %w", at.join(name), err)
		case len(read.numbers) == 0 && split == Train:
			return source{}, fmt.Errorf("%s has no column of labels: name the table that has one", at.join(name))
		case len(read.numbers) == 0:
			t.leftOut(name, "it has no labels")
		case split == Train:
			t.train = read
		case used != "":
			t.leftOut(name, used+" has the test examples")
		default:
			t.test, used = read, name
		}
	}
	s, err := t.set()
	if err != nil {
		return source{}, fmt.Errorf("%s: %w", filepath.Join(at.path, from[Train]), err)
	}
	return s, nil
}

// readTable reads a table, whose cells go to b.
func readTable(ctx context.Context, path string, b *bulk) (tabled, error) {
	f, err := os.Open(path)
	if err != nil {
		return tabled{}, err
	}
	start := b.size()
	t, err := openTable(f)
	if err == nil {
		err = t.begin()
	}
	for err == nil {
		if err = ctx.Err(); err == nil {
			err = t.row(b)
		}
	}
	if err == io.EOF {
		err = nil
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return tabled{}, err
	}
	return t.finish(b.since(start))
}
