package rules

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// usualPatterns are the ways to write a label into a file's name, the commonest first.
var usualPatterns = []string{
	`([^/]+)[-_. ]\d+\.\w+$`,      // cat.12.jpg, great_pyrenees_3.jpg
	`([^/]+?)[-_. ]+\(?\d[^/]*$`,  // cat (12).jpg, cat_12_left.jpg
	`(?:^|/)([^/\d]*\pL)\d[^/]*$`, // cat12.jpg
	`\d[-_. ]+([^/\d]+)\.\w+$`,    // 12_cat.jpg
	`\d[-_]([^/\d]+)[-_]\d[^/]*$`, // 2024_cat_12.jpg
	`([^/]+)_[^/_]+$`,             // cat_f93ee7cc.jpg
	`_([^/_]+)\.\w+$`,             // f93ee7cc_cat.jpg
}

func labelsBy(pattern string) reading.Reading {
	return reading.Reading{Layout: job.Layout{LabelPattern: pattern}}
}

// sampleNames returns some of the images whose names should have a label. other is as for namePatterns.
func (e *evidence) sampleNames(other view) (sample []string) {
	const sampled = 2000
	i := 0
	mayLackLabel := func(image string) bool { // test images may, unless their folder is read as a class
		return folderPart(filepath.Dir(image)).split == dataset.Test && folderPart(other[image]).split != dataset.Test
	}
	for image := range e.top.ImagePaths() {
		if i++; i%(1+e.top.Total/sampled) == 0 && !mayLackLabel(image) {
			sample = append(sample, image)
		}
	}
	if known := lists.Where(sample, func(image string) bool { _, has := other[image]; return has }); !minor(len(known), len(sample)) {
		return known
	}
	return sample
}

// slashedPaths returns the paths of all images as a pattern sees them.
func (v *inventory) slashedPaths() []string {
	return lists.Map(slices.Collect(v.top.ImagePaths()), tree.Slashed)
}

// namePatterns returns the patterns that find classes in a sample of the file names. If there are other
// labels, which may be nil, the classes must say something else, and hold nearly all images.
func (e *evidence) namePatterns(other view) (choices []string) {
	sample := e.sampleNames(other)
	var numbers []string // beside words, they count the images
	for _, pattern := range usualPatterns {
		labels := classesInNames(regexp.MustCompile(pattern), sample)
		found := len(labels.counts()) > 1 && most(len(labels), len(sample))
		if found && other != nil && labels.countsWithinStems(other) {
			continue
		} else if found && other != nil {
			besideStorage := e.areStorage(other) && labels.relate(other) < renamed
			differ := besideStorage || labels.cutsAcross(other)
			found = differ && nearlyAll(len(labels), len(sample))
		}
		if found && other != nil && sheet.IsNumber(slices.Min(slices.Collect(maps.Values(labels)))) {
			numbers = append(numbers, pattern)
		} else if found {
			choices = append(choices, pattern)
		}
	}
	if choices == nil {
		return numbers
	}
	return choices
}

var lastNumber = regexp.MustCompile(`\d+(\.\w+)$`)

// countsWithinStems reports whether the labels in v end the names and count the images of something that has
// one of other's classes, as the tiles of a slide do in p7_0.png and p7_1.png.
func (v view) countsWithinStems(other view) bool {
	stems := view{}
	for image, label := range v {
		if name := filepath.Base(image); lastNumber.FindString(name) == label+filepath.Ext(name) {
			stems[image] = lastNumber.ReplaceAllString(name, "$1")
		}
	}
	return most(len(stems), len(v)) && 3*len(stems.counts()) <= 2*len(stems) && !stems.cutsAcross(other)
}

// serial matches dates and serial numbers, and the letter and number of a position.
var serial = regexp.MustCompile(`\d{4}|\d[-_ ]\pL\d+$`)

// classesInNames returns what a pattern finds in the images' names, where that may be a class: it recurs,
// and a number also recurs within a folder.
func classesInNames(pattern *regexp.Regexp, images []string) view {
	labels, inFolder := view{}, map[[2]string]int{}
	for _, image := range images {
		name := path.Base(tree.Slashed(image))
		if m := pattern.FindStringSubmatch(name); m != nil {
			position := hasDigit(m[1]) && !sheet.IsNumber(m[1]) && !strings.HasPrefix(name, m[1])
			if !position && !serial.MatchString(m[1]) && !imageWords.spell(m[1]) {
				labels[image] = m[1]
				inFolder[[2]string{filepath.Dir(image), m[1]}]++
			}
		}
	}
	counts := labels.counts()
	maps.DeleteFunc(labels, func(image, label string) bool {
		isCounter := sheet.IsNumber(label) && 3*len(inFolder) > 2*len(images)
		return isCounter || counts[label] < 2
	})
	return labels
}

// suspectNames looks for labels in the file names, and for versions of one image, which have the same
// structure. Archives with numbers as their names are no classes then.
func (e *evidence) suspectNames(_ context.Context, s *listing) *reading.Ambiguity {
	var versions *reading.Ambiguity
	if e.mayHaveOthers(s) {
		_, kinds := s.partners()
		if areTurnedCopies(kinds) {
			return nil
		}
		versions = suspectKinds("channels or versions of the same images", kinds, true)
		if versions != nil { // a row for each case is meant to label its views
			versions.Remote = len(s.tables) > 0 && s.tables[0].keyed != nil && areViews(kinds) || areCounted(kinds)
		}
	}
	isDeclared := e.rival() != nil && e.rival().claim == declared
	if !e.gathered || e.top.Total == 0 || e.sourceChosen() || e.o.AsksForTable() || isDeclared || e.confirmsFolders() {
		return versions
	}
	found := e.namePatterns(s.view())
	if len(found) == 0 {
		return versions
	}
	remote := !e.namesRival(s, found[0])
	if remote && versions != nil && !versions.Remote {
		return versions
	}
	choices, confirm := e.nameOffers(found), e.confirm(s)
	if len(choices) == 0 {
		return versions
	}
	question := s.sharedPart(choices[0].Add.LabelPattern)
	for i, c := range choices {
		choices[i].Add.LabelPattern = reading.SimplestPattern(c.Add.LabelPattern, e.slashedPaths())
	}
	if versions != nil {
		last := len(versions.Choices) - 1
		choices, confirm.Add = append(choices, versions.Choices[:last]...), confirm.Add.With(versions.Choices[last].Add)
	}
	return &reading.Ambiguity{Question: question, Choices: append(choices, assume(confirm)), Stops: len(s.tables) == 0 && e.areShards(), Remote: remote}
}

// namesRival reports whether the parts that a pattern finds in the file names are about as likely to be the labels as
// the class folders. Parts that all classes share are mostly cameras, batches or patients, so that takes evidence: the
// folders are named like storage or like a split, or the parts are the names of the folders' classes.
func (e *evidence) namesRival(s *listing, pattern string) bool {
	if len(s.tables) > 0 {
		return false
	}
	parts := classesInNames(regexp.MustCompile(pattern), e.sampleNames(s.view()))
	classes, named := setOf(lists.Map(s.Classes, labels.Fold)), 0
	for part, images := range parts.counts() {
		if classes[labels.Fold(part)] && !sheet.IsNumber(part) { // numbers coincide by accident
			named += images
		}
	}
	return e.areStorage(e.byFolder) || (most(named, len(parts)) || slices.ContainsFunc(s.Classes, namesSplit)) && !e.o.Evaluates()
}

// sharedPart says that the part which a pattern finds in the file names recurs. Its example is two images of
// different classes, if the set has such a pair.
func (s *listing) sharedPart(pattern string) string {
	const finding = "parts of the file names recur in several classes"
	find, _ := reading.Pattern("", pattern) // the pattern is valid
	first := map[string]decode.File{}
	for _, f := range s.Files {
		part := find(path.Base(f.Name()))
		if other, seen := first[part]; !seen {
			first[part] = f
		} else if part != "" && other.Label != f.Label {
			return fmt.Sprintf("%s: %s and %s share %.40q", finding, other.Path, f.Path, part)
		}
	}
	return finding
}

// readPattern lists the images in whose paths --label-pattern finds a class.
func (v *inventory) readPattern(pattern string) (*listing, error) {
	s, err := v.listByPattern(pattern)
	if err != nil {
		return nil, err
	}
	s.mergeWidths(v.o.Rules)
	return s, s.checkLearnable(v.o.Options)
}

// listByPattern is readPattern, but allows classes without training images.
func (v *inventory) listByPattern(pattern string) (*listing, error) {
	label, err := reading.Pattern("--label-pattern", pattern)
	if err != nil {
		return nil, err
	}
	s, others := v.listByPaths(label)
	s.labelsFrom = "the paths, by --label-pattern"
	switch n := len(others); {
	case v.top.Total == 0:
		return nil, fmt.Errorf("--label-pattern is for image files, and %s holds none: leave it out", v.at.Path)
	case len(s.Files) == 0:
		return nil, fmt.Errorf("--label-pattern %s finds no label in %s: write it for paths such as %s", platform.Quote(pattern), v.at.Path, tree.Slashed(others[0]))
	case n > 0:
		s.Notes.Add(notice.Notef(dataset.NoMatch, "--label-pattern does not match %s, which %s not used, such as %s", text.NumberOf(n, "image"), dataset.Plural(n, "is", "are"), others[0]))
	}
	return s, nil
}

// listByPaths lists the images with the class that label finds in their paths. It returns the others too.
func (v *inventory) listByPaths(label func(slashed string) string) (s *listing, others []string) {
	s = &listing{List: decode.List{From: v.at, Root: v.at.Path}}
	var names []string
	for path := range v.top.ImagePaths() {
		if name := label(tree.Slashed(path)); name != "" {
			s.Files, names = append(s.Files, decode.File{Path: path}), append(names, name)
		} else {
			others = append(others, path)
		}
	}
	s.Classes = slices.Sorted(maps.Keys(setOf(names)))
	for i, name := range names {
		s.Files[i].Label, _ = slices.BinarySearch(s.Classes, name)
	}
	s.splitByPaths()
	return s, others
}

// splitByPaths gives each file the split that one of its folders names. The folders around all files
// and the folder of the class say nothing.
func (s *listing) splitByPaths() {
	around := s.around()
	known := map[[2]string]string{}
	for i, f := range s.Files {
		dir, class := filepath.Dir(f.Path[len(around):]), s.Classes[f.Label]
		key := [2]string{dir, class}
		if known[key] == "" {
			known[key] = cmp.Or(folderPart(strings.Replace("/"+tree.Slashed(dir)+"/", "/"+class+"/", "/", 1)).split, dataset.Train)
		}
		s.Files[i].Split = known[key]
	}
}
