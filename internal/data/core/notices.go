package core

import (
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// These name the notes that another split outdates.
const (
	noteTogether     = "duplicates_together"
	noteSharedGroups = "shared_groups"
	noteNearCopies   = "near_copies"
)

// Tell adds notices to a set. Cautions become its Warnings, so an import stores them and a job's result
// repeats them.
func Tell(s *Set, notices ...notice.Notice) {
	notes := slices.Clip(s.notes) // copies of the set share both lists
	for _, n := range notices {
		if !n.Weight.IsCaution() {
			notes.Add(n)
		} else if !slices.Contains(CautionsOf(s.Warnings), n) {
			s.Warnings = append(slices.Clip(s.Warnings), reading.WarningOf(n))
		}
	}
	s.notes = notes.Unique()
	s.Notes = s.notes.Lines()
}

// toldBy returns a set that has only the Notes and Warnings of files.
func toldBy(files dataset.Set) *Set {
	s := &Set{Warnings: files.Warnings}
	Tell(s, files.Notes...)
	return s
}

// forget removes the notes with these names.
func (s *Set) forget(names ...string) {
	s.notes = s.notes.Without(names...)
	s.Notes = s.notes.Lines()
}

// NotesOf returns the records of a set's Notes. A note on images that s.LeftOut counts is a detail, because
// they have a caution of their own.
func NotesOf(s *Set) notice.List {
	counted := LeftOutReasons(s)
	return lists.Map(s.notes, func(n notice.Notice) notice.Notice { return n.DetailIf(slices.Contains(counted, n.Name)) })
}

// LeftOutReasons returns the reasons in s.LeftOut, which are the names of the notes on the same images.
func LeftOutReasons(s *Set) []string {
	return lists.Map(s.LeftOut, func(l LeftOut) string { return l.Reason })
}

// CautionsOf returns the records of warnings, for a command that has read their set.
func CautionsOf(warnings []Warning) notice.List { return lists.Map(warnings, Warning.Notice) }
