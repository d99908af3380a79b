package core

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/lists"
	"convoy/internal/system/bounded"
	"convoy/internal/text/printable"
	"convoy/job"
)

// LeftOut counts the Images of a set's folder that are not among its examples for one Reason. Its String
// is for people.
type LeftOut = dataset.LeftOut

// IsPart reports whether a reason of LeftOut is for channels, pages or frames of images that are examples.
func IsPart(reason string) bool { return dataset.IsPart(reason) }

// StillLeftOut returns the counts without the images that train a job with this source as unlabelled ones.
func StillLeftOut(all []LeftOut, d job.Source) (rest []LeftOut) {
	for _, l := range all {
		rest = append(rest, l.Without(func(file string) bool {
			below, err := filepath.Rel(d.UnlabelledDir, filepath.Join(d.Dir, file))
			return d.UnlabelledDir != "" && l.Reason != dataset.UnreadFormat && err == nil && filepath.IsLocal(below)
		})...)
	}
	return rest
}

// Unfamiliar is the reason for the unlabelled examples that a teacher keeps out during the training.
const Unfamiliar = dataset.Unfamiliar

// These are the reasons for the images of a set's own splits that depend on the training.
const (
	LeakedTest       = dataset.LeakedTest
	LeakedValidation = dataset.LeakedValidation
)

// FactOf returns the words that follow a number of images that are left out for a reason, or "" if it is unknown.
func FactOf(reason string) string { return dataset.FactOf(reason) }

// IsMisplaced reports whether a reason is for images that were clearly meant to train.
func IsMisplaced(reason string) bool { return reason == dataset.BesideSplits }

// UnreadableUnlabelled counts the files that WithUnlabelled could not read for a set, for Set.LeftOut.
func UnreadableUnlabelled(s *Set, unreadable []string) []LeftOut {
	counts := dataset.LeftOutSkipped(dataset.UnreadableUnlabelled, unreadable, s.Manifest.Train, nil)
	for i := range counts { // the account has them by these names
		counts[i].Files = lists.Find(s.provenance.passed, func(l LeftOut) bool { return l.Reason == dataset.UnreadableUnlabelled }).Files
	}
	return counts
}

// These files of an imported set count the images that its import has left out with a caution, and name all that
// it has left out. Like the names of the examples, they are not part of the content.
const (
	leftOutFile      = "left-out.json"
	leftOutNamesFile = "left-out-names.json"
)

func (s sharder) writeLeftOut(to Destination) error {
	var told Set
	told.setLeftOut(s.files.LeftOut)
	names := map[string][]string{}
	eachLeftOut(s.files.LeftOut, func(file, reason string) {
		names[reason] = append(names[reason], printable.Lines(file)) // JSON would lose bytes that are not UTF-8
	})
	put := func(name string, n int, content any) error {
		b, err := json.Marshal(content)
		if err != nil || n == 0 {
			return err
		}
		return to.Put(name, b)
	}
	return cmp.Or(put(leftOutFile, len(told.LeftOut), told.LeftOut), put(leftOutNamesFile, len(names), names))
}

func (s *Set) readLeftOut(from fs.FS, dir string) error {
	read := func(name string, into any, absurd func() bool) error {
		path := filepath.Join(dir, name)
		b, err := bounded.ReadFS(from, path, bounded.Large())
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err == nil && (json.Unmarshal(b, into) != nil || absurd()) {
			return fmt.Errorf("the list of left-out images %s is damaged: remove it, or import the data set again", path)
		}
		return err
	}
	var names map[string][]string
	err := cmp.Or(read(leftOutNamesFile, &names, func() bool { return len(names) > maxReasons }), read(leftOutFile, &s.LeftOut, func() bool {
		return slices.ContainsFunc(s.LeftOut, func(l LeftOut) bool { return l.Images < 1 || l.Images > dataset.MaxExamples })
	}))
	for i, l := range s.LeftOut {
		n := min(max(l.Images, 0), len(names[l.Reason]))
		s.LeftOut[i].Imported, s.LeftOut[i].Files = true, names[l.Reason][:n]
		if n > 0 {
			names[l.Reason] = names[l.Reason][n:]
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(names)) {
		s.provenance.passed = append(s.provenance.passed, dataset.LeftOutFiles(reason, names[reason])...)
	}
	return err
}

// maxReasons keeps a set's account within what a job may have.
const maxReasons = 100

// SpentClasses counts the classes that the validation and the test split lack because their images have
// trained an earlier model.
func SpentClasses(s *Set) Duplicates { return s.spent }

// spentClasses is SpentClasses for one split of a set that is being made.
func (s sharder) spentClasses(name string) int {
	roles := s.roles[Train]
	if roles == nil {
		return 0
	}
	spent := map[int32]bool{}
	for i, label := range s.files.Train.Labels[:min(len(roles), s.files.Train.Len())] {
		for _, class := range s.about.ClassesOf(int(label)) {
			if roles[i] == split.Trained {
				spent[class] = true
			}
		}
	}
	for _, label := range s.files.Split(name).Labels {
		for _, class := range s.about.ClassesOf(int(label)) {
			delete(spent, class)
		}
	}
	return len(spent)
}
