package rules

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
)

// classesIn returns the folders in f by their class. A class has several if their names differ in bytes
// but are the same text.
func (l *layout) classesIn(f *tree.Folder, oneSuffices bool) (map[string][]*tree.Folder, error) {
	inner := l.holding(f)
	if err := l.checkFolders(f, inner); err != nil {
		return nil, err
	} else if !l.o.Nested {
		inner = l.checkNested(f, inner)
	}
	classes := map[string][]*tree.Folder{}
	for _, c := range inner {
		if c.Err != nil {
			return nil, c.Err
		} else if !decode.ValidClass(c.Name) {
			return nil, fmt.Errorf("folder %.80q in %s: a class's name has at most %d bytes of UTF-8: rename the folder", c.Name, l.full(f), dataset.MaxClassName)
		}
		if classes[c.Name] = append(classes[c.Name], c); len(classes[c.Name]) > 1 {
			l.Notes.Add(notice.Notef("merged_spellings", "two folders in %s are called %s, in different bytes for the same letters, and are read as one class", l.full(f), c.Name))
		}
	}
	if len(classes) == 1 && !oneSuffices {
		return nil, l.onlyOne(f, inner[0].Name)
	}
	l.noteLeft(f)
	return classes, nil
}

func (l *layout) onlyOne(f *tree.Folder, class string) error {
	if empty := withoutImages(f); len(empty) > 0 {
		class += ", and no images in " + few(empty)
	}
	return fmt.Errorf("%s holds only one class, %s: a network needs at least two to tell apart, each in a folder of its own", l.full(f), class)
}

// checkFolders rejects folders of images that are not folders of classes.
func (l *layout) checkFolders(f *tree.Folder, inner []*tree.Folder) error {
	sort := func(in *tree.Folder) string {
		advice := "put the images of each class into a folder of its own, such as " + filepath.Join(l.full(in), "cat")
		table := lists.Find(in.Others, isAnyText)
		return advice + text.If(table != "", fmt.Sprintf(" (if %s has the labels, name it with --labels)", filepath.Join(in.Path, table)))
	}
	// Inside a split, the folders of classes may have any name.
	splits := splitOf(f) == "" && !slices.Contains(lists.Map(inner, splitOf), "")
	hasMarkings := totalOf(called(f.Folders, markingWords)) > 0
	images := len(called(inner, imageWords)) == len(inner) && (len(inner) == 1 || hasMarkings)
	wrapper := lists.Find(inner, func(c *tree.Folder) bool { return len(c.Images) == 0 && len(l.holding(c)) == 1 })
	switch {
	case len(inner) == 0 && f.Total == 0 && len(f.Others) > 0:
		return fmt.Errorf("%s holds no images, only files such as %s: name the folder of a data set", l.full(f), f.Others[0])
	case len(inner) == 0 && f.Total == 0:
		return fmt.Errorf("%s holds no images: name the folder that holds the folders of classes", l.full(f))
	case len(inner) == 0:
		return fmt.Errorf("%s holds %s and no folders of classes: %s; if it is one of the classes, name the folder around it", l.full(f), text.NumberOf(f.Total, "image"), sort(f))
	case !splits && !images:
		return nil
	case splits && slices.ContainsFunc(inner, l.holdsClasses):
		return whichFolders(fmt.Sprintf("%s holds %s and no folder that is called train", l.full(f), few(namesOf(inner))), dataset.Train, lists.Where(inner, l.holdsClasses))
	case wrapper != nil:
		return l.onlyOne(wrapper, l.holding(wrapper)[0].Name)
	}
	return fmt.Errorf("%s holds images in %s, which is not the name of a class: %s", l.full(f), few(namesOf(inner)), sort(inner[0]))
}

// addTraining lists the folders in f as the classes.
func (l *layout) addTraining(f *tree.Folder, oneSuffices bool) error {
	classes, err := l.classesIn(f, oneSuffices)
	l.Classes = slices.Sorted(maps.Keys(classes))
	l.known = setOf(lists.Map(l.Classes, strings.ToLower))
	for label, name := range l.Classes {
		l.add(classes[name], decode.File{Split: dataset.Train, Label: label})
	}
	return err
}

// addHeldOut lists the folders in f of each class of the training examples, or nothing.
func (l *layout) addHeldOut(f *tree.Folder, split string) error {
	left, err := l.classesIn(l.within(f, l.known), true)
	if err != nil {
		return err
	}
	l.matchWidths(left)
	otherCase, trained := map[string]string{}, setOf(l.Classes) // Windows and macOS treat names as equal that differ only in case
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(left))) {
		if !trained[name] {
			otherCase[strings.ToLower(name)] = name
		}
	}
	var missing, renamed []string
	classes := lists.Map(l.Classes, func(name string) []*tree.Folder {
		if other := otherCase[strings.ToLower(name)]; left[name] == nil && left[other] != nil {
			name, renamed = other, append(renamed, other+" as "+name)
		} else if left[name] == nil {
			missing = append(missing, name)
		}
		defer delete(left, name)
		return left[name]
	})
	if len(left) > 0 {
		return fmt.Errorf("the classes in %s differ: %sonly %s has %s: give the folders of a class the same name, or leave out the folders that are not classes with --exclude",
			l.full(f), text.If(len(missing) > 0, "only the training examples have "+few(missing)+"; "), f.Name, few(slices.Sorted(maps.Keys(left))))
	}
	if len(renamed) > 0 {
		l.Notes.Add(notice.Notef("merged_spellings", "the classes in %s differ in letter case: read %s", f.Path, few(renamed)))
	}
	if len(missing) > 0 {
		l.Notes.Add(notice.Detailf("untested_classes", "%s has no images of %s: the accuracy says nothing about them", f.Path, few(missing)))
	}
	for label, folders := range classes {
		l.add(folders, decode.File{Split: split, Label: label})
	}
	return nil
}

// add lists the images in and below the folders of a class.
func (l *layout) add(folders []*tree.Folder, like decode.File) {
	for _, f := range folders {
		for _, name := range f.Images {
			like.Path = filepath.Join(f.Path, name)
			l.Files = append(l.Files, like)
		}
		for _, name := range f.Others {
			if _, told := f.Kinds[name]; !told {
				l.others = append(l.others, filepath.Join(f.Path, name))
			}
		}
		l.add(l.holding(f), like)
	}
}
