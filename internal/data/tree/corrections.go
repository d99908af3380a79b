package tree

import (
	"cmp"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"convoy/internal/formats/corrections"
)

// correctionTables hides the tables of corrections from the readers, which would take them for labels.
type correctionTables struct {
	named string   // the absolute path of the table that --corrections names, or ""
	found sync.Map // the paths of those with the usual name
}

// HideCorrections hides the table that --corrections names.
func (t *Tree) HideCorrections(named string) {
	if named != "" && named != corrections.None {
		t.corrections.named, _ = filepath.Abs(named) // reading it reports the error
	}
}

// without returns the entries of a folder that are not tables of corrections.
func (c *correctionTables) without(dir string, entries []fs.DirEntry) []fs.DirEntry {
	hidden := func(e fs.DirEntry) bool {
		if e.Name() == corrections.FileName {
			c.found.Store(filepath.Join(dir, e.Name()), true)
			return true
		} else if e.Name() != filepath.Base(c.named) {
			return false
		}
		path, _ := filepath.Abs(filepath.Join(dir, e.Name()))
		return path == c.named
	}
	if !slices.ContainsFunc(entries, hidden) {
		return entries
	}
	return slices.DeleteFunc(slices.Clone(entries), hidden)
}

// CorrectionTables returns the paths of the tables in the folders that were listed, the outermost first.
func (t *Tree) CorrectionTables() (paths []string) {
	for path := range t.corrections.found.Range {
		paths = append(paths, path.(string))
	}
	slices.SortFunc(paths, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	return paths
}

// Corrections returns the tables of the set at p: those around it, and then those that were listed in
// it. So it finds them in archives and in S3 too. named is the value of --corrections.
func (p Location) Corrections(named string) ([]*corrections.Table, error) {
	tables, err := corrections.Around(p.Path, named)
	if err != nil || named != "" {
		return tables, err
	}
	for _, path := range p.Tree.CorrectionTables() {
		full, _ := filepath.Abs(path)
		folder, err := filepath.Rel(p.Path, filepath.Dir(path))
		if err != nil || !filepath.IsLocal(folder) || slices.ContainsFunc(tables, func(t *corrections.Table) bool { return t.Path == full }) {
			continue
		}
		t, err := p.Tree.parseCorrections(path, corrections.Scope{Table: filepath.ToSlash(folder)})
		if err != nil {
			return nil, err
		} else if len(t.Rows()) > 0 {
			tables = append(tables, t)
		}
	}
	return tables, nil
}

func (t *Tree) parseCorrections(path string, s corrections.Scope) (*corrections.Table, error) {
	if !t.IsFile(path) { // a pipe would wait
		return nil, corrections.NotAFile(path)
	}
	f, err := t.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	return corrections.Parse(f, path, s)
}
