package formats

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/data/imagefile"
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

func readImages(ctx context.Context, at place, o request) (set Set, err error) {
	s, err := findFolder(ctx, at, o.Options)
	if err == nil {
		o.TestSplit = "" // the layout has chosen it
		set, err = readListed(ctx, s, o)
	}
	if kind := boxes(at); err != nil && kind != "" {
		return Set{}, fmt.Errorf("%s is a set for object detection, with %s's labels: classes are learned from a folder of images for each class", at.path, kind)
	}
	if err != nil && !hasImages(at, maxWrappers) && !slices.ContainsFunc(at.files, imagefile.HasEnding) {
		err = cmp.Or(notRead(at, maxWrappers), err)
	}
	return set, err
}

// findFolder finds the classes and files in root.
func findFolder(ctx context.Context, root place, o Options) (*listing, error) {
	top, notes, err := listFolder(ctx, root, o.Begin(StageList, 0))
	if err != nil {
		return nil, err
	}
	l, err := findLayout(root.path, top, o)
	if err != nil {
		return nil, err
	}
	s := &listing{from: root, root: root.path, testFolder: l.testFolder, valFolder: l.valFolder, notes: append(notes, l.notes...)}
	var others []string
	for _, c := range l.train {
		s.classes = append(s.classes, c.name)
	}
	for at, classes := range [][]class{l.train, l.val, l.test} {
		for i, c := range classes {
			others = append(others, s.add(l, c, file{split: splitOrder[at], label: i})...)
		}
	}
	if n := len(others); n > 0 {
		s.notes = append(s.notes, fmt.Sprintf("left out %s that %s, such as %s", amount(n, "file"), plural(n, "is not an image", "are not images"), others[0]))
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
