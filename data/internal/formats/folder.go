package formats

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/data/imagefile"
	"convoy/data/internal/sheet"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// A folder of images is ROOT/SPLIT/CLASS/FILE with train, val and test, or
// ROOT/CLASS/FILE. People name and wrap these folders in many ways, which
// layout.go handles. Classes are in bytewise order of their names, and examples
// in bytewise order of class and file. So the digest depends on the content,
// not on the file system's order.

// Folder is the format of folders of images.
const Folder = "folder"

var folderFormat = format{name: Folder, files: "folders of classes with images", detect: isImages, read: readImages, images: true}

// isImages reports whether the folder holds folders, which may be classes.
func isImages(at place) bool { return len(at.folders) > 0 }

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
	storage, mounts := storageNames(s.classes), v.at.tree.mounts
	stored, _ := s.count(func(f *file) bool {
		return storage[f.label] || len(mounts) > 1 && sheet.IsNumber(s.classes[f.label]) && mounts[v.at.join(filepath.Dir(f.path))] != nil
	})
	return 2*stored <= len(s.files) && len(s.classes) > 1
}

// listFolders lists the images in folders of classes. Each source of a split has its own.
func (v *inventory) listFolders(o Options) (*listing, error) {
	if len(v.sources) == 0 {
		return findFolder(v.at, v.top, o)
	}
	apart, folders := setOf(lists.Map(v.sources, func(s source) string { return s.path })), v.top.byPath()
	var parts []*listing
	o.Whole = true
	for _, from := range append([]source{{}}, v.sources...) {
		f := v.prune(folders[from.path], noClass, func(path string) bool { return apart[path] })
		if f.total == 0 {
			continue
		}
		s, err := findFolder(v.at, f, o)
		if from.detected && len(parts) > 0 && (err != nil || !slices.Contains(merge(parts).classes, s.classes[0])) {
			parts[0].notes = append(parts[0].notes, fmt.Sprintf("the folder %s is not used: its images are not in folders of the classes", f.path))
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
	if split, _ := splitOf(filepath.Base(s.testFolder)); split != Val {
		return
	}
	for i, f := range s.files {
		if f.split == Test {
			s.files[i].split = Val
		}
	}
}

// explainFolder replaces an error if the folder holds a set of another kind.
func explainFolder(at place, err error) error {
	if kind := boxes(at); kind != "" {
		return fmt.Errorf("%s is a set for object detection, with %s's labels: classes are learned from a folder of images for each class", at.path, kind)
	}
	if !hasImages(at, maxWrappers) && !slices.ContainsFunc(at.files, imagefile.HasEnding) {
		return cmp.Or(notRead(at, maxWrappers), err)
	}
	return err
}

// findFolder finds the classes and files in root, which top lists.
func findFolder(root place, top *folder, o Options) (*listing, error) {
	l, err := findLayout(root.path, top, o)
	if err != nil {
		return nil, err
	}
	s := &listing{from: root, root: root.path, testFolder: l.testFolder, valFolder: l.valFolder, notes: l.notes}
	s.labelsFrom, s.testChosen, s.deeper = "the folder names", true, l.deeper
	var others []string
	for _, c := range l.train {
		s.classes = append(s.classes, c.name)
	}
	for at, classes := range [][]class{l.train, l.val, l.test} {
		for i, c := range classes {
			others = append(others, s.add(l, c, file{split: Splits[at], label: i})...)
		}
	}
	if n := len(others); n > 0 {
		s.notes = append(s.notes, fmt.Sprintf("left out %s that %s, such as %s", text.NumberOf(n, "file"), plural(n, "is not an image", "are not images"), others[0]))
	}
	return s, nil
}

// add lists the images of a class and returns its files that are not images.
func (s *listing) add(l *layout, c class, like file) (others []string) {
	var walk func(f *folder)
	walk = func(f *folder) {
		for _, name := range f.images {
			like.path = filepath.Join(f.path, name)
			s.files = append(s.files, like)
		}
		for _, name := range f.others {
			others = append(others, filepath.Join(f.path, name))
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
