package formats

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/archive"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/job"
)

// exclusion is the value of --exclude. The zero value leaves out nothing.
type exclusion struct {
	root     string // the set's folder
	globs    []glob
	used     []bool // for each glob
	complete bool   // the word none says that all other images are examples
	archives bool   // an archive was left out, so the names of its files are unknown
}

// exclude hides the files that match patterns below dir, which may also be a file of the set.
func (t *tree) exclude(dir, patterns string) error {
	globs, err := parseGlobs(patterns)
	if err != nil {
		return fmt.Errorf("--exclude: %w", err)
	}
	if t.isFile(dir) && !t.isArchive(dir) {
		dir = filepath.Dir(dir)
	}
	n := len(globs)
	globs = slices.DeleteFunc(globs, func(g glob) bool { return g.text == job.TableNone })
	t.excluded = exclusion{root: dir, globs: globs, used: make([]bool, len(globs)), complete: len(globs) < n}
	return nil
}

// has reports whether a path below the set's folder is left out.
func (x *exclusion) has(path string) (found bool) {
	for i, g := range x.globs {
		if g.reach(path) != "" {
			_, packed := archive.Stem(filepath.Base(path))
			x.used[i], x.archives, found = true, x.archives || packed, true
		}
	}
	return found
}

// below returns a path of the tree relative to the set's folder.
func (x *exclusion) below(path string) string {
	if rest, err := filepath.Rel(x.root, path); err == nil {
		return rest
	}
	return path
}

// notes names the patterns that have had no effect.
func (x *exclusion) notes() (notes []string) {
	for i, g := range x.globs {
		if !x.used[i] {
			notes = append(notes, fmt.Sprintf("--exclude %s matches nothing below %s", platform.Quote(g.text), x.root))
		}
	}
	return notes
}

// oneOf returns the doubt about paths of the tree of which only one can be read.
func (x *exclusion) oneOf(question string, paths []string) *reading.Doubt {
	d := &reading.Doubt{Question: question}
	for _, path := range paths[:min(len(paths), maxWrapped)] {
		var others []string
		for _, other := range paths {
			if other != path {
				others = append(others, exactly(x.below(other)))
			}
		}
		d.Choices = append(d.Choices, reading.Choice{Meaning: "only " + path + " is meant", Add: excluding(strings.Join(others, ","))})
	}
	return d
}

// doubtNamesakes asks which of several images of one name is meant. A choice leaves out all images that
// differ from it as the others do: in a folder, or in the ending.
func doubtNamesakes(question string, paths []string) error {
	if len(paths) > maxChoices {
		return errors.New(question)
	}
	d := &reading.Doubt{Question: question}
	for i, path := range paths {
		own := setOf(strings.Split(slashed(path), "/"))
		patterns := lists.Map(slices.Delete(slices.Clone(paths), i, i+1), func(other string) string {
			if name := lists.Find(strings.Split(slashed(filepath.Dir(other)), "/"), func(name string) bool { return !own[name] && name != "." }); name != "" {
				if stem := strings.TrimRight(name, "0123456789"); stem != name && !strings.Contains("/"+slashed(path), "/"+stem) {
					return "**/" + literal(stem) + "[0-9]*/*" // all parts of the copy
				}
				return "**/" + literal(name)
			} else if ending := filepath.Ext(other); ending != filepath.Ext(path) && ending != "" {
				return "*" + literal(ending)
			}
			return exactly(filepath.Dir(other)) + "/*" + literal(filepath.Ext(other))
		})
		d.Choices = append(d.Choices, reading.Choice{Meaning: "the rows mean files such as " + path, Add: excluding(strings.Join(slices.Compact(patterns), ","))})
	}
	return d
}

func excluding(patterns string) reading.Reading {
	return reading.Reading{Layout: job.Layout{Exclude: patterns}}
}
