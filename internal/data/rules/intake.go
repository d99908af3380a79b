package rules

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/labels"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// An Intake says where a new image must lie to train. The zero value is for a folder without a set.
type Intake struct {
	Folder     string // that has the class folders of the training images, below the set's folder
	LabelsFrom string // as in dataset.Set, if no such folder gives the labels
}

// FindIntake lists a set for new images of some classes. Where several readings fit the files, the classes decide.
// A reading that has none of them counts only if it has found class folders in splits: any folder of photos has some reading.
func FindIntake(ctx context.Context, at tree.Location, o tree.Request, classes []string) Intake {
	v := newInventory(at, o)
	s, err := v.with(reading.Reading{}).find(ctx)
	readings := []*listing{s}
	if question, is := errors.AsType[*reading.Ambiguity](err); is {
		readings = lists.Map(question.Choices, func(c reading.Choice) *listing { return v.listingWith(ctx, c.Add) })
	} else if err != nil {
		flags, _ := v.onlyCaseTable(ctx)
		readings[0] = v.listingWith(ctx, flags)
	}
	wanted := setOf(lists.Map(classes, labels.Fold))
	var other Intake
	for _, s := range lists.Where(readings, func(s *listing) bool { return s != nil }) {
		shares := slices.ContainsFunc(s.Classes, func(class string) bool { return wanted[labels.Fold(class)] })
		if folder, found := s.classFolder(); found && (shares || s.TestFolder != "") {
			return Intake{Folder: folder}
		} else if shares && s.labelsFrom != dataset.FolderNames && other.LabelsFrom == "" {
			other.LabelsFrom = s.labelsFrom
		}
	}
	return other
}

// listingWith returns nil if the flags give no listing.
func (v *inventory) listingWith(ctx context.Context, add reading.Reading) *listing {
	s, err := v.with(add).find(ctx)
	if err != nil {
		return nil
	}
	return s
}

// classFolder returns the folder whose subfolders label the training images. Of several, it returns the first.
func (s *listing) classFolder() (folder string, found bool) {
	if s.labelsFrom != dataset.FolderNames {
		return "", false
	}
	train := listing{List: decode.List{Files: lists.Where(s.Files, func(f decode.File) bool { return f.Split == dataset.Train })}}
	if len(train.Files) == 0 {
		return "", false
	}
	// A wrapper may have a class's name, but it is around all classes.
	first, separator := train.Files[0], string(filepath.Separator)
	folder = train.around()
	for part := range strings.SplitSeq(filepath.Dir(first.Path[len(folder):]), separator) {
		if labels.Fold(part) == labels.Fold(s.Classes[first.Label]) {
			return filepath.Clean(folder), true
		}
		folder = filepath.Join(folder, part)
	}
	return "", false
}
