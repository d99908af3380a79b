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

	"convoy/internal/runs"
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

// rowsOf returns the rows of a part's table.
func rowsOf(p part, records []record) (rows []row) {
	for _, r := range records {
		rows = append(rows, r.Rows...)
	}
	if p.combine != nil {
		rows = p.combine(rows)
	}
	return rows
}

// page returns a page with the tables of its raw files, each followed by its origin. It keeps the
// text around them.
func (f folder) page(name string) (string, error) {
	old, err := os.ReadFile(f.pagePath(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	text := cmp.Or(string(old), "# "+name+"\n")
	for _, p := range slices.DeleteFunc(parts(), func(p part) bool { return p.page != name }) {
		records, err := f.records(p)
		if err != nil {
			return "", err
		}
		if rows := rowsOf(p, records); len(rows) > 0 {
			text = withSection(text, p.name, markdown(p.columns, rows)+"\n"+caption(records))
		}
	}
	return text, nil
}

// originsOf returns one origin for each combination of commit and machine among the records.
func originsOf(records []record) (distinct []origin) {
	for _, r := range records {
		if !slices.ContainsFunc(distinct, r.Origin.sameCommitAndMachine) {
			distinct = append(distinct, r.Origin)
		}
	}
	return distinct
}

// caption says where the records were measured. It has several lines while a table is partly measured again.
func caption(records []record) string {
	var lines strings.Builder
	for _, o := range originsOf(records) {
		fmt.Fprintf(&lines, "Measured %s.\n", o)
	}
	return enclosed("origin", lines.String())
}

// markers returns the comments between which a page has a generated section.
func markers(name string) (begin, end string) {
	return "<!-- begin " + name + " -->\n", "<!-- end " + name + " -->\n"
}

func enclosed(name, section string) string {
	begin, end := markers(name)
	return begin + section + end
}

// withSection puts a section between the comments that enclose a part, or else at the end.
func withSection(text, part, section string) string {
	begin, end := markers(part)
	before, rest, found := strings.Cut(text, begin)
	_, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		before, after = text+"\n", ""
	}
	return before + enclosed(part, section) + after
}
