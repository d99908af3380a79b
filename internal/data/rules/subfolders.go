package rules

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/job"
)

// A class has all images below its folder, as for torchvision. But the subfolders may be the classes,
// and the outer folders splits, storage or the folders of a repository.

// nesting describes the subfolders of class folders.
type nesting struct {
	outer, nested, inner []*tree.Folder // the classes, those with several subfolders, and these
	count                map[string]int // of each name of a subfolder
	shared               []string       // the names that recur
}

func (l *layout) nestingOf(outer []*tree.Folder) nesting {
	n := nesting{outer: outer, count: map[string]int{}}
	for _, c := range outer {
		if parts := l.classFolders(c); len(parts) > 1 {
			n.nested, n.inner = append(n.nested, c), append(n.inner, parts...)
		}
	}
	for _, f := range n.inner {
		n.count[f.Name]++
	}
	n.shared = lists.Where(slices.Sorted(maps.Keys(n.count)), func(name string) bool { return n.count[name] > 1 })
	return n
}

func totalOf(folders []*tree.Folder) (images int) {
	for _, f := range folders {
		images += f.Total
	}
	return images
}

// checkNested returns the folders in f that are classes, and records the ambiguities about them.
func (l *layout) checkNested(f *tree.Folder, outer []*tree.Folder) []*tree.Folder {
	n := l.nestingOf(outer)
	if len(n.nested) == 1 && l.sharesClasses(n.nested[0], outer) { // as when an archive was unpacked twice
		test := reading.Choice{Meaning: "it is for the test", Add: reading.Reading{Layout: job.Layout{TestFrom: filepath.ToSlash(n.nested[0].Path)}}}
		class := reading.Choice{Meaning: "it is a class", Add: levels(depth(outer[0]), depth(outer[0]))}
		l.ambiguities = append(l.ambiguities, &reading.Ambiguity{
			Question: fmt.Sprintf("the folder %s holds the same classes once more", n.nested[0].Path),
			Choices:  []reading.Choice{test, class, ignoring("it holds no examples", n.nested[0].Path)},
			Remote:   repeatsImages(n.nested[0], besides(outer, n.nested[0])),
		})
		return besides(outer, n.nested[0])
	}
	alone := len(n.nested) == 1 && len(n.nested[0].Images) == 0
	oneOfTwo := alone && len(outer) == 2
	l.unclear = l.unclear || len(n.shared) > 1 || oneOfTwo
	if len(n.nested) > 0 {
		l.Notes.Add(notice.Notef("nested_folders", "the images of %s are in several folders, which are read as one class", few(namesOf(n.nested))))
	}
	for _, c := range besides(outer, n.nested...) { // a small split may have only one class
		if only := l.holding(c); len(only) == 1 && len(c.Images) == 0 && n.count[only[0].Name] > 0 && len(n.shared) == 0 {
			n.nested, n.shared, alone = append(n.nested, c), []string{only[0].Name}, false
		}
	}
	var question string
	stops, likely := false, false
	rest := f.Total - totalOf(n.nested)
	restAreFigures := rest <= 2*tree.MaxPreviews && 50*rest <= f.Total
	switch {
	case len(n.shared) > 1:
		recurring := lists.Where(n.inner, func(c *tree.Folder) bool { return n.count[c.Name] > 1 })
		stored := areNumbered(n.shared) && !n.mayBeSplits() && !areNumbered(namesOf(outer))
		question, stops = "several folders hold folders called "+few(n.shared), most(totalOf(recurring), totalOf(n.nested)) && !minor(totalOf(recurring), f.Total) && !stored
		likely = most(len(lists.Where(recurring, l.holdsClasses)), len(recurring)) // the classes may lie still deeper
	case alone && (restAreFigures || l.holdsSplits(n.nested[0])): // a set in a repository
		question, stops = fmt.Sprintf("only %s holds several folders, %s", n.nested[0].Name, few(namesOf(n.inner))), true
	default:
		if question = l.mayHoldClasses(&n); question == "" {
			return outer
		}
		likely = n.innerAreLikely()
	}
	if stops || likely && len(l.ambiguities) == 0 {
		l.ambiguities = append(l.ambiguities, &reading.Ambiguity{Question: fmt.Sprintf("in %s, %s", l.full(f), question), Choices: n.choices(), Stops: stops})
	}
	return outer
}

// repeatsImages reports whether a folder has nearly all images of some others again, by their classes and names. Splits may
// number their files alike, but they differ in size.
func repeatsImages(f *tree.Folder, others []*tree.Folder) bool {
	key := func(path string) string { return filepath.Join(filepath.Base(filepath.Dir(path)), filepath.Base(path)) }
	own, repeated := setOf(lists.Map(slices.Collect(f.ImagePaths()), key)), 0
	for _, other := range others {
		for path := range other.ImagePaths() {
			if own[key(path)] {
				repeated++
			}
		}
	}
	return nearlyAll(repeated, max(f.Total, totalOf(others)))
}

// outerAreStorage reports whether the names of the outer folders only count or store the images.
func (n nesting) outerAreStorage() bool {
	return areNumbered(namesOf(n.outer)) || !slices.Contains(namedLikeStorage(namesOf(n.outer)), false)
}

// innerAreLikely reports whether the subfolders are about as likely to be the classes as the outer folders. They are
// not if they hold few of the images, or if they have numbers in their names, as patients and slides do.
func (n nesting) innerAreLikely() bool {
	named := lists.Where(n.inner, func(f *tree.Folder) bool { return !hasDigit(f.Name) })
	return n.outerAreStorage() || most(totalOf(named), totalOf(n.outer))
}

// mayBeSplits reports whether the outer folders are few, and of unlike sizes, as splits mostly are.
func (n nesting) mayBeSplits() bool {
	sizes := lists.Map(n.outer, func(f *tree.Folder) int { return f.Total })
	return len(sizes) <= len(byNeed) && 4*slices.Max(sizes) > 5*slices.Min(sizes)
}

// repeatNames reports whether the first two of a few subfolders have images of the same names, as masks do.
func (n nesting) repeatNames() bool {
	stems := setOf(lists.Map(n.inner[0].Images, withoutEnding))
	repeated := lists.Where(n.inner[1].Images, func(name string) bool { return stems[withoutEnding(name)] })
	return len(n.count) <= len(byNeed) && most(len(repeated), len(stems))
}

// holdsSplits reports whether f has a folder of training examples with folders of classes, or only splits.
func (l *layout) holdsSplits(f *tree.Folder) bool {
	train, _ := l.trainIn(l.within(f, nil)) // several are no clear set
	return train != nil || !slices.Contains(lists.Map(l.classFolders(f), splitOf), "")
}

// mayHoldClasses describes a class whose subfolders may be the real classes, or returns "". Numbered
// subfolders only store images, unless the outer folders are numbered too.
func (l *layout) mayHoldClasses(n *nesting) string {
	storage := n.outerAreStorage()
	for _, c := range n.outer {
		parts := l.classFolders(c)
		if only := l.within(c, nil); len(parts) == 0 && storage && only.Name != c.Name && !imageWords.spell(only.Name) {
			parts, n.inner = []*tree.Folder{only}, append(n.inner, only)
		}
		named := len(parts) > 1 && !areNumbered(namesOf(parts))
		if most(totalOf(parts), c.Total) && (storage || named) {
			return fmt.Sprintf("the folder %s holds %s, which may be classes", c.Name, few(namesOf(parts)))
		}
	}
	return ""
}

// depth returns the number of folders around f below the set's folder.
func depth(f *tree.Folder) int { return strings.Count(f.Path, string(filepath.Separator)) }

// levels returns the pattern that takes labels from the names of the folders from one depth to another.
func levels(from, to int) reading.Reading {
	return labelsBy("^" + strings.Repeat("[^/]+/", from) + "(" + strings.Repeat("[^/]+/", to-from) + "[^/]+)/")
}

func pathsOf(folders []*tree.Folder) []string {
	return lists.Map(folders, func(f *tree.Folder) string { return f.Path })
}

var ownFolderIsClass = reading.Choice{Meaning: "each image's own folder is its class", Add: labelsBy(`([^/]+)/[^/]+$`)}

// choices returns what two levels of folders may mean, the likeliest first.
func (n nesting) choices() (choices []reading.Choice) {
	top, below := depth(n.outer[0]), depth(n.inner[0])
	add := func(meaning string, flags reading.Reading) {
		choices = append(choices, reading.Choice{Meaning: meaning, Add: flags})
	}
	only := func(keep *tree.Folder) {
		patterns := lists.Map(besides(n.outer, keep), func(f *tree.Folder) string { return "./" + strings.Repeat("*/", top) + tree.Literal(f.Name) }) // in every split
		add("only "+keep.Name+" holds examples", tree.Excluding(strings.Join(patterns, ",")))
	}
	fewFolders, outsideSplits := len(n.outer) <= mostChoices, folderPart(filepath.Dir(n.outer[0].Path)).split == ""
	if len(n.nested) == 1 && fewFolders && most(n.nested[0].Total, totalOf(n.outer)) {
		only(n.nested[0])
	}
	outer := assume(reading.Choice{Meaning: "the outer folders are the classes", Add: levels(top, top)})
	if !n.mayBeSplits() && !areNumbered(namesOf(n.outer)) {
		choices = append(choices, outer)
	}
	if portions := portionsOfFolders(n.nested); len(n.shared) > 0 && outsideSplits {
		free := byNeed
		if slices.ContainsFunc(n.outer, func(f *tree.Folder) bool { return n.count[f.Name] > 0 }) { // the other folders train
			free = byNeed[1:]
		}
		if len(portions) > 1 && len(portions) <= len(free)+1 {
			choices = append(choices, splitChoices(portions, free, reading.Reading{})...)
		}
	}
	for inner := below; inner > top; inner-- {
		add("the inner folders are the classes", levels(inner, inner))
	}
	choices = append(choices, ownFolderIsClass, outer)
	if len(n.shared) == 0 {
		return choices
	}
	for i := 0; i < len(n.shared) && n.repeatNames(); i++ {
		patterns := lists.Map(besides(n.shared, n.shared[i]), func(name string) string { return "./" + strings.Repeat("*/", below) + tree.Literal(name) })
		add("the outer folders are the classes, and only their folders "+n.shared[i]+" hold examples", tree.Excluding(strings.Join(patterns, ",")))
	}
	add("both names make up a class", levels(top, below))
	for i := 0; i < len(n.nested) && fewFolders; i++ {
		only(n.nested[i])
	}
	inner := lists.Map(n.shared[:min(len(n.shared), len(byNeed))], func(name string) portion {
		return portion{name, strings.Repeat("*/", below) + tree.Literal(name), totalOf(lists.Where(n.inner, func(f *tree.Folder) bool { return f.Name == name }))}
	})
	hasLargest := slices.ContainsFunc(inner, func(p portion) bool { return most(p.size, totalOf(n.inner)) })
	if len(n.count) <= len(byNeed) && outsideSplits && hasLargest && areSplitLike(n.shared) { // each class has the splits
		splits := splitChoices(inner, byNeed, levels(top, top))
		choices = append(choices, splits[:min(len(splits), 2)]...)
	}
	return choices
}

// whichFolders asks which of several folders hold the examples of a split.
func whichFolders(question, split string, folders []*tree.Folder) error {
	d := &reading.Ambiguity{Question: question}
	add := func(meaning string, from ...*tree.Folder) {
		c := reading.Choice{Meaning: meaning + " " + purposes[split]}
		*sourceFlag(&c.Add.Layout, split) = exactly(pathsOf(from))
		d.Choices = append(d.Choices, c)
	}
	add("all of them are", folders...)
	for _, f := range folders[:min(len(folders), mostChoices)] {
		add("only "+f.Name+" is", f)
	}
	return d
}

// suspectUnused looks at the folders beside the training folder that are not read. They may be splits.
// Without any split beside it, the training folder may itself be a class.
func (l *layout) suspectUnused(unused []*tree.Folder, alone bool) {
	splits := lists.Where(unused, func(f *tree.Folder) bool {
		return l.hasLabels(f) && l.known[strings.ToLower(l.holding(l.within(f, l.known))[0].Name)]
	})
	d := &reading.Ambiguity{Question: fmt.Sprintf("the images in %s belong to no split", few(pathsOf(unused)))}
	if free := l.freeSplits(l.o, false); len(splits) > 0 && len(free) > 0 {
		d.Choices = splitChoices(portionsOfFolders(splits), free, reading.Reading{})
	} else if alone && totalOf(unused) > 1 {
		d.Choices = []reading.Choice{{Meaning: "the outer folders are the classes", Add: levels(depth(unused[0]), depth(unused[0]))}}
		d.Remote = minor(totalOf(unused), len(l.Files)) // figures or samples
	}
	if len(d.Choices) > 0 && !l.o.Whole {
		d.Choices = append(d.Choices, ignoring("they are no examples", pathsOf(unused)...))
		l.ambiguities = append(l.ambiguities, d)
	}
}

func portionsOfFolders(folders []*tree.Folder) []portion {
	return portionsOf(pathsOf(folders), func(i int) int { return folders[i].Total }, exactly)
}
