package prepare

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/notice"
	"convoy/job"
)

// filesWith writes a set of twelve images. name gives each one's path and, for a table, its cells.
func filesWith(t *testing.T, headings string, name func(i int) (path, cells string)) string {
	dir, files := t.TempDir(), map[string]string{}
	table := "file," + headings + "\n"
	for i := range 12 {
		path, cells := name(i)
		files[path+".pgm"] = fmt.Sprintf("P5 1 1 255\n%c", 'a'+i)
		table += path + ".pgm," + cells + "\n"
	}
	if headings != "" {
		files["labels.csv"] = table
	}
	for path, content := range files {
		path = filepath.Join(dir, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestFilesAreReadAsInTheEarlierRun(t *testing.T) {
	table := func(headings string, cells ...string) string {
		return filesWith(t, headings, func(i int) (string, string) { return fmt.Sprint("images/", i), cells[i%len(cells)] })
	}
	two := table("label,dx", "left,cat", "right,dog")
	folders := filesWith(t, "", func(i int) (string, string) { return fmt.Sprint([]string{"cat/", "dog/"}[i%2], i), "" })
	for _, c := range []struct {
		name, dir      string
		earlier, given job.Table
		classes, note  string
	}{
		{"the column", two, job.Table{LabelColumn: "dx"}, job.Table{}, "cat dog", "with `--label-column dx`"},
		{"the separator", table("label", "cat+dog", "fox"), job.Table{Separator: "+"}, job.Table{}, "cat dog fox", "--label-separator +"},
		{"a flag comes first", two, job.Table{LabelColumn: "dx"}, job.Table{LabelColumn: "label"}, "left right", ""},
		{"a table of another name", two, job.Table{Path: "old.csv", LabelColumn: "dx"}, job.Table{}, "cat dog", "with `--label-column dx`"},
		{"no table", folders, job.Table{LabelColumn: "dx"}, job.Table{}, "cat dog", "does not fit"},
		{"other classes", table("label", "a+b", "c"), job.Table{Separator: "+"}, job.Table{}, "a+b c", "none of that run's classes"},
		{"the table of other images", table("label", "cat", "fox"), job.Table{Path: filepath.Join(table("label", "cat", "dog"), "labels.csv")}, job.Table{}, "cat fox", ""},
	} {
		var notes string
		o := Opener{Notify: func(n notice.Notice) { notes += n.String() }, earlier: earlierReading{data: job.Source{Dir: "/earlier", Table: c.earlier}, classes: []string{"cat", "dog"}}}
		f := job.Default()
		f.Data = job.Source{Dir: c.dir, Table: c.given}
		set, err := o.Data(t.Context(), &f)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if got := strings.Join(set.Manifest.ClassNames, " "); got != c.classes || !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%s: classes %q and notes %q, want %q and %q", c.name, got, notes, c.classes, c.note)
		}
		if again, err := (Opener{}).Data(t.Context(), &f); err != nil || again.Manifest.Digest() != set.Manifest.Digest() {
			t.Errorf("%s: the completed file opens another set: %v", c.name, err)
		}
	}
}

func TestAnInferredSeparatorIsRecorded(t *testing.T) {
	for want, cells := range map[string][]string{"|": {"cat|dog", "cat", "dog|fox", "fox"}, job.SeparatorNone: {"great dane", "pug"}, "": {"cat", "dog"}} {
		f := job.Default()
		f.Data = job.Source{Dir: filesWith(t, "label", func(i int) (string, string) { return fmt.Sprint(i), cells[i%len(cells)] })}
		if _, err := (Opener{}).Data(t.Context(), &f); err != nil || f.Data.Table.Separator != want {
			t.Errorf("%q: separator %q, want %q: %v", cells, f.Data.Table.Separator, want, err)
		}
	}
}
