package formats_test

import (
	"path/filepath"
	"testing"

	"convoy/internal/formats/corrections"
)

// listIn returns a list with a cat and a dog, which have the labels 0 and 1.
func listIn(t *testing.T, dir string, more ...corrections.Image) *corrections.List {
	t.Helper()
	write(t, filepath.Join(dir, "set/train/cat/unlisted.png"), "")
	return corrections.NewList(filepath.Join(dir, "own.csv"), append(more,
		corrections.Image{Name: "a", Source: filepath.Join(dir, "set/train/cat/1.png"), Class: "0"},
		corrections.Image{Name: "b", Source: filepath.Join(dir, "set/test/dog/1.png"), Class: "1"}))
}

func TestAListReadsTheTablesAboveItsFiles(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "set", corrections.FileName), "file,label\ntrain/cat/1.png,dog\ntrain/cat/unlisted.png,dog\n")
	write(t, filepath.Join(dir, "set/test", corrections.FileName), "file,label,exclude\ndog\\1.png,,yes\n")
	write(t, filepath.Join(dir, corrections.FileName), "file,label\nother/cat/1.png,dog\n")
	tables, err := listIn(t, dir).Tables("")
	if got, want := describe(tables...), "a[1] false; b[] true"; got != want || err != nil {
		t.Errorf("rows %q, %v, want %q", got, err, want)
	}
}

func TestAListReadsWhatIsSavedForIt(t *testing.T) {
	for name, c := range map[string]struct {
		more           []corrections.Image
		table, content string // that exists
		named, want    string
	}{
		"new":         {want: "set/" + corrections.FileName},
		"inner table": {table: "set/train", content: "cat/1.png,cat", want: "set/" + corrections.FileName},
		"outer table": {table: ".", content: "set/train/cat/1.png,cat", want: corrections.FileName},
		"no file":     {more: []corrections.Image{{Name: "data[0]", Class: "0"}}, table: "set", content: "train/cat/1.png,0", want: "own.csv"},
		"named":       {table: "elsewhere", named: "elsewhere/mine.csv", want: "elsewhere/mine.csv"},
	} {
		dir := t.TempDir()
		if c.table != "" {
			write(t, filepath.Join(dir, c.table, corrections.FileName), "file,label\n"+c.content)
		}
		if c.named != "" {
			c.named = filepath.Join(dir, c.named)
		}
		list := listIn(t, dir, c.more...)
		place, err := list.Place(c.named)
		if err != nil || place.Path != filepath.Join(dir, c.want) {
			t.Fatalf("%s: table %s, %v, want %s", name, place.Path, err, c.want)
		}
		saveLabel(t, place, "a", "1")
		if tables, err := list.Tables(c.named); len(tables) == 0 || describe(tables[0]) != "a[1] false" {
			t.Errorf("%s: rows %q, %v", name, describe(tables...), err)
		}
	}
}

func TestAListSavesTheClassesOfItsFolders(t *testing.T) {
	dir := t.TempDir()
	place, err := listIn(t, dir).Place("")
	if err != nil {
		t.Fatal(err)
	}
	saveLabel(t, place, "a", "1")
	tables, err := corrections.Around(filepath.Join(dir, "set"), "")
	if got, want := describe(tables...), "train/cat/1.png[dog] false"; got != want {
		t.Errorf("the folder has the rows %q, %v, want %q", got, err, want)
	}
}

func saveLabel(t *testing.T, p corrections.Place, file, label string) {
	t.Helper()
	err := p.Update(func(table *corrections.Table) error {
		table.Put(file, corrections.Correction{Labels: []string{label}}, corrections.Basis{})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
