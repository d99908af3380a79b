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
	text, origins := cmp.Or(string(old), "# "+name+"\n"), []row(nil)
	for _, p := range parts() {
		var rows []row
		for _, subject := range p.subjects {
			var r record
			b, err := os.ReadFile(f.path(name, p, subject))
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err = cmp.Or(err, json.Unmarshal(b, &r)); err != nil {
				return "", fmt.Errorf("%s: %w", f.path(name, p, subject), err)
			}
			rows, origins = append(rows, r.Rows...), withOrigin(origins, p.name, r.Origin)
		}
		text = withTable(text, p.name, p.heading, p.columns, rows)
	}
	return withTable(text, "origins", "Where the figures come from", labels("parts", "date", "Convoy", "processor", "system", "Go", "PyTorch"), origins), nil
}

// withOrigin adds a part to the row of its origin.
func withOrigin(rows []row, part string, o origin) []row {
	r := newRow(part, o.Date, o.Revision, fmt.Sprintf("%s, %d CPUs", o.CPU, o.CPUs), o.OS, o.Go, cmp.Or(o.Torch, "–"))
	i := slices.IndexFunc(rows, func(known row) bool { return slices.Equal(known.Labels[1:], r.Labels[1:]) })
	if i < 0 {
		return append(rows, r)
	}
	if parts := &rows[i].Labels[0]; !slices.Contains(strings.Split(*parts, ", "), part) {
		*parts += ", " + part
	}
	return rows
}

// withTable puts a table between the comments that enclose a part, or else at the end.
func withTable(text, part, heading string, columns []column, rows []row) string {
	if len(rows) == 0 {
		return text
	}
	begin, end := "<!-- begin "+part+" -->\n", "<!-- end "+part+" -->\n"
	before, rest, found := strings.Cut(text, begin)
	_, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		before, after = text+"\n", ""
	}
	return before + begin + "## " + heading + "\n\n" + markdown(columns, rows) + end + after
}
