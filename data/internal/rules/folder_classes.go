package rules

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/tree"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// readClasses reads the folders in at as classes.
func (l *layout) readClasses(at *tree.Folder) (err error) {
	if l.o.TestSplit != "" {
		return fmt.Errorf("%s has no folder of training examples beside one called %s: leave out the test split", l.full(at), l.o.TestSplit)
	}
	l.train, err = l.classesIn(at, l.leastClasses())
	return err
}

// leastClasses returns the number of classes that a set needs.
func (l *layout) leastClasses() int {
	if l.o.Whole {
		return 1
	}
	return 2
}

// toEvaluate returns the split to read if a set is only evaluated and at holds nothing but
// splits. It prefers the chosen split, then test, then val. Otherwise it returns nil.
func (l *layout) toEvaluate(at *tree.Folder) (best *tree.Folder) {
	if !l.o.Whole {
		return nil
	}
	wanted, _ := dataset.SplitOf(l.o.TestSplit)
	order, lowest := []string{wanted, dataset.Test, dataset.Val, dataset.Train}, 0
	inner := l.holding(at)
	for _, f := range inner {
		split, rank := dataset.SplitOf(f.Name)
		if split == "" {
			return nil
		}
		value := 10*slices.Index(order, split) + rank
		if strings.EqualFold(f.Name, l.o.TestSplit) {
			value = -1
		}
		if len(l.holding(f)) > 0 && (best == nil || value < lowest) {
			best, lowest = f, value
		}
	}
	if best == nil || l.o.TestSplit != "" && lowest >= 10 {
		return nil
	}
	for _, f := range inner {
		if f != best {
			l.note("the folder %s is not used, since %s holds the test examples", f.Path, best.Path)
		}
	}
	return best
}

// classesIn returns the classes whose folders are in f, in bytewise order of
// their names. It returns an error if there are fewer than least.
func (l *layout) classesIn(f *tree.Folder, least int) ([]class, error) {
	inner := l.holding(f)
	if err := l.checkFolders(f, inner); err != nil {
		return nil, err
	}
	if !l.o.Nested {
		var err error
		if inner, err = l.checkNested(f, inner); err != nil {
			return nil, err
		}
	}
	var classes []class
	at := map[string]int{}
	for _, c := range inner {
		if c.Err != nil {
			return nil, c.Err
		}
		if !decode.ValidClass(c.Name) {
			return nil, fmt.Errorf("folder %.80q in %s: a class's name has at most %d bytes of UTF-8: rename the folder", c.Name, l.full(f), dataset.MaxClassName)
		}
		if i, found := at[c.Name]; found {
			l.note("two folders in %s are called %s, in different bytes for the same letters, and are read as one class", l.full(f), c.Name)
			classes[i].folders = append(classes[i].folders, c)
			continue
		}
		at[c.Name] = len(classes)
		classes = append(classes, class{c.Name, []*tree.Folder{c}})
	}
	slices.SortFunc(classes, func(a, b class) int { return strings.Compare(a.name, b.name) })
	if len(classes) < least || len(classes) > dataset.MaxClasses {
		return nil, l.wrongNumber(f, classes)
	}
	l.noteEmpty(f)
	l.noteLoose(f)
	return classes, nil
}

func (l *layout) wrongNumber(f *tree.Folder, classes []class) error {
	if len(classes) == 1 {
		found := classes[0].name
		if empty := withoutImages(f); len(empty) > 0 {
			found += ", and no images in " + dataset.FirstOf(empty)
		}
		return fmt.Errorf("%s holds only one class, %s: a network needs at least two to tell apart, each in a folder of its own", l.full(f), found)
	}
	return fmt.Errorf("%s holds %d folders of classes: at most %d are read", l.full(f), len(classes), dataset.MaxClasses)
}

// checkFolders rejects folders of images that are not folders of classes.
func (l *layout) checkFolders(f *tree.Folder, inner []*tree.Folder) error {
	const sort = "put the images of each class into a folder of its own"
	switch {
	case len(inner) == 0 && f.Total == 0 && len(f.Others) > 0:
		return fmt.Errorf("%s holds no images, only files such as %s: name the folder of a data set", l.full(f), f.Others[0])
	case len(inner) == 0 && f.Total == 0:
		return fmt.Errorf("%s holds no images: name the folder that holds the folders of classes", l.full(f))
	case len(inner) == 0:
		return fmt.Errorf("%s holds %s and no folders of classes: %s, such as %s%s; if it is one of the classes, name the folder around it",
			l.full(f), text.NumberOf(f.Total, "image"), sort, filepath.Join(l.full(f), "cat"), l.table(f))
	}
	isSplit := func(c *tree.Folder) bool { split, _ := dataset.SplitOf(c.Name); return split != "" }
	isImage := func(c *tree.Folder) bool { return isCalled(c.Name, imageWords) }
	splits := !slices.ContainsFunc(inner, func(c *tree.Folder) bool { return !isSplit(c) })
	// Inside a split, the folders of classes may have any name.
	splits = splits && !isSplit(f)
	onlyImages := !slices.ContainsFunc(inner, func(c *tree.Folder) bool { return !isImage(c) })
	besideMarkings := slices.ContainsFunc(f.Folders, func(c *tree.Folder) bool { return c.Total > 0 && isCalled(c.Name, markingWords) })
	if !splits && !(onlyImages && (len(inner) == 1 || besideMarkings)) {
		return nil
	}
	if splits && slices.ContainsFunc(inner, l.holdsClasses) {
		return doubtSplit(fmt.Sprintf("%s holds %s and no folder that is called train", l.full(f), dataset.FirstOf(namesOf(inner))), dataset.Train,
			slices.DeleteFunc(inner, func(c *tree.Folder) bool { return !l.holdsClasses(c) }))
	}
	for _, c := range inner {
		if only := l.holding(c); len(only) == 1 && len(c.Images) == 0 {
			return l.wrongNumber(c, []class{{name: only[0].Name}})
		}
	}
	return fmt.Errorf("%s holds images in %s, which is not the name of a class: %s, such as %s%s",
		l.full(f), dataset.FirstOf(namesOf(inner)), sort, filepath.Join(l.full(inner[0]), "cat"), l.table(inner[0]))
}

// table names a file next to the images that may hold their labels.
func (l *layout) table(f *tree.Folder) string {
	for _, name := range f.Others {
		switch strings.ToLower(filepath.Ext(name)) {
		case ".txt", ".json":
			return fmt.Sprintf(" (if %s has the labels, name it with --labels)", filepath.Join(f.Path, name))
		}
	}
	return ""
}

// checkNested handles classes whose images are in several folders. It reads
// these as one class, unless the inner folders may be the classes.
func (l *layout) checkNested(f *tree.Folder, inner []*tree.Folder) ([]*tree.Folder, error) {
	count := map[string]int{}
	var nested []*tree.Folder
	var shared []string
	for _, c := range inner {
		parts := l.classFolders(c)
		if len(parts) < 2 {
			continue
		}
		nested = append(nested, c)
		for _, name := range namesOf(parts) {
			if count[name]++; count[name] == 2 {
				shared = append(shared, name)
			}
		}
	}
	slices.Sort(shared)
	switch {
	case len(shared) > 1:
		return nil, l.doubtLevels(fmt.Sprintf("in %s, several folders hold folders called %s", l.full(f), dataset.FirstOf(shared)), inner, false)
	case len(nested) == 1 && l.sharesClasses(nested[0], inner): // as when an archive was unpacked twice
		l.note("the folder %s is not used: it holds the same classes once more; if they are test examples, add --test-from %s", nested[0].Path, platform.Quote(nested[0].Path))
		return slices.DeleteFunc(inner, func(c *tree.Folder) bool { return c == nested[0] }), nil
	case len(nested) == 1 && len(inner) == 2 && len(nested[0].Images) == 0:
		parts := namesOf(l.classFolders(nested[0]))
		return nil, l.doubtLevels(fmt.Sprintf("in %s, only %s holds folders of its own, %s", l.full(f), nested[0].Name, dataset.FirstOf(parts)), inner, false)
	case len(nested) > 0:
		l.note("the images of %s are in several folders, which are read as one class", dataset.FirstOf(namesOf(nested)))
	}
	if l.deeper == nil {
		l.deeper = l.doubtDeeper(f, inner)
	}
	return inner, nil
}
