package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/data/imagefile"
	"convoy/internal/text"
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

// readImages reads folders of classes. If the folders are not classes, a table may have the labels.
func readImages(ctx context.Context, at place, o request) (Set, error) {
	l := &labelled{at: at, o: o}
	if o.asksForTable() {
		return l.read(ctx)
	}
	if err := l.list(ctx); err != nil {
		return Set{}, err
	}
	var tables []string
	if !o.asksForFolders() {
		tables = tablesIn(l.top, tableDepth)
	}
	var unlabelled noTables
	if len(tables) > 0 && !namesClasses(l.top, o.Options) {
		if set, err := l.read(ctx); !errors.As(err, &unlabelled) {
			return set, err
		}
	}
	s, err := findFolder(at, l.top, tables, o.Options)
	if err != nil {
		if unlabelled.error != nil {
			err = fmt.Errorf("%w. Without a table: %w", unlabelled, err)
		}
		return Set{}, explainFolder(at, err)
	}
	s.notes, o.TestSplit = append(l.notes, s.notes...), "" // the layout has chosen it
	set, err := readListed(ctx, s, o)
	if err != nil {
		return Set{}, explainFolder(at, err)
	}
	return set, nil
}

// namesClasses reports whether the folders in top are the classes of a set to train on.
func namesClasses(top *folder, o Options) bool {
	o.Whole = false // which takes any folder of images for a class
	_, err := findLayout("", top, o)
	return err == nil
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

// findFolder finds the classes and files in root, which top lists. It notes the tables beside them.
func findFolder(root place, top *folder, tables []string, o Options) (*listing, error) {
	l, err := findLayout(root.path, top, o)
	if err != nil {
		return nil, err
	}
	s := &listing{from: root, root: root.path, testFolder: l.testFolder, valFolder: l.valFolder, notes: l.notes}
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
	s.noteTables(tables, others)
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
