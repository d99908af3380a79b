package rules

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/data/imagefile"
	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/sheet"
	"convoy/data/internal/tree"
	"convoy/data/internal/unread"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// namesClasses reports whether the folders are so clearly the classes of a set to train on that the
// customary reading ignores tables.
func (v *inventory) namesClasses() bool {
	o := v.o.Options
	o.Whole = false // which takes any folder of images for a class
	l, err := findLayout("", v.top, o)
	return err == nil && !l.pastImages
}

// proposeFolders reads the folders as classes.
func (v *inventory) proposeFolders() (*proposal, error) {
	s, err := v.listFolders(v.o.Options)
	if err != nil {
		return nil, err
	}
	p := s.proposal(labelsIn(job.TableNone))
	p.customary, p.plausible = len(v.sources) > 0 || len(v.usualTables()) == 0 || v.namesClasses(), v.namesLikeClasses(s)
	p.firm = p.plausible
	if !p.customary {
		s.reading, s.departs = p.flags, true
	}
	return p, nil
}

// namesLikeClasses reports whether most images lie in folders that are neither named like storage nor
// numbered archives, as train/0.tar is.
func (v *inventory) namesLikeClasses(s *listing) bool {
	storage, mounts := storageNames(s.Classes), v.at.Tree.Mounts
	stored, _ := s.Count(func(f *decode.File) bool {
		return storage[f.Label] || len(mounts) > 1 && sheet.IsNumber(s.Classes[f.Label]) && mounts[v.at.Join(filepath.Dir(f.Path))] != nil
	})
	return 2*stored <= len(s.Files) && len(s.Classes) > 1
}

// listFolders lists the images in folders of classes. Each source of a split has its own.
func (v *inventory) listFolders(o dataset.Options) (*listing, error) {
	if len(v.sources) == 0 {
		return findFolder(v.at, v.top, o)
	}
	apart, folders := setOf(lists.Map(v.sources, func(s source) string { return s.path })), v.top.ByPath()
	var parts []*listing
	o.Whole = true
	for _, from := range append([]source{{}}, v.sources...) {
		f := v.prune(folders[from.path], noClass, func(path string) bool { return apart[path] })
		if f.Total == 0 {
			continue
		}
		s, err := findFolder(v.at, f, o)
		if from.detected && len(parts) > 0 && (err != nil || !slices.Contains(merge(parts).Classes, s.Classes[0])) {
			parts[0].Notes = append(parts[0].Notes, fmt.Sprintf("the folder %s is not used: its images are not in folders of the classes", f.Path))
			continue
		} else if err != nil {
			return nil, err
		}
		s.restoreVal()
		parts = append(parts, s)
	}
	if len(parts) == 0 {
		return findFolder(v.at, v.top, o) // which says that there are no images
	}
	return merge(parts), nil
}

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
func explainFolder(at tree.Place, err error) error {
	if kind := unread.Boxes(at); kind != "" {
		return fmt.Errorf("%s is a set for object detection, with %s's labels: classes are learned from a folder of images for each class", at.Path, kind)
	}
	if !tree.HasImages(at, tree.MaxWrappers) && !slices.ContainsFunc(at.Files, imagefile.HasEnding) {
		return cmp.Or(unread.Error(at, tree.MaxWrappers), err)
	}
	return err
}

// findFolder finds the classes and files in root, which top lists.
func findFolder(root tree.Place, top *tree.Folder, o dataset.Options) (*listing, error) {
	l, err := findLayout(root.Path, top, o)
	if err != nil {
		return nil, err
	}
	s := &listing{List: decode.List{From: root, Root: root.Path, TestFolder: l.testFolder, ValFolder: l.valFolder, Notes: l.notes}}
	s.labelsFrom, s.testChosen, s.deeper = "the folder names", true, l.deeper
	var others []string
	for _, c := range l.train {
		s.Classes = append(s.Classes, c.name)
	}
	for at, classes := range [][]class{l.train, l.val, l.test} {
		for i, c := range classes {
			others = append(others, s.add(l, c, decode.File{Split: dataset.Splits[at], Label: i})...)
		}
	}
	if n := len(others); n > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("left out %s that %s, such as %s", text.NumberOf(n, "file"), dataset.Plural(n, "is not an image", "are not images"), others[0]))
	}
	return s, nil
}

// add lists the images of a class and returns its files that are not images.
func (s *listing) add(l *layout, c class, like decode.File) (others []string) {
	var walk func(f *tree.Folder)
	walk = func(f *tree.Folder) {
		for _, name := range f.Images {
			like.Path = filepath.Join(f.Path, name)
			s.Files = append(s.Files, like)
		}
		for _, name := range f.Others {
			others = append(others, filepath.Join(f.Path, name))
		}
		for _, inner := range l.holding(f) {
			walk(inner)
		}
	}
	for _, f := range c.folders {
		walk(f)
	}
	return others
}
