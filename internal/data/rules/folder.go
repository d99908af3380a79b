package rules

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// listFolders lists the images in folders of classes. Each source of a split has its own.
func (v *inventory) listFolders() (*listing, error) {
	o := v.o.Options
	if len(v.splitFolders) == 0 || v.top.Total == 0 {
		l, err := findLayout(v.at, v.top, o)
		if err != nil {
			return nil, err
		}
		return l.listing, nil
	}
	apart, folders := setOf(lists.Map(v.splitFolders, func(s splitFolder) string { return s.path })), v.top.ByPath()
	var parts []*listing
	o.Whole = true
	for _, from := range append([]splitFolder{{}}, v.splitFolders...) {
		f := v.prune(folders[from.path], none, func(path string) bool { return apart[path] })
		if f.Total == 0 {
			continue
		}
		l, err := findLayout(v.at, f, o)
		if from.detected && len(parts) > 0 && (err != nil || !slices.Contains(merge(parts).Classes, l.Classes[0])) {
			parts[0].Notes.Add(notice.Notef("unused_folder", "the folder %s is not used: its images are not in folders of the classes", f.Path))
			continue
		} else if err != nil {
			return nil, err
		}
		l.restoreVal()
		parts = append(parts, l.listing)
	}
	return merge(parts), nil
}

func none(string) bool { return false }

// restoreVal undoes the use of a validation folder for the test, since a source may have test examples.
func (s *listing) restoreVal() {
	if split, _ := dataset.SplitOf(filepath.Base(s.TestFolder)); split != dataset.Val {
		return
	}
	for i, f := range s.Files {
		if f.Split == dataset.Test {
			s.Files[i].Split = dataset.Val
		}
	}
}

// explainFolder replaces an error if the folder holds a set of another kind.
func explainFolder(at tree.Location, err error) error {
	if kind := BoxFormat(at); kind != "" {
		return fmt.Errorf("%s is a set for object detection, with %s's labels: classes are learned from a folder of images for each class", at.Path, kind)
	}
	if !tree.HasImages(at, tree.MaxWrappers) && !slices.ContainsFunc(at.Files, imagefile.HasEnding) && !tree.HasPassed(at, imagefile.Further, 2*tree.MaxWrappers) {
		return cmp.Or(UnreadFormError(at, tree.MaxWrappers), err)
	}
	return err
}
