package tree

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
	"convoy/job"
)

// exclusion is the value of --exclude. The zero value leaves out nothing.
type exclusion struct {
	root     string // the set's folder
	Globs    []Glob
	used     []bool // for each glob
	Complete bool   // the word none says that all other images are examples
	Archives bool   // an archive was left out, so the names of its files are unknown
}

// Exclude hides the files that match patterns below dir, which may also be a file of the set.
func (t *Tree) Exclude(dir, patterns string) error {
	globs, err := ParseGlobs(patterns)
	if err != nil {
		return fmt.Errorf("--exclude: %w", err)
	}
	if t.IsFile(dir) && !t.IsArchive(dir) {
		dir = filepath.Dir(dir)
	}
	n := len(globs)
	globs = slices.DeleteFunc(globs, func(g Glob) bool { return g.text == job.TableNone })
	t.Excluded = exclusion{root: dir, Globs: globs, used: make([]bool, len(globs)), Complete: len(globs) < n}
	return nil
}

// Has reports whether a path below the set's folder is left out.
func (x *exclusion) Has(path string) (found bool) {
	for i, g := range x.Globs {
		if g.Reach(path) != "" {
			_, packed := paths.ArchiveStem(filepath.Base(path))
			x.used[i], x.Archives, found = true, x.Archives || packed, true
		}
	}
	return found
}

// Below returns a path of the tree relative to the set's folder.
func (x *exclusion) Below(path string) string {
	if rest, err := filepath.Rel(x.root, path); err == nil {
		return rest
	}
	return path
}

// Notes names the patterns that have had no effect.
func (x *exclusion) Notes() (notes notice.List) {
	for i, g := range x.Globs {
		if !x.used[i] {
			notes = append(notes, notice.Notef("exclude_matches_nothing", "--exclude %s matches nothing below %s", platform.Quote(g.text), x.root))
		}
	}
	return notes
}

// OneOf returns the ambiguity of paths of the tree of which only one can be read.
func (x *exclusion) OneOf(question string, paths []string) *reading.Ambiguity {
	d := &reading.Ambiguity{Question: question}
	for _, path := range paths[:min(len(paths), MaxWrapped)] {
		var others []string
		for _, other := range paths {
			if other != path {
				others = append(others, Exactly(x.Below(other)))
			}
		}
		d.Choices = append(d.Choices, reading.Choice{Meaning: "only " + path + " is meant", Add: Excluding(strings.Join(others, ","))})
	}
	return d
}

func Excluding(patterns string) reading.Reading {
	return reading.Reading{Layout: job.Layout{Exclude: patterns}}
}
