package rules

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/data/internal/tree"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// class is a class of a folder of images.
type class struct {
	name string // composed
	// folders hold the class's images. There are several if their names differ
	// in bytes but are the same text. There are none if the class has no test
	// examples.
	folders []*tree.Folder
}

// layout says which folders of a set hold its examples. A folder is a split if
// it has a split's name and holds folders of classes. If there are no splits,
// the folders are the classes. Outer folders that only wrap these are skipped.
type layout struct {
	root                  string
	o                     dataset.Options
	train, val, test      []class // the same classes; val and test are nil if no folder holds them
	testFolder, valFolder string  // paths below the root
	notes                 []string
	noted                 map[string]bool
	known                 map[string]bool // the classes of train, in lower case
	pastImages            bool            // a wrapper has images of its own
	deeper                *reading.Doubt  // as in listing
}

func newLayout(root string, o dataset.Options) *layout {
	return &layout{root: root, o: o, noted: map[string]bool{}}
}

func findLayout(root string, top *tree.Folder, o dataset.Options) (*layout, error) {
	l := newLayout(root, o)
	for at := top; ; {
		train, err := l.trainIn(at)
		if err != nil {
			return nil, err
		}
		if train != nil {
			return l, l.readSplits(at, train)
		}
		if only := l.toEvaluate(at); only != nil {
			at, l.o.TestSplit = only, ""
			continue
		}
		inner := l.holding(at)
		if len(inner) != 1 || len(at.Images) > min(tree.MaxPreviews, inner[0].Total/2) || len(l.holding(inner[0])) == 0 {
			return l, l.readClasses(at)
		}
		l.pastImages = l.pastImages || len(at.Images) > 0
		l.noteLoose(at)
		l.noteEmpty(at)
		at = inner[0]
	}
}

// full returns a folder's path including the root, for messages.
func (l *layout) full(f *tree.Folder) string { return filepath.Join(l.root, f.Path) }

// note adds a sentence to the notes, unless they already contain it.
func (l *layout) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !l.noted[text] {
		l.notes, l.noted[text] = append(l.notes, text), true
	}
}

// holding returns the folders in f that hold images. It leaves out masks and
// other markings that lie next to a folder of the images themselves.
func (l *layout) holding(f *tree.Folder) []*tree.Folder {
	inner := slices.DeleteFunc(slices.Clone(f.Folders), func(f *tree.Folder) bool { return f.Total == 0 && f.Err == nil })
	isMarking := func(f *tree.Folder) bool { return isCalled(f.Name, markingWords) }
	isImage := func(f *tree.Folder) bool { return isCalled(f.Name, imageWords) }
	if !slices.ContainsFunc(inner, isImage) || slices.ContainsFunc(inner, func(f *tree.Folder) bool { return !isImage(f) && !isMarking(f) }) {
		return inner
	}
	return slices.DeleteFunc(inner, func(f *tree.Folder) bool {
		if isMarking(f) {
			l.note("folders called %s are not used: they are next to the folder of the images", f.Name)
		}
		return isMarking(f)
	})
}

// within returns the folder that directly holds the classes of f: f itself or a
// folder inside it. If isClass accepts the name of a single inner folder, that
// folder is a class and not a wrapper.
func (l *layout) within(f *tree.Folder, isClass func(name string) bool) *tree.Folder {
	for {
		inner := l.holding(f)
		if len(inner) != 1 || len(f.Images) > 0 || isClass(inner[0].Name) {
			return f
		}
		f = inner[0]
	}
}

func noClass(string) bool { return false }

// holdsClasses reports whether f may be a split.
func (l *layout) holdsClasses(f *tree.Folder) bool { return len(l.classFolders(f)) > 1 }

// classFolders returns the folders that are the classes if f is a split.
func (l *layout) classFolders(f *tree.Folder) []*tree.Folder { return l.holding(l.within(f, noClass)) }

// trainIn returns the folder of training examples in at, or nil if at holds no
// splits. A folder without a split's name is accepted if all others hold test
// examples of the same classes, as with rps and rps-test-set.
func (l *layout) trainIn(at *tree.Folder) (*tree.Folder, error) {
	var train, other, heldOut []*tree.Folder
	best := 3
	for _, f := range at.Folders {
		split, rank := dataset.SplitOf(f.Name)
		switch {
		case !l.holdsClasses(f) || isCalled(f.Name, markingWords):
		case split == "":
			other = append(other, f)
		case split != dataset.Train:
			heldOut = append(heldOut, f)
		case rank < best:
			train, best = []*tree.Folder{f}, rank
		case rank == best:
			train = append(train, f)
		}
	}
	switch {
	case len(train) == 1:
		return train[0], nil
	case len(train) > 1:
		return nil, doubtSplit(fmt.Sprintf("%s holds several folders of training examples, %s", l.full(at), dataset.FirstOf(namesOf(train))), dataset.Train, train)
	case len(heldOut) > 0 && len(other) == 1 && l.sharesClasses(other[0], l.classFolders(heldOut[0])):
		return other[0], nil
	}
	return nil, nil
}

// sharesClasses reports whether all classes in f have the name of one of others.
func (l *layout) sharesClasses(f *tree.Folder, others []*tree.Folder) bool {
	names := setOf(namesOf(others))
	return !slices.ContainsFunc(l.classFolders(f), func(c *tree.Folder) bool { return !names[c.Name] })
}

func namesOf(folders []*tree.Folder) []string {
	return lists.Map(folders, func(f *tree.Folder) string { return f.Name })
}

// readSplits finds the classes in the folder train, and the other splits next
// to it.
func (l *layout) readSplits(at, train *tree.Folder) (err error) {
	if l.train, err = l.classesIn(l.within(train, noClass), 2); err != nil {
		return err
	}
	l.known = setOf(lists.Map(l.train, func(c class) string { return strings.ToLower(c.name) }))
	chosen, others := l.chooseTest(at, train)
	if l.o.TestSplit != "" && len(chosen) == 0 {
		return fmt.Errorf("%s has no folder of classes that is called %s: the folders there are %s", l.full(at), l.o.TestSplit, dataset.FirstOf(namesOf(at.Folders)))
	}
	if len(chosen) > 1 {
		return doubtSplit(fmt.Sprintf("%s holds several folders of test examples, %s", l.full(at), dataset.FirstOf(namesOf(chosen))), dataset.Test, chosen)
	}
	if len(chosen) == 1 {
		if l.test, err = l.heldOut(chosen[0]); err != nil {
			return err
		}
		l.testFolder, others = chosen[0].Path, l.readVal(chosen[0], others)
	}
	for _, f := range others {
		switch split, _ := dataset.SplitOf(f.Name); {
		case split == dataset.Train:
			l.note("the folder %s is not used, since %s holds the training examples", f.Path, train.Path)
		case split == "":
			l.note("the folder %s is not used: it is called neither train nor test", f.Path)
		case !l.hasLabels(f):
			l.note("the folder %s is not used: its images are not in folders of the classes that train has", f.Path)
		default:
			l.note("the folder %s is not used, since %s holds the test examples: --test-split %s chooses it", f.Path, chosen[0].Path, platform.Quote(f.Name))
		}
	}
	l.noteEmpty(at)
	l.noteLoose(at)
	return nil
}

// chooseTest returns the folder next to train that holds the test examples, or
// several if they match equally well. It also returns the other folders with
// images. It prefers test to val, and a split's own name to other names.
func (l *layout) chooseTest(at, train *tree.Folder) (chosen, others []*tree.Folder) {
	const never = 100
	best := never
	wanted, _ := dataset.SplitOf(l.o.TestSplit) // validation is val
	for _, f := range at.Folders {
		if f == train || f.Total == 0 {
			continue
		}
		split, value := dataset.SplitOf(f.Name)
		if split == dataset.Val {
			value += 10
		}
		switch want := l.o.TestSplit; {
		case want != "" && strings.EqualFold(f.Name, want):
			value = -1
		case split == "" || split == dataset.Train || want != "" && split != wanted:
			value = never
		}
		if value == never || !l.hasLabels(f) || value > best {
			others = append(others, f)
			continue
		}
		if value < best {
			others, chosen, best = append(others, chosen...), nil, value
		}
		chosen = append(chosen, f)
	}
	return chosen, others
}

// isClass reports whether the training examples have a class with this name.
func (l *layout) isClass(name string) bool {
	return l.known[strings.ToLower(name)]
}

// hasLabels reports whether the images of a held-out folder are in folders of
// classes. A single folder that is not named after a class does not count.
func (l *layout) hasLabels(f *tree.Folder) bool {
	inner := l.holding(l.within(f, l.isClass))
	return len(inner) > 1 || len(inner) == 1 && l.isClass(inner[0].Name)
}

// readVal takes the validation examples from one of the unused folders, unless those are the test
// examples. It prefers the split's own name. It returns the folders that are left to explain.
func (l *layout) readVal(test *tree.Folder, unused []*tree.Folder) []*tree.Folder {
	if split, _ := dataset.SplitOf(test.Name); split == dataset.Val {
		return unused
	}
	var val *tree.Folder
	best := 0
	for _, f := range unused {
		if split, rank := dataset.SplitOf(f.Name); split == dataset.Val && l.hasLabels(f) && (val == nil || rank < best) {
			val, best = f, rank
		}
	}
	if val == nil {
		return unused
	}
	if l.o.NoVal {
		l.note("the folder %s is not used: %s", val.Path, dataset.WithoutVal)
	} else if classes, err := l.heldOut(val); err != nil {
		l.note("the folder %s is not used: %v", val.Path, err)
	} else {
		l.val, l.valFolder = classes, val.Path
	}
	return slices.DeleteFunc(unused, func(f *tree.Folder) bool { return f == val })
}

// heldOut finds the folders in f of each class of the training examples.
func (l *layout) heldOut(f *tree.Folder) ([]class, error) {
	found, err := l.classesIn(l.within(f, l.isClass), 1)
	if err != nil {
		return nil, err
	}
	classes, left, trained := make([]class, len(l.train)), map[string][]*tree.Folder{}, setOf(lists.Map(l.train, func(c class) string { return c.name }))
	otherCase := map[string]string{} // Windows and macOS treat names as equal that differ only in case
	for _, c := range slices.Backward(found) {
		left[c.name] = c.folders
		if !trained[c.name] {
			otherCase[strings.ToLower(c.name)] = c.name
		}
	}
	var missing, renamed []string
	for i, c := range l.train {
		name := c.name
		if other := otherCase[strings.ToLower(name)]; left[name] == nil && left[other] != nil {
			name, renamed = other, append(renamed, other+" as "+name)
		} else if left[name] == nil {
			missing = append(missing, name)
		}
		classes[i] = class{c.name, left[name]}
		delete(left, name)
	}
	if len(renamed) > 0 {
		l.note("the classes in %s differ in letter case: read %s", f.Path, dataset.FirstOf(renamed))
	}
	if len(left) > 0 {
		only := slices.Sorted(maps.Keys(left))
		text := "only " + f.Name + " has " + dataset.FirstOf(only)
		if len(missing) > 0 {
			text = "only the training examples have " + dataset.FirstOf(missing) + "; " + text
		}
		return nil, fmt.Errorf("the classes in %s differ: %s: give the folders of a class the same name, or leave out the folders that are not classes with --exclude", l.full(f), text)
	}
	if len(missing) > 0 {
		l.note("%s has no images of %s: the accuracy says nothing about them", f.Path, dataset.FirstOf(missing))
	}
	return classes, nil
}

// noteLoose adds a note about the images that lie in f itself.
func (l *layout) noteLoose(f *tree.Folder) {
	if n := len(f.Images); n > 0 {
		l.note("%s beside the folders of classes %s not used, such as %s", text.NumberOf(n, "image"), dataset.Plural(n, "is", "are"), filepath.Join(f.Path, f.Images[0]))
	}
}

// noteEmpty adds a note about the folders in f that hold no images.
func (l *layout) noteEmpty(f *tree.Folder) {
	switch empty := withoutImages(f); {
	case len(empty) == 1:
		l.note("the folder %s is not used: it holds no images", empty[0])
	case len(empty) > 1:
		l.note("%d folders are not used, since they hold no images: %s", len(empty), dataset.FirstOf(empty))
	}
}

// withoutImages returns the paths of the folders in f that hold no images.
func withoutImages(f *tree.Folder) (paths []string) {
	for _, inner := range f.Folders {
		if inner.Total == 0 && inner.Err == nil && !inner.Emptied {
			paths = append(paths, inner.Path)
		}
	}
	return paths
}
