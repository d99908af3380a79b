package core

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"convoy/data/internal/dataset"
	"convoy/data/internal/split"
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
			return d.UnlabelledDir != "" && err == nil && filepath.IsLocal(below)
		})...)
	}
	return rest
}

// UnreadableUnlabelled counts the files that WithUnlabelled could not read for a set.
func UnreadableUnlabelled(s *Set, unreadable []string) []LeftOut {
	return dataset.LeftOutSkipped(dataset.UnreadableUnlabelled, unreadable, s.Manifest.Train, nil)
}

// leftOutFile is the file of an imported set that counts the images that its import has left out. Like
// the names, it is not part of the content.
const leftOutFile = "left-out.json"

func (s sharder) writeLeftOut(to Destination) error {
	if len(s.files.LeftOut) == 0 {
		return nil
	}
	b, err := json.Marshal(s.files.LeftOut)
	if err != nil {
		return err
	}
	return to.Put(leftOutFile, b)
}

func (s *Set) readLeftOut(from fs.FS, dir string) error {
	path := filepath.Join(dir, leftOutFile)
	b, err := fs.ReadFile(from, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	absurd := func(l LeftOut) bool { return l.Images < 1 || l.Images > dataset.MaxExamples }
	if json.Unmarshal(b, &s.LeftOut) != nil || slices.ContainsFunc(s.LeftOut, absurd) {
		return fmt.Errorf("the count of left-out images %s is damaged: remove it, or import the data set again", path)
	}
	for i := range s.LeftOut {
		s.LeftOut[i].Imported = true
	}
	return nil
}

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
