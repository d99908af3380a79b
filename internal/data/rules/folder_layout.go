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
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// layout lists a set of class folders. A folder is a split if it has a split's name and holds folders
// of classes. If there are no splits, the folders are the classes. Outer folders that only wrap these
// are skipped. Classes and files are in bytewise order, so the digest does not depend on the file system.
type layout struct {
	*listing
	o          dataset.Options
	known      map[string]bool // the classes, in lower case
	others     []string        // the files in classes that are not images
	pastImages bool            // a wrapper has images of its own
	// unpaired means that a folder of markings was left out although it has not one for each image.
	unpaired, keepMarkings bool
}

func newLayout(at tree.Location, o dataset.Options) *layout {
	s := &listing{List: decode.List{From: at, Root: at.Path}, labelsFrom: dataset.FolderNames, testChosen: true}
	return &layout{listing: s, o: o}
}

// findLayout lists the classes and files of top, which is a folder at a location.
func findLayout(at tree.Location, top *tree.Folder, o dataset.Options) (*layout, error) {
	l := newLayout(at, o)
	err := l.find(top)
	if all := newLayout(at, o); err != nil && l.unpaired { // classes may be called raw and mask
		all.keepMarkings, all.unclear = true, true
		if all.find(top) == nil {
			l, err = all, nil
		}
	} else if l.unpaired && !o.AsksForFolders() {
		l.ambiguities = append(l.ambiguities, &reading.Ambiguity{
			Question: "the folders of masks in " + l.Root + " are not used, but may be a class, since they do not have one file for each image",
			Choices:  []reading.Choice{ownFolderIsClass, assume(foldersAreClasses)},
		})
	}
	if n := len(l.others); n > 0 {
		l.Notes.Add(notice.Detailf("other_files", "left out %s that %s, such as %s", text.NumberOf(n, "file"), dataset.Plural(n, "is not an image", "are not images"), l.others[0]))
	}
	l.Notes = l.Notes.Unique()
	return l, err
}

func (l *layout) find(at *tree.Folder) error {
	if train, err := l.trainIn(at); err != nil {
		return err
	} else if train != nil {
		return l.addSplits(at, train)
	}
	inner := l.holding(at)
	if only := l.toEvaluate(inner); only != nil {
		l.o.TestSplit = ""
		return l.find(only)
	}
	if wraps := len(inner) == 1 && len(at.Images) <= min(tree.MaxPreviews, inner[0].Total/2); wraps && len(l.holding(inner[0])) > 0 {
		l.pastImages = l.pastImages || len(at.Images) > 0
		l.noteLeft(at)
		return l.find(inner[0])
	}
	if l.o.TestSplit != "" {
		return fmt.Errorf("%s has no folder of training examples beside one called %s: leave out the test split", l.full(at), l.o.TestSplit)
	}
	return l.addTraining(at, l.o.Whole)
}

// full returns a folder's path including the root, for messages.
func (l *layout) full(f *tree.Folder) string { return filepath.Join(l.Root, f.Path) }

// holding returns the folders in f that hold images. It leaves out masks and other markings that lie
// next to a folder of the images themselves.
func (l *layout) holding(f *tree.Folder) []*tree.Folder {
	inner := lists.Where(f.Folders, func(f *tree.Folder) bool { return f.Total > 0 || f.Err != nil })
	images := called(inner, imageWords)
	if len(images) == 0 || l.keepMarkings || len(images)+len(called(inner, markingWords)) < len(inner) {
		return inner
	}
	for _, f := range called(inner, markingWords) {
		l.Notes.Add(notice.Notef("unused_masks", "folders called %s are not used: they are next to the folder of the images", f.Name))
		l.unpaired = l.unpaired || f.Total != totalOf(images)
	}
	return images
}

func called(folders []*tree.Folder, w words) []*tree.Folder {
	return lists.Where(folders, func(f *tree.Folder) bool { return w.spell(f.Name) })
}

func namesOf(folders []*tree.Folder) []string {
	return lists.Map(folders, func(f *tree.Folder) string { return f.Name })
}

// within returns the folder that directly holds the classes of f: f itself or a folder inside it. A
// single inner folder is a wrapper unless it has the name of one of the classes, which are in lower case.
func (l *layout) within(f *tree.Folder, classes map[string]bool) *tree.Folder {
	if inner := l.holding(f); len(inner) == 1 && len(f.Images) == 0 && !classes[strings.ToLower(inner[0].Name)] {
		return l.within(inner[0], classes)
	}
	return f
}

// classFolders returns the folders that are the classes if f is a split.
func (l *layout) classFolders(f *tree.Folder) []*tree.Folder { return l.holding(l.within(f, nil)) }

// holdsClasses reports whether f may be a split.
func (l *layout) holdsClasses(f *tree.Folder) bool { return len(l.classFolders(f)) > 1 }

// hasLabels reports whether the images of a held-out folder are in folders of classes. A single folder
// that is not named after a class does not count.
func (l *layout) hasLabels(f *tree.Folder) bool {
	inner := l.holding(l.within(f, l.known))
	return len(inner) > 1 || len(inner) == 1 && l.known[strings.ToLower(inner[0].Name)]
}

// sharesClasses reports whether all classes in f have the name of one of others.
func (l *layout) sharesClasses(f *tree.Folder, others []*tree.Folder) bool {
	names := setOf(namesOf(others))
	return !slices.ContainsFunc(l.classFolders(f), func(c *tree.Folder) bool { return !names[c.Name] })
}

func splitOf(f *tree.Folder) string {
	split, _ := dataset.SplitOf(f.Name)
	return split
}

// named returns the folders whose names most surely mean the first of the splits that any of them means.
func named(folders []*tree.Folder, splits ...string) []*tree.Folder {
	for _, want := range splits {
		byRank := map[int][]*tree.Folder{}
		for _, f := range folders {
			if split, rank := dataset.SplitOf(f.Name); split == want && want != "" {
				byRank[rank] = append(byRank[rank], f)
			}
		}
		if len(byRank) > 0 {
			return byRank[slices.Min(slices.Collect(maps.Keys(byRank)))]
		}
	}
	return nil
}

// forTest returns the folders that --test-split chooses, or without it those of the first of the splits.
func (l *layout) forTest(folders []*tree.Folder, splits ...string) []*tree.Folder {
	if l.o.TestSplit == "" {
		return named(folders, splits...)
	}
	if chosen := lists.Where(folders, func(f *tree.Folder) bool { return strings.EqualFold(f.Name, l.o.TestSplit) }); chosen != nil {
		return chosen
	}
	wanted, _ := dataset.SplitOf(l.o.TestSplit) // validation is val
	return named(folders, text.If(slices.Contains(splits, wanted), wanted))
}

// trainIn returns the folder of training examples in at, or nil if at holds no splits. A folder without
// a split's name is accepted if all others hold test examples of the same classes, as with rps and
// rps-test-set.
func (l *layout) trainIn(at *tree.Folder) (*tree.Folder, error) {
	splits := lists.Where(at.Folders, func(f *tree.Folder) bool { return l.holdsClasses(f) && !markingWords.spell(f.Name) })
	train, unnamed := named(splits, dataset.Train), lists.Where(splits, func(f *tree.Folder) bool { return splitOf(f) == "" })
	heldOut := lists.Find(splits, func(f *tree.Folder) bool { return isHeldOut(splitOf(f)) })
	switch {
	case len(train) == 1:
		return train[0], nil
	case len(train) > 1:
		return nil, whichFolders(fmt.Sprintf("%s holds several folders of training examples, %s", l.full(at), few(namesOf(train))), dataset.Train, train)
	case heldOut != nil && len(unnamed) == 1 && l.sharesClasses(unnamed[0], l.classFolders(heldOut)):
		return unnamed[0], nil
	}
	return nil, nil
}

// toEvaluate returns the split to read if a set is only evaluated and all its folders are splits, or nil.
func (l *layout) toEvaluate(folders []*tree.Folder) *tree.Folder {
	if !l.o.Whole || slices.Contains(lists.Map(folders, splitOf), "") {
		return nil
	}
	best := l.forTest(lists.Where(folders, func(f *tree.Folder) bool { return len(l.holding(f)) > 0 }), dataset.Test, dataset.Val, dataset.Train)
	if best == nil {
		return nil
	}
	for _, f := range besides(folders, best[0]) {
		l.Notes.Add(notice.Notef("unused_folder", "the folder %s is not used, since %s holds the test examples", f.Path, best[0].Path))
	}
	return best[0]
}

// besides returns a list without some of its elements.
func besides[T comparable](all []T, some ...T) []T {
	return lists.Where(all, func(e T) bool { return !slices.Contains(some, e) })
}

// addSplits lists the folder train, and the other splits next to it.
func (l *layout) addSplits(at, train *tree.Folder) error {
	if err := l.addTraining(l.within(train, nil), false); err != nil {
		return err
	}
	others := lists.Where(at.Folders, func(f *tree.Folder) bool { return f != train && f.Total > 0 })
	labelled := lists.Where(others, l.hasLabels)
	switch test := l.forTest(labelled, dataset.Test, dataset.Val); {
	case len(test) == 0 && l.o.TestSplit != "":
		return fmt.Errorf("%s has no folder of classes that is called %s: the folders there are %s", l.full(at), l.o.TestSplit, few(namesOf(at.Folders)))
	case len(test) > 1:
		return whichFolders(fmt.Sprintf("%s holds several folders of test examples, %s", l.full(at), few(namesOf(test))), dataset.Test, test)
	case len(test) == 1:
		if err := l.addHeldOut(test[0], dataset.Test); err != nil {
			return err
		}
		l.TestFolder, others = test[0].Path, besides(others, test[0])
		if val := named(besides(labelled, test[0]), dataset.Val); val != nil && splitOf(test[0]) != dataset.Val {
			l.addVal(val[0])
			others = besides(others, val[0])
		}
	}
	var unnamed []*tree.Folder
	for _, f := range others {
		switch split := splitOf(f); {
		case split == dataset.Train:
			l.Notes.Add(notice.Notef("unused_folder", "the folder %s is not used, since %s holds the training examples", f.Path, train.Path))
		case split == "" && l.known[strings.ToLower(f.Name)]:
			l.Notes.Add(notice.Notef(dataset.BesideSplits, "the folder %s is not used: it is a class beside the splits", f.Path).Advise("move its images into %s", l.within(train, nil).Path))
		case split == "":
			unnamed = append(unnamed, f)
			l.Notes.Add(notice.Notef("unused_folder", "the folder %s is not used: it is called neither train nor test", f.Path))
		case !l.hasLabels(f):
			l.Notes.Add(notice.Notef("unused_folder", "the folder %s is not used: its images are not in folders of the classes that train has", f.Path))
		default:
			l.Notes.Add(notice.Notef("unused_folder", "the folder %s is not used, since %s holds the test examples", f.Path, l.TestFolder).Advise("--test-split %s chooses it", platform.Quote(f.Name)))
		}
	}
	l.noteLeft(at)
	l.suspectUnused(unnamed, named(at.Folders, dataset.Test, dataset.Val) == nil)
	return nil
}

// addVal lists the validation examples, or notes why not.
func (l *layout) addVal(f *tree.Folder) {
	if l.o.NoVal {
		l.Notes.Add(notice.Notef("unused_folder", "the folder %s is not used: %s", f.Path, dataset.WithoutVal))
	} else if err := l.addHeldOut(f, dataset.Val); err != nil {
		l.Notes.Add(notice.Notef(dataset.UnknownClass, "the folder %s is not used: %v", f.Path, err))
		l.unfitVal = f.Path
	} else {
		l.ValFolder = f.Path
	}
}

// noteLeft names the folders in f that hold no images, and the images that lie in f itself.
func (l *layout) noteLeft(f *tree.Folder) {
	switch empty := withoutImages(f); {
	case len(empty) == 1:
		l.Notes.Add(notice.Notef("empty_folder", "the folder %s is not used: it holds no images", empty[0]))
	case len(empty) > 1:
		l.Notes.Add(notice.Notef("empty_folder", "%d folders are not used, since they hold no images: %s", len(empty), few(empty)))
	}
	if n := len(f.Images); n > 0 {
		l.Notes.Add(notice.Notef(dataset.NoClass, "%s beside the folders of classes %s not used, such as %s", text.NumberOf(n, "image"), dataset.Plural(n, "is", "are"), filepath.Join(f.Path, f.Images[0])))
	}
}

func withoutImages(f *tree.Folder) []string {
	return pathsOf(lists.Where(f.Folders, func(f *tree.Folder) bool { return f.Total == 0 && f.Err == nil && !f.Emptied }))
}
