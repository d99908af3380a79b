// Package intake finds where new photos must go in a data set's folder, so that the next run trains on them.
// The rules that read the set decide that.
package intake

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data"
	"convoy/data/imagefile"
	"convoy/data/internal/dataset"
	"convoy/data/internal/formats"
	"convoy/data/internal/tree"
	"convoy/internal/formats/archivename"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/job"
)

// A Place is where new photos go. Its paths are below the set's folder.
type Place struct {
	Folder string // that gets a folder for each class; "." unless the set has splits or outer folders
	tables []*corrections.Table
}

// Reserved reports whether a correction names a path, so that a new photo there might get another one's label.
func (p Place) Reserved(path string) bool {
	return slices.ContainsFunc(p.tables, func(t *corrections.Table) bool {
		_, named := t.Of(filepath.ToSlash(path))
		return named
	})
}

// Find returns the place in dir for photos of some classes. dir may be missing, or hold no set. It fails if dir holds
// a set that would not use them. read has the flags with which the set is read. The files among own are no part of it.
func Find(ctx context.Context, dir string, read job.Source, classes, own []string) (Place, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Place{}, err
	}
	switch info, err := os.Stat(dir); {
	case err != nil:
		return Place{Folder: "."}, nil
	case !info.IsDir():
		if _, packed := archivename.Stem(info.Name()); packed {
			return Place{}, refusal(dir, "it is an archive", "unpack it, and sort into its folder")
		}
		return Place{Folder: "."}, nil // writing reports that
	case data.IsImported(dir):
		return Place{}, refusal(dir, "it is an imported set", "sort into the folder that it was imported from, and import that again")
	}
	if _, err := os.Stat(read.Layout.Corrections); err != nil { // a named table may be gone
		read.Layout.Corrections = ""
	}
	read.Layout.Exclude = strings.Join(lists.Where(append(patternsOf(dir, own), read.Layout.Exclude), func(p string) bool { return p != "" }), ",")
	in, err := formats.FindIntake(ctx, dir, dataset.Options{Table: read.Table, Layout: read.Layout, TestSplit: read.TestSplit}, classes)
	if err == nil && in.Obstacle != "" {
		err = refusal(dir, in.Obstacle, "sort into a new folder, and add the checked photos to the set in its own form")
	}
	return Place{in.Folder, in.Corrections}, err
}

func refusal(dir, why, remedy string) error {
	return dataset.Escape(fmt.Errorf("photos that are sorted into %s would not train, because %s: %s", platform.Quote(dir), why, remedy))
}

// patternsOf returns patterns for the archives and tables in dir among some paths.
func patternsOf(dir string, paths []string) (patterns []string) {
	for _, path := range paths {
		full, _ := filepath.Abs(path) // then it is not below dir
		below, err := filepath.Rel(dir, full)
		if err != nil || !filepath.IsLocal(below) || imagefile.HasEnding(below) {
			continue
		}
		if info, err := os.Stat(full); err == nil && !info.IsDir() {
			patterns = append(patterns, tree.Exactly(filepath.ToSlash(below)))
		}
	}
	return patterns
}
