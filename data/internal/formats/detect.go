package formats

import (
	"fmt"
	"slices"
	"strings"

	"convoy/data/imagefile"
)

// Detect returns the name of the format that Read would find, or "".
func Detect(dir, want string) string {
	_, f, _ := detect(dir, want)
	return f.name
}

// detect finds a set's files, in dir or in folders inside it, and their format.
// For a folder of images it returns dir itself, because that reader searches
// the inner folders with its own rules.
func detect(dir, want string) (place, format, error) {
	root, err := placeOf(dir)
	if err != nil {
		return place{}, format{}, err
	}
	list := slices.Clone(formats)
	if want != "" && want != Auto {
		list = slices.DeleteFunc(list, func(f format) bool { return f.name != want })
	}
	found := find(root, slices.DeleteFunc(slices.Clone(list), func(f format) bool { return f.name == Folder }), maxWrappers)
	if slices.ContainsFunc(found, func(l located) bool { return l.format.loose && l.format.name != want }) && hasImages(root, maxWrappers) {
		found = slices.DeleteFunc(found, func(l located) bool { return l.format.loose })
	}
	switch {
	case len(found) == 1:
		return found[0].at, found[0].format, nil
	case len(found) > 1:
		var names []string
		for _, f := range found {
			names = append(names, f.at.path)
		}
		return place{}, format{}, fmt.Errorf("%s holds several data sets: name the folder of one of them: %s", dir, firstOf(names))
	case len(list) == 1 && list[0].name == want: // its reader reports what is missing
		return root, list[0], nil
	case root.named == "" && isImages(root):
		return root, folderFormat, nil
	}
	if err := notRead(root); err != nil {
		return place{}, format{}, err
	}
	if root.named == "" && slices.ContainsFunc(root.files, imagefile.HasEnding) { // the reader of folders reports that the folders of classes are missing
		return root, folderFormat, nil
	}
	var files []string
	for _, f := range formats {
		files = append(files, f.files)
	}
	return place{}, format{}, fmt.Errorf("%s holds no set: want %s, or what `coordinator data import` wrote", dir, strings.Join(files, ", "))
}

// located is a place and the format of its files.
type located struct {
	at     place
	format format
}

// find looks for a set at a place. If there is none, it looks in the folders there, down
// to the given depth.
func find(at place, list []format, depth int) (found []located) {
	for _, f := range list {
		if f.detect(at) {
			return []located{{at, f}}
		}
	}
	if depth == 0 || len(at.folders) > maxWrapped {
		return nil
	}
	for _, name := range at.folders {
		// A folder that cannot be listed is skipped. If nothing else is found, the reader
		// of folders of images reports why.
		if inner, err := placeOf(at.join(name)); err == nil {
			found = append(found, find(inner, list, depth-1)...)
		}
	}
	return found
}

// hasImages reports whether a folder inside a place holds pictures, down to
// the given depth.
func hasImages(at place, depth int) bool {
	if depth == 0 {
		return false
	}
	return slices.ContainsFunc(at.folders, func(name string) bool {
		inner, err := placeOf(at.join(name))
		return err == nil && (slices.ContainsFunc(inner.files, imagefile.HasEnding) || hasImages(inner, depth-1))
	})
}
