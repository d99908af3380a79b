package reading

import (
	"fmt"

	"convoy/job"
)

// BadNumbers is the error of a table that has the columns of the targets, but cells that cannot be read.
// The reading fits such a set, so no other one may take its place.
type BadNumbers struct{ Err error }

func (e BadNumbers) Error() string { return e.Err.Error() }

func (e BadNumbers) Unwrap() error { return e.Err }

// forClasses returns the parts of r that only make sense if the labels are classes.
func (r Reading) forClasses() (c Reading) {
	c.LabelColumn, c.Separator, c.Spelling = r.LabelColumn, r.Separator, r.Spelling
	c.PresenceColumn, c.Uncertain = r.PresenceColumn, r.Uncertain
	if r.LabelColumn == r.TargetColumn { // the target answers a question about that column
		c.LabelColumn = ""
	}
	if r.Blank != job.MarkSkip {
		c.Blank = r.Blank
	}
	return c
}

// ReadsPaths reports whether r takes the labels from the names of folders or files, and not from a table.
func (r Reading) ReadsPaths() bool { return r.Path == job.TableNone || r.LabelPattern != "" }

// checkTargets returns an error if other flags contradict --target-column.
func (r Reading) checkTargets() error {
	if others := r.forClasses(); r.TargetColumn != "" && others != (Reading{}) {
		return fmt.Errorf("--target-column reads numbers, but `%s` is for classes: leave out one of them", others)
	}
	return nil
}

// withoutContradictions removes the flags of r that given rules out, by asking for numbers or for classes.
func (r Reading) withoutContradictions(given Reading) Reading {
	leavesTable := given.ReadsPaths() && !r.ReadsPaths()
	if given.forClasses() != (Reading{}) || leavesTable {
		r.TargetColumn = ""
	}
	own, fields := r.forClasses(), r.Fields()
	own.LabelColumn = r.LabelColumn
	if r.TargetColumn == "" { // these flags have described classes
		own.Unlabelled, own.LabelPattern = r.Unlabelled, r.LabelPattern
		if r.Path == job.TableNone {
			own.Path = r.Path
		}
	}
	for i, f := range own.Fields() {
		if *f.Value != "" && given.TargetColumn != "" {
			*fields[i].Value = ""
		}
	}
	return r
}
