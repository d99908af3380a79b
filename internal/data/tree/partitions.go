package tree

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
)

// Hive, Spark and pandas partition a Parquet table into folders KEY=VALUE, and leave the column KEY out
// of its files. A listing shows such folders as one table called KEY=*.parquet.

const partitioned = "=*.parquet"

// keyOf returns the column and the cell that a folder's name gives.
func keyOf(name string) (key sheet.PartitionKey, is bool) {
	key.Heading, key.Cell, is = strings.Cut(name, "=")
	for _, part := range []*string{&key.Heading, &key.Cell} {
		if plain, err := url.PathUnescape(*part); err == nil {
			*part = plain
		}
	}
	if key.Cell == "__HIVE_DEFAULT_PARTITION__" {
		key.Cell = sheet.Null
	}
	return key, is && key.Heading != ""
}

// KeysOf returns the columns that the folders of a file give.
func KeysOf(path string) (keys []sheet.PartitionKey) {
	for name := range strings.SplitSeq(filepath.ToSlash(filepath.Dir(path)), "/") {
		if key, is := keyOf(name); is {
			keys = append(keys, key)
		}
	}
	return keys
}

func (f *Folder) holdsParquet() bool {
	return slices.ContainsFunc(f.Others, IsParquet) || slices.ContainsFunc(f.Folders, (*Folder).holdsParquet)
}

// joinPartitions replaces the partitions in f by their table. Those by split stay folders of splits.
func (f *Folder) joinPartitions() {
	ofSplits := map[string]bool{}
	for _, inner := range f.Folders {
		key, is := keyOf(inner.Name)
		if is && slices.Contains(strings.Fields("split splits set subset dataset partition part fold usage stage phase"), sheet.Key(key.Heading)) {
			split, _ := dataset.SplitOf(key.Cell)
			ofSplits[key.Heading] = ofSplits[key.Heading] || split != ""
		}
	}
	f.Folders = slices.DeleteFunc(f.Folders, func(inner *Folder) bool {
		if key, is := keyOf(inner.Name); !is || ofSplits[key.Heading] || inner.Total > 0 || !inner.holdsParquet() {
			return false
		}
		heading, _, _ := strings.Cut(filepath.Base(inner.Path), "=")
		if at, found := slices.BinarySearch(f.Others, heading+partitioned); !found {
			f.Others = slices.Insert(f.Others, at, heading+partitioned)
		}
		return true
	})
}

// PiecesOf returns the files of the Parquet table at a path.
func (t *Tree) PiecesOf(path string) ([]string, error) {
	heading, is := strings.CutSuffix(filepath.Base(path), partitioned)
	if !is {
		return []string{path}, nil
	}
	return t.parquetIn(filepath.Dir(path), heading+"=", MaxDepth)
}

// parquetIn returns the Parquet files below the entries of dir whose names begin with prefix. Writers
// begin their own files with an underscore.
func (t *Tree) parquetIn(dir, prefix string, depth int) (paths []string, err error) {
	at, err := t.LocationOf(dir)
	if err != nil || depth == 0 {
		return nil, err
	}
	for _, name := range at.Files {
		if prefix == "" && IsParquet(name) && name[0] != '_' {
			paths = append(paths, at.Join(name))
		}
	}
	for _, name := range at.Folders {
		if strings.HasPrefix(name, prefix) && (name[0] != '_' || strings.Contains(name, "=")) {
			inner, err := t.parquetIn(at.Join(name), "", depth-1)
			if err != nil {
				return nil, err
			}
			paths = append(paths, inner...)
		}
	}
	return paths, nil
}

// FirstPiece returns a file that stands for the table at a path.
func (t *Tree) FirstPiece(path string) string {
	if pieces, _ := t.PiecesOf(path); len(pieces) > 0 { // the table's reader reports the error
		return pieces[0]
	}
	return path
}

func IsParquet(name string) bool {
	return slices.Contains([]string{".parquet", ".parq"}, strings.ToLower(filepath.Ext(name)))
}
