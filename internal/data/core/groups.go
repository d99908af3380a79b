package core

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"convoy/internal/data/check"
	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/bounded"
	"convoy/job"
)

// allFiles returns the paths of all splits, or nil if some are unknown.
func (s *Set) allFiles() (all []string, err error) {
	for _, split := range dataset.Splits {
		files, err := s.Files(split)
		if err != nil || len(files) != s.Manifest.Len(split) {
			return nil, err
		}
		all = append(all, files...)
	}
	return all, nil
}

// noteGroups counts the held-out examples that share a group with training examples, and replaces
// the note about them.
func (s *Set) noteGroups() {
	s.forget(noteSharedGroups)
	s.Leaks.Grouped = Duplicates{}
	if len(s.groupings) == 0 || s.Manifest.TrainAll {
		return
	}
	files, _ := s.allFiles() // they were read for the groupings
	if shared := check.MostShared(s.groupings, files, s.Manifest.counts()); shared.Of != nil {
		s.Leaks.Grouped = Duplicates{shared.Val, shared.Test}
		Tell(s, notice.Detailf(noteSharedGroups, "%s, so results will look better than they are", shared.Summary()).
			Advise("%s", shared.Remedy(s.Manifest.setAside(s.Leaks.Grouped))))
	}
}

// withGroups returns the set with the groups that o names. A set that was read from its own files
// has them already.
func (s *Set) withGroups(o Options) (*Set, error) {
	column, pattern := o.Table.GroupColumn, o.Layout.GroupPattern
	if s.grouped || column == "" && pattern == "" {
		return s, nil
	}
	files, err := s.allFiles()
	if err != nil {
		return nil, err
	}
	given, notes, err := split.Given(files, s.groupings, column, pattern)
	if errors.Is(err, split.ErrNoColumn) {
		err = fmt.Errorf("its import has not kept this column: import it again with %s", split.Grouping{Column: column}.Flag())
	}
	if err != nil {
		return nil, err
	}
	with := *s
	with.groupings, with.grouped, with.separated, with.ungrouped = given, true, false, column == job.TableNone
	Tell(&with, notes...)
	with.noteGroups()
	return &with, nil
}

// groupsFile is the file of an imported set that has its groups. Like the names, they are not part
// of the content.
const groupsFile = "groups.json"

// storedGrouping has numbers in place of the groups' names, which may identify people.
type storedGrouping struct {
	split.Grouping
	First []int32 `json:"first"` // see split.Grouping.First
}

func marshalGroups(groupings []split.Grouping, files []string) ([]byte, error) {
	return json.Marshal(lists.Map(groupings, func(g split.Grouping) storedGrouping { return storedGrouping{g, g.First(files)} }))
}

func (s sharder) writeGroups(to Destination) error {
	if len(s.groupings) == 0 {
		return nil
	}
	b, err := marshalGroups(s.groupings, split.AllFiles(s.files))
	if err != nil {
		return err
	}
	return to.Put(groupsFile, b)
}

// readGroups gives an imported set its groups, if it has any.
func (s *Set) readGroups(from fs.FS, dir string) error {
	var stored []storedGrouping
	path := filepath.Join(dir, groupsFile)
	b, err := bounded.ReadFS(from, path, bounded.Large())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	files, err := s.allFiles()
	if err != nil {
		return err
	}
	if json.Unmarshal(b, &stored) != nil || slices.ContainsFunc(stored, func(g storedGrouping) bool { return len(g.First) != len(files) }) {
		return fmt.Errorf("the list of groups %s is damaged, or lacks the set's file names: remove it, or import the data set again", path)
	}
	index := make(map[string]int, len(files))
	for i, file := range files {
		index[file] = i
	}
	s.groupings = lists.Map(stored, func(g storedGrouping) split.Grouping {
		g.Of = func(file string) string { return strconv.Itoa(int(g.First[index[file]])) }
		return g.Grouping
	})
	s.noteGroups()
	return nil
}
