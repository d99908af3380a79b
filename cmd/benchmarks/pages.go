package benchmarks

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/client/runs"
)

// A record is the raw file of one subject.
type record struct {
	Origin origin `json:"origin"`
	Rows   []row  `json:"rows"`
}

// A folder has the pages, and a folder of raw files for each: avx2.md and avx2/steps-lenet.json.
type folder string

func (f folder) path(page string, p part, subject string) string {
	return filepath.Join(string(f), page, p.name+"-"+strings.ReplaceAll(subject, "/", "-")+".json")
}

func (f folder) write(p part, subject string, r record) error {
	path := f.path(p.page, p, subject)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return writeJSON(path, r)
}

func writeJSON(path string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(b, '\n'), 0o644)
}

// writePages writes the page of each folder of raw files.
func (f folder) writePages() error {
	entries, err := os.ReadDir(string(f))
	for _, e := range entries {
		if e.IsDir() {
			text, failed := f.page(e.Name())
			if failed == nil {
				failed = os.WriteFile(filepath.Join(string(f), e.Name()+".md"), []byte(text), 0o644)
			}
			err = errors.Join(err, failed)
		}
	}
	return err
}

// page returns a page with the tables of its raw files. It keeps the text around them.
func (f folder) page(name string) (string, error) {
	old, err := os.ReadFile(filepath.Join(string(f), name+".md"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	ages, err := f.ages()
	if err != nil {
		return "", err
	}
	text := cmp.Or(string(old), "# "+name+"\n")
	for _, p := range parts() {
		var rows []row
		var notes []note
		for _, subject := range p.subjects {
			var r record
			err := runs.ReadJSONFile(f.path(name, p, subject), &r)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return "", err
			}
			rows = append(rows, r.Rows...)
			notes = withNote(notes, subject, fmt.Sprintf("Measured %s.%s", r.Origin, ages[r.Origin.Revision].warning(name)))
		}
		if len(rows) > 0 {
			text = withSection(text, p.name, "## "+p.heading+"\n\n"+caption(notes)+"\n"+markdown(p.columns, rows))
		}
	}
	return text, nil
}

// A note says where and when some subjects of a table were measured.
type note struct {
	text     string
	subjects []string
}

// withNote adds a subject to the note with this text.
func withNote(notes []note, subject, text string) []note {
	i := slices.IndexFunc(notes, func(n note) bool { return n.text == text })
	if i < 0 {
		return append(notes, note{text, []string{subject}})
	}
	notes[i].subjects = append(notes[i].subjects, subject)
	return notes
}

// caption writes a table's notes. It names their subjects only if there are several notes.
func caption(notes []note) string {
	if len(notes) == 1 {
		return notes[0].text + "\n"
	}
	var b strings.Builder
	for _, n := range notes {
		b.WriteString("- " + strings.Join(n.subjects, ", ") + ": " + n.text + "\n")
	}
	return b.String()
}

// withSection puts a section between the comments that enclose a part, or else at the end.
func withSection(text, part, section string) string {
	begin, end := "<!-- begin "+part+" -->\n", "<!-- end "+part+" -->\n"
	before, rest, found := strings.Cut(text, begin)
	_, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		before, after = text+"\n", ""
	}
	return before + begin + section + end + after
}
