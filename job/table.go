package job

import (
	"fmt"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// Table says how to read labels from a table or from Parquet files. Empty fields are inferred from
// the files.
type Table struct {
	// Path is the table's file, in the data set's folder or elsewhere. TableNone reads the folders
	// of classes instead of any table.
	Path string
	// Sheet names a workbook's sheet by its name, or by its number from 1.
	Sheet string
	// These name columns by their heading, or by their number from 1. With commas between them, FileColumn
	// may list several columns of files, and LabelColumn a column for each class.
	FileColumn, LabelColumn, SplitColumn string
	// TargetColumn replaces LabelColumn for regression. It lists the columns whose numbers the network learns.
	TargetColumn string
	// Separator divides a multi-label cell into its labels. It may also be SeparatorSpace or
	// SeparatorNone.
	Separator string
	// In PresenceColumn, 0 says that a row's label is absent. GroupColumn names groups, such as
	// patients, that stay in one split. Both may be TableNone.
	PresenceColumn, GroupColumn string
	// Blank and Uncertain say what an empty mark and one such as -1 mean: MarkAbsent, MarkPresent
	// or MarkSkip.
	Blank, Uncertain string
	// Unlabelled lists the cells that stand for a missing label, with commas between them, or is TableNone.
	Unlabelled string
	// Spelling says whether labels such as Cat and cat, or 1 and 01, differ: SpellingExact or SpellingLoose.
	Spelling string
}

// These are the keywords that the fields of a Table accept.
const (
	TableNone      = "none"
	SeparatorSpace = "space"
	SeparatorNone  = "none" // a cell is one label
	MarkAbsent     = "absent"
	MarkPresent    = "present"
	MarkSkip       = "skip" // the image is left out
	SpellingExact  = "exact"
	SpellingLoose  = "loose"
)

var marks = []string{MarkAbsent, MarkPresent, MarkSkip}

// maxSeparator is the length of Table.Separator in bytes at most.
const maxSeparator = 16

// columnKey is a key that names a column by its heading or its number.
func columnKey(path string, field func(*File) *string, meaning string) key {
	k := textKey(path, field, func(f *File) error {
		if s := *field(f); len(s) > maxPath || !printable(s) {
			return fmt.Errorf("%s %q: want a column's heading or number, in at most %d bytes", path, clip(s), maxPath)
		}
		return nil
	}, meaning)
	k.kind, k.set = "heading or number", func(f *File, n ast.Node) (err error) {
		*field(f), err = columnIn(path, n)
		return err
	}
	return k
}

// sheetKey is a key that names a sheet, whose name may be a number such as 2024.
func sheetKey(path string, field func(*File) *string, meaning string) key {
	return nameKeyOf(path, field, meaning, "a sheet's name, or its number from 1")
}

// classKey is a key that names a class, whose name may be a number or a word such as true.
func classKey(path string, field func(*File) *string, meaning string) key {
	return nameKeyOf(path, field, meaning, "a class's name")
}

func nameKeyOf(path string, field func(*File) *string, meaning, want string) key {
	k := lineKey(path, field, meaning)
	k.kind, k.set = "name or number", func(f *File, n ast.Node) error {
		name, ok := textIn(n)
		if !ok {
			return fmt.Errorf("%s: want %s", describe(path, n), want)
		}
		*field(f) = name
		return nil
	}
	return k
}

// columnsKey is a columnKey that also takes a list.
func columnsKey(path string, field func(*File) *string, meaning string) key {
	k := columnKey(path, field, meaning)
	one := k.set
	k.kind, k.lists, k.set = "heading, number or list", true, func(f *File, n ast.Node) (err error) {
		list, ok := n.(*ast.SequenceNode)
		if !ok || len(list.Values) == 0 {
			return one(f, n)
		}
		names := make([]string, len(list.Values))
		for i, n := range list.Values {
			if names[i], err = columnIn(path, n); err != nil {
				return err
			}
		}
		*field(f) = strings.Join(names, ",")
		return nil
	}
	return k
}

func columnIn(path string, n ast.Node) (string, error) {
	name, ok := textIn(n)
	if !ok {
		return "", fmt.Errorf("%s: want a column's heading, or its number from 1", describe(path, n))
	}
	return name, nil
}

func checkSeparator(f *File) error {
	if s := f.Data.Table.Separator; len(s) > maxSeparator || !printable(strings.ReplaceAll(s, "\t", "")) {
		return fmt.Errorf("data.label_separator %q: want a separator character such as \"|\", or %s or %s", clip(s), SeparatorSpace, SeparatorNone)
	}
	return nil
}
