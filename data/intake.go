package data

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/formats"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
	"convoy/job"
)

// This file finds where new photos must go in a data set's folder, so that the next run trains on them.
// The rules that read the set decide that.

// An Intake is where new photos go. Its paths are below the set's folder.
type Intake struct {
	Folder string // that gets a folder for each class; "." unless the set has splits or outer folders
	tables []*corrections.Table
}

// Reserved reports whether a correction names a path, so that a new photo there might get another one's label.
func (p Intake) Reserved(path string) bool {
	return slices.ContainsFunc(p.tables, func(t *corrections.Table) bool {
		_, named := t.Of(filepath.ToSlash(path))
		return named
	})
}

// FindIntake returns the place in dir for photos of some classes. dir may be missing, or hold no set. It fails if dir holds
// a set that would not use them. read has the flags with which the set is read. The files among own are no part of it.
func FindIntake(ctx context.Context, dir string, read job.Source, classes, own []string) (Intake, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Intake{}, err
	}
	switch info, err := os.Stat(dir); {
	case err != nil:
		return Intake{Folder: "."}, nil
	case !info.IsDir():
		if _, packed := paths.ArchiveStem(info.Name()); packed {
			return Intake{}, refusal(dir, "it is an archive", "unpack it, and sort into its folder")
		}
		return Intake{Folder: "."}, nil // writing reports that
	case IsImported(dir):
		return Intake{}, refusal(dir, "it is an imported set", "sort into the folder that it was imported from, and import that again")
	}
	if _, err := os.Stat(read.Layout.Corrections); err != nil { // a named table may be gone
		read.Layout.Corrections = ""
	}
	read.Layout.Exclude = strings.Join(lists.Where(append(patternsOf(dir, own), read.Layout.Exclude), func(p string) bool { return p != "" }), ",")
	in, err := formats.FindIntake(ctx, dir, dataset.Options{Table: read.Table, Layout: read.Layout, TestSplit: read.TestSplit}, classes)
	if err == nil && in.Obstacle != "" {
		err = refusal(dir, in.Obstacle, "sort into a new folder, and add the checked photos to the set in its own form")
	}
	return Intake{in.Folder, in.Corrections}, err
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
