package formats

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// readClasses reads the folders in at as classes.
func (l *layout) readClasses(at *folder) (err error) {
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
func (l *layout) toEvaluate(at *folder) (best *folder) {
	if !l.o.Whole {
		return nil
	}
	wanted, _ := splitOf(l.o.TestSplit)
	order, lowest := []string{wanted, Test, Val, Train}, 0
	inner := l.holding(at)
	for _, f := range inner {
		split, rank := splitOf(f.name)
		if split == "" {
			return nil
		}
		value := 10*slices.Index(order, split) + rank
		if strings.EqualFold(f.name, l.o.TestSplit) {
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
			l.note("the folder %s is not used, since %s holds the test examples", f.path, best.path)
		}
	}
	return best
}

// classesIn returns the classes whose folders are in f, in bytewise order of
// their names. It returns an error if there are fewer than least.
func (l *layout) classesIn(f *folder, least int) ([]class, error) {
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
		if c.err != nil {
			return nil, c.err
		}
		if !validClass(c.name) {
			return nil, fmt.Errorf("folder %.80q in %s: a class's name has at most %d bytes of UTF-8: rename the folder", c.name, l.full(f), MaxClassName)
		}
		if i, found := at[c.name]; found {
			l.note("two folders in %s are called %s, in different bytes for the same letters, and are read as one class", l.full(f), c.name)
			classes[i].folders = append(classes[i].folders, c)
			continue
		}
		at[c.name] = len(classes)
		classes = append(classes, class{c.name, []*folder{c}})
	}
	slices.SortFunc(classes, func(a, b class) int { return strings.Compare(a.name, b.name) })
	if len(classes) < least || len(classes) > MaxClasses {
		return nil, l.wrongNumber(f, classes)
	}
	l.noteEmpty(f)
	l.noteLoose(f)
	return classes, nil
}

func (l *layout) wrongNumber(f *folder, classes []class) error {
	if len(classes) == 1 {
		found := classes[0].name
		if empty := f.withoutImages(); len(empty) > 0 {
			found += ", and no images in " + firstOf(empty)
		}
		return fmt.Errorf("%s holds only one class, %s: a network needs at least two to tell apart, each in a folder of its own", l.full(f), found)
	}
	return fmt.Errorf("%s holds %d folders of classes: at most %d are read", l.full(f), len(classes), MaxClasses)
}

// checkFolders rejects folders of images that are not folders of classes.
func (l *layout) checkFolders(f *folder, inner []*folder) error {
	const sort = "put the images of each class into a folder of its own"
	switch {
	case len(inner) == 0 && f.total == 0 && len(f.others) > 0:
		return fmt.Errorf("%s holds no images, only files such as %s: name the folder of a data set", l.full(f), f.others[0])
	case len(inner) == 0 && f.total == 0:
		return fmt.Errorf("%s holds no images: name the folder that holds the folders of classes", l.full(f))
	case len(inner) == 0:
		return fmt.Errorf("%s holds %s and no folders of classes: %s, such as %s%s; if it is one of the classes, name the folder around it",
			l.full(f), text.NumberOf(f.total, "image"), sort, filepath.Join(l.full(f), "cat"), l.table(f))
	}
	isSplit := func(c *folder) bool { split, _ := splitOf(c.name); return split != "" }
	isImage := func(c *folder) bool { return isCalled(c.name, imageWords) }
	splits := !slices.ContainsFunc(inner, func(c *folder) bool { return !isSplit(c) })
	// Inside a split, the folders of classes may have any name.
	splits = splits && !isSplit(f)
	onlyImages := !slices.ContainsFunc(inner, func(c *folder) bool { return !isImage(c) })
	besideMarkings := slices.ContainsFunc(f.folders, func(c *folder) bool { return c.total > 0 && isCalled(c.name, markingWords) })
	if !splits && !(onlyImages && (len(inner) == 1 || besideMarkings)) {
		return nil
	}
	if splits && slices.ContainsFunc(inner, l.holdsClasses) {
		return doubtSplit(fmt.Sprintf("%s holds %s and no folder that is called train", l.full(f), firstOf(namesOf(inner))), Train,
			slices.DeleteFunc(inner, func(c *folder) bool { return !l.holdsClasses(c) }))
	}
	for _, c := range inner {
		if only := l.holding(c); len(only) == 1 && len(c.images) == 0 {
			return l.wrongNumber(c, []class{{name: only[0].name}})
		}
	}
	return fmt.Errorf("%s holds images in %s, which is not the name of a class: %s, such as %s%s",
		l.full(f), firstOf(namesOf(inner)), sort, filepath.Join(l.full(inner[0]), "cat"), l.table(inner[0]))
}

// table names a file next to the images that may hold their labels.
func (l *layout) table(f *folder) string {
	for _, name := range f.others {
		switch strings.ToLower(filepath.Ext(name)) {
		case ".txt", ".json":
			return fmt.Sprintf(" (if %s has the labels, name it with --labels)", filepath.Join(f.path, name))
		}
	}
	return ""
}

// checkNested handles classes whose images are in several folders. It reads
// these as one class, unless the inner folders may be the classes.
func (l *layout) checkNested(f *folder, inner []*folder) ([]*folder, error) {
	count := map[string]int{}
	var nested []*folder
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
		return nil, l.doubtLevels(fmt.Sprintf("in %s, several folders hold folders called %s", l.full(f), firstOf(shared)), inner, false)
	case len(nested) == 1 && l.sharesClasses(nested[0], inner): // as when an archive was unpacked twice
		l.note("the folder %s is not used: it holds the same classes once more; if they are test examples, add --test-from %s", nested[0].path, platform.Quote(nested[0].path))
		return slices.DeleteFunc(inner, func(c *folder) bool { return c == nested[0] }), nil
	case len(nested) == 1 && len(inner) == 2 && len(nested[0].images) == 0:
		parts := namesOf(l.classFolders(nested[0]))
		return nil, l.doubtLevels(fmt.Sprintf("in %s, only %s holds folders of its own, %s", l.full(f), nested[0].name, firstOf(parts)), inner, false)
	case len(nested) > 0:
		l.note("the images of %s are in several folders, which are read as one class", firstOf(namesOf(nested)))
	}
	if l.deeper == nil {
		l.deeper = l.doubtDeeper(f, inner)
	}
	return inner, nil
}
