package formats_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"

	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
	"convoy/internal/system/host"
)

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func describe(tables ...*corrections.Table) string {
	var rows []string
	for _, t := range tables {
		rows = append(rows, lists.Map(t.Rows(), func(r *corrections.Row) string { return fmt.Sprint(r.File, r.Labels, r.Exclude) })...)
	}
	return strings.Join(rows, "; ")
}

func TestTablesAsPeopleSaveThem(t *testing.T) {
	const want = "cat/é.png[dog] false; cat/2.png[] true"
	for name, content := range map[string]string{
		"plain":        "file,label,exclude\ncat/é.png,dog,\ncat/2.png,,yes\n",
		"Excel":        "\ufeffsep=;\r\nFile;Label;Exclude\r\ncat\\é.png;dog;FALSE\r\n;;\r\ncat\\2.png;;TRUE\r\n",
		"Windows-1252": "file,label,exclude\ncat/\xe9.png,dog\ncat/2.png,,x",
		"macOS":        "note\texclude\tlabel\tfile\rsure\t\tdog\t./cat/e\u0301.png\r\t1\t\tcat/2.png\r",
		"typed":        "\nfile, label, exclude\ncat/é.png , \"dog\"\ncat/2.png, , yes\ncat/é.png,dog\n",
		"with a title": "My corrections\n\nfile,label,exclude\ncat/é.png,dog,\ncat/2.png,,yes\n",
	} {
		if table, err := corrections.Parse(strings.NewReader(content), name, corrections.Scope{}); err != nil || describe(table) != want {
			t.Errorf("%s: %+v, %v", name, table, err)
		}
	}
}

func TestMistakesInTables(t *testing.T) {
	for content, want := range map[string]string{
		"a.png,cat\n":                                   "begin it with `file,label,exclude`",
		"file,label\na.png,cat,dog\n":                   "row 2 has more cells",
		"file,label,Size And SHA256\na.png,cat,12:ab\n": "empty that cell",
		"file,label\n,cat\n":                            "row 2 names no file",
		"file,label\na.png,\"cat\n":                     "row 2 has a misplaced quotation mark",
		"file,label,exclude\na.png,cat,hm\n":            `row 2 has "hm" in the column exclude`,
		"file,label\na.png,cat\n./a.png,dog\n":          "rows 2 and 3 correct a.png in different ways",
	} {
		if _, err := corrections.Parse(strings.NewReader(content), "fix.csv", corrections.Scope{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}

func TestShortRowsUnderManyHeadingsStayShort(t *testing.T) {
	content := "file,label" + strings.Repeat(",", 16_000) + "\n"
	for i := range 1000 {
		content += fmt.Sprintf("%d.png,cat\n", i)
	}
	place, err := corrections.Of(t.TempDir(), "")
	write(t, place.Path, content)
	err = errors.Join(err, place.Update(func(table *corrections.Table) error {
		table.Put("7.png", corrections.Correction{Exclude: true}, corrections.Basis{})
		return nil
	}))
	table, unreadable := place.Read()
	if err != nil || unreadable != nil {
		t.Fatal(err, unreadable)
	}
	written, _ := os.ReadFile(place.Path)
	if row, _ := table.Of("7.png"); !row.Exclude || len(table.Rows()) != 1000 || len(written) > 5*len(content) {
		t.Errorf("%d rows in %d bytes, with %v", len(table.Rows()), len(written), row.Correction)
	}
}

func TestATableThatExceedsTheMemoryIsRefused(t *testing.T) {
	defer func(was func() int64) { host.Memory = was }(host.Memory)
	host.Memory = func() int64 { return 40 << 20 }
	for rows, fits := range map[string]bool{
		strings.Repeat("a.png,cat\n", 10_000):      true,
		strings.Repeat(",,\n", 100_000):            true,
		strings.Repeat("a.png,cat\n", 20_000):      false,
		"a.png,cat" + strings.Repeat(",", 60_000):  false,
		"a.png,cat" + strings.Repeat("|", 100_000): false,
		strings.Repeat("\r\n", 5<<20):              false,
	} {
		_, err := corrections.Parse(strings.NewReader("file,label\n"+rows), "fix.csv", corrections.Scope{})
		if refused := errors.As(err, new(host.Shortage)); refused == fits || fits && err != nil {
			t.Errorf("%d bytes of %.20q: %v", len(rows), rows, err)
		}
	}
}

func TestATableServesTheSetsBelowIt(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "photos/"+corrections.FileName, "file,label\ntest/cat/1.png,dog\ntrain/cat/1.png,cow\n")
	write(t, "photos/test/labels.csv", "")
	write(t, "pets.zip", "")
	write(t, "other/cat/1.png", "")
	write(t, corrections.FileName, "file,label\npets.zip/cat/2.png,dog\n")
	write(t, "fix.csv", "file,label\nother/cat/1.png,dog\ncat/2.png,cow\n")
	for _, c := range []struct{ dir, named, place, rows string }{
		{"photos", "", "photos/" + corrections.FileName, "test/cat/1.png[dog] false; train/cat/1.png[cow] false"},
		{"photos/test", "", "photos/" + corrections.FileName, "cat/1.png[dog] false"},
		{"photos/test/labels.csv", "", "photos/" + corrections.FileName, "cat/1.png[dog] false"},
		{"pets.zip", "", corrections.FileName, "cat/2.png[dog] false"},
		{"other", "", "other/" + corrections.FileName, ""},
		{"other", "fix.csv", "fix.csv", "cat/1.png[dog] false; cat/2.png[cow] false"},
	} {
		tables, err := corrections.Around(c.dir, c.named)
		place, missing := corrections.Of(c.dir, c.named)
		if want, _ := filepath.Abs(c.place); err != nil || missing != nil || describe(tables...) != c.rows || place.Path != want {
			t.Errorf("%+v: rows %s, place %s, %v, %v", c, describe(tables...), place.Path, err, missing)
		}
	}
	if tables, err := corrections.Around("photos", corrections.None); tables != nil || err != nil {
		t.Errorf("none gives %v, %v", tables, err)
	}
	if _, err := corrections.Around("photos", "missing.csv"); err == nil {
		t.Error("a missing table is accepted")
	}
}

// A colleague may evaluate a run whose data folder is private.
func TestAClosedFolderHasNoTable(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "photos")
	if err := os.Mkdir(dir, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(dir, 0o755) }) // so that it can be removed
	if tables, err := corrections.Around(dir, ""); tables != nil || err != nil {
		t.Errorf("%v, %v", tables, err)
	}
}

func TestUpdateKeepsWhatTheUserHasWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "photos/test/cat/1.png", "")
	write(t, "photos/"+corrections.FileName, "file;label;why\ntest/cat/1.png;dog;barks\ntrain/cat/1.png;cow;moos\ntest/cat/2.png;cow\n")
	place, err := corrections.Of("photos/test", "")
	if err == nil {
		err = place.Update(func(table *corrections.Table) error {
			table.Put("cat/1.png", corrections.Correction{Exclude: true}, corrections.Basis{})
			table.Remove("cat/2.png")
			table.Put("cat/3.png", corrections.Correction{Labels: []string{"=1+1", "b"}}, corrections.Basis{})
			return nil
		})
	}
	const want = "file,label,why,exclude\ntest/cat/1.png,,barks,yes\ntrain/cat/1.png,cow,moos,\ntest/cat/3.png,'=1+1|b,,\n"
	if got, _ := os.ReadFile(place.Path); err != nil || string(got) != want {
		t.Errorf("%q, %v", got, err)
	}
}

func TestWritersTakeTurns(t *testing.T) {
	dir := t.TempDir()
	place, err := corrections.Of(dir, "")
	if err != nil {
		t.Fatal(err)
	}
	const writers = 12
	var all sync.WaitGroup
	for i := range writers {
		all.Go(func() {
			if err := place.Update(func(table *corrections.Table) error {
				table.Put(fmt.Sprint(i, ".png"), corrections.Correction{Exclude: true}, corrections.Basis{})
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if table, err := place.Read(); err != nil || len(table.Rows()) != writers {
		t.Errorf("%+v, %v", table, err)
	}
}

// FuzzCorrectionsNames checks that any file and class survive both the table and the record.
func FuzzCorrectionsNames(f *testing.F) {
	for _, name := range []string{"a b", "=x", "'=x", "-", "é\xff", "a\nb", `a\b`, `"`, " a", "a,b;c", "%2D=!", "a\n", " =a", "\n+0"} {
		f.Add(name+".png", name)
	}
	f.Fuzz(func(t *testing.T, file, class string) {
		if corrections.Key(file) == "" || filepath.IsAbs(file) || corrections.Class(class) == "" || strings.Contains(class, corrections.Separator) {
			return
		}
		c, place := corrections.Correction{Labels: []string{class}}, corrections.Place{Path: filepath.Join(t.TempDir(), corrections.FileName)}
		err := place.Update(func(table *corrections.Table) error { table.Put(file, c, corrections.Basis{}); return nil })
		table, unreadable := place.Read()
		if err != nil || unreadable != nil {
			t.Fatal(err, unreadable)
		}
		if got, _ := table.Of(file); len(got.Labels) != 1 || corrections.Class(got.Labels[0]) != corrections.Class(class) {
			t.Errorf("the table gives %q", got.Labels)
		}
		record := corrections.Record{}
		record.Put(file, c)
		record.Put(file+"2", corrections.Correction{Exclude: true})
		if again, err := corrections.ParseRecord(record.String()); err != nil || !reflect.DeepEqual(again, record) {
			t.Errorf("%s gives %v, %v", record, again, err)
		}
	})
}

func FuzzCorrectionsParse(f *testing.F) {
	f.Add("file,label,exclude\na.png,\"b|c\",\nd.png,,yes\n")
	f.Add("\xff\xfef\x00")
	f.Fuzz(func(t *testing.T, content string) {
		table, err := corrections.Parse(strings.NewReader(content), "fix.csv", corrections.Scope{})
		if err != nil {
			return
		}
		for _, r := range table.Rows() {
			if c, found := table.Of(r.File); !found || !c.Equal(r.Correction) {
				t.Errorf("row %d is not found by its file %q", r.Line, r.File)
			}
		}
	})
}

// Job files store records, so their text must not change.
func TestTheTextOfARecord(t *testing.T) {
	record := corrections.Record{}
	record.Put("cat/1.png", corrections.Correction{Labels: []string{"big dog", "cow"}})
	record.Put("cat/2.png", corrections.Correction{Exclude: true})
	record.Put("cat/3.png", corrections.Correction{})
	const want = "=ZsH8ejI--xd0 -=cHyxHzB88W4q big+dog|cow=ajuEPPZsRhLz"
	if got := record.String(); got != want || corrections.Summary(corrections.Count(want)) != "2 images relabelled, 1 image left out" {
		t.Errorf("%s: %s", got, corrections.Summary(corrections.Count(got)))
	}
	for _, damaged := range []string{"cat", "cat=AAAA", "%=AAAAAAAAAAAA"} {
		if _, err := corrections.ParseRecord(damaged); err == nil {
			t.Errorf("%q is accepted", damaged)
		}
	}
}
