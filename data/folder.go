package data

import (
	"context"
	"fmt"
	"path/filepath"

	"convoy/internal/text/printable"
)

// A folder of images is ROOT/train/CLASS/FILE and ROOT/test/CLASS/FILE, or
// ROOT/CLASS/FILE. People name and wrap these folders in many ways, which
// layout.go handles. Classes are in bytewise order of their names, and examples
// in bytewise order of class and file. So the digest depends on the content,
// not on the file system's order.

// FormatFolder is the format of folders of images.
const FormatFolder = "folder"

var folderFormat = format{name: FormatFolder, files: "folders of classes with pictures", detect: isImages, read: readImages}

// isImages reports whether the folder holds folders, which may be classes.
func isImages(at place) bool { return len(at.folders) > 0 }

func readImages(ctx context.Context, _ string, at place, o Options) (source, error) {
	s, err := readFolder(ctx, at.path, o)
	if kind := boxes(at); err != nil && kind != "" {
		return source{}, fmt.Errorf("%s is a set for finding objects, with %s's labels: classes are learned from a folder of pictures for each class", at.path, kind)
	}
	return s, err
}

// file is an image file of a set. path is relative to the root.
type file struct {
	path  string
	class int
}

// readFolder finds the classes and files in root and reads the header of every
// image.
func readFolder(ctx context.Context, root string, o Options) (source, error) {
	s, err := findFolder(ctx, root, o)
	if err != nil {
		return source{}, printed(err)
	}
	found, err := s.scan(ctx, o)
	return found, printed(err)
}

// findFolder finds the classes and files in root.
func findFolder(ctx context.Context, root string, o Options) (*scanned, error) {
	top, notes, err := listFolder(ctx, root, o.Progress)
	if err != nil {
		return nil, err
	}
	l, err := findLayout(root, top, o)
	if err != nil {
		return nil, err
	}
	s := &scanned{root: root, testFolder: l.testFolder, notes: append(notes, l.notes...)}
	var others []string
	for i, c := range l.train {
		s.classes = append(s.classes, c.name)
		others = append(others, s.add(l, c, i)...)
	}
	s.train = len(s.files)
	for i, c := range l.test {
		others = append(others, s.add(l, c, i)...)
	}
	if n := len(s.files); n > maxExamples {
		return nil, fmt.Errorf("%s holds %d files: at most %d are read", root, n, maxExamples)
	}
	if n := len(others); n > 0 {
		s.notes = append(s.notes, printable.Text(fmt.Sprintf("left out %s that %s no image, such as %s", amount(n, "file"), verb(n, "is", "are"), others[0])))
	}
	return s, nil
}

// add lists the images of a class and returns its files that are not images.
func (s *scanned) add(l *layout, c class, number int) (others []string) {
	var walk func(f *folder)
	walk = func(f *folder) {
		for _, name := range f.images {
			s.files = append(s.files, file{filepath.Join(f.path, name), number})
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
