package main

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

// A folder has the pages, and a folder of raw files for each: speed.md and speed/steps-lenet.json.
type folder string

func (f folder) path(p part, subject string) string {
	return filepath.Join(string(f), p.page, p.name+"-"+strings.ReplaceAll(subject, "/", "-")+".json")
}

func (f folder) write(p part, subject string, r record) error {
	path := f.path(p, subject)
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

var pages = []string{speedPage, networksPage, accuracyPage, effortPage, clustersPage}

func (f folder) pagePath(name string) string { return filepath.Join(string(f), name+".md") }

// writePages brings the tables of all pages to their raw files.
func (f folder) writePages() (failed error) {
	for _, name := range pages {
		text, err := f.page(name)
		if err == nil {
			err = os.WriteFile(f.pagePath(name), []byte(text), 0o644)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// records returns the raw files of a part that exist.
func (f folder) records(p part) (all []record, err error) {
	for _, subject := range p.subjects {
		var r record
		err := runs.ReadJSONFile(f.path(p, subject), &r)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// page returns a page with the tables of its raw files, and with their origins. It keeps the text
// around them.
func (f folder) page(name string) (string, error) {
	old, err := os.ReadFile(f.pagePath(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	text, notes := cmp.Or(string(old), "# "+name+"\n"), []note(nil)
	for _, p := range slices.DeleteFunc(parts(), func(p part) bool { return p.page != name }) {
		records, err := f.records(p)
		if err != nil {
			return "", err
		}
		var rows []row
		for _, r := range records {
			rows, notes = append(rows, r.Rows...), withNote(notes, p.name, fmt.Sprintf("Measured %s.", r.Origin))
		}
		if p.combine != nil {
			rows = p.combine(rows)
		}
		if len(rows) > 0 {
			text = withSection(text, p.name, markdown(p.columns, rows))
		}
	}
	return withSection(text, "origin", caption(notes)), nil
}

// A note says where and when some parts of a page were measured.
type note struct {
	text  string
	parts []string
}

// withNote adds a part to the note with this text.
func withNote(notes []note, part, text string) []note {
	i := slices.IndexFunc(notes, func(n note) bool { return n.text == text })
	if i < 0 {
		return append(notes, note{text, []string{part}})
	}
	notes[i].parts = slices.Compact(append(notes[i].parts, part))
	return notes
}

// caption writes a page's notes. It names their parts only if there are several notes.
func caption(notes []note) string {
	if len(notes) == 1 {
		return notes[0].text + "\n"
	}
	var b strings.Builder
	for _, n := range notes {
		b.WriteString("- " + strings.Join(n.parts, ", ") + ": " + n.text + "\n")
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
