package formats

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/sheet"
	"convoy/internal/jobs/reading"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// namePatterns are the usual ways to write a label into a file's name, the commonest first.
var namePatterns = []string{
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

// proposeNames returns the patterns that find classes in the file names. folders may be nil.
func (v *inventory) proposeNames(folders *proposal) (found []*proposal) {
	trusted := folders != nil && folders.plausible
	for _, pattern := range namePatterns {
		label, err := reading.Pattern("", pattern)
		if err != nil || !v.looksLabelled(label, folders == nil && len(found) == 0) {
			continue
		}
		s := v.listByPattern(label)
		p := s.proposal(labelsBy(pattern))
		if len(s.classes) < 2 || 2*len(s.classes) > p.size || trusted && !p.views()[0].cutsAcross(folders.views()[0]) {
			continue
		}
		p.guessed, p.plausible = true, trusted
		found = append(found, p)
	}
	return found
}

// looksLabelled reports whether a pattern finds words in most names of a sample. Test images may lack
// labels.
func (v *inventory) looksLabelled(label func(path string) string, orNumbers bool) bool {
	const sample = 500
	i, all, telling := 0, 0, 0
	for path := range v.top.imagePaths() {
		if i++; i%(1+v.top.total/sample) != 0 {
			continue
		}
		name := label(slashed(path))
		if isTelling(name) || orNumbers && len(name) <= 3 && sheet.IsNumber(name) {
			all, telling = all+1, telling+1
		} else if folderPart(filepath.Dir(path)).split != Test {
			all++
		}
	}
	return telling > 0 && 2*telling >= all
}

// cutsAcross reports whether most images of other have a label in v that is a word, and that several
// of other's classes share.
func (v view) cutsAcross(other view) bool {
	first, shared := map[string]string{}, map[string]bool{}
	for path, class := range other {
		label := v[path]
		first[label] = cmp.Or(first[label], class)
		shared[label] = shared[label] || first[label] != class
	}
	labels, images := 0, 0
	for label, n := range v.counts() {
		if shared[label] && isTelling(label) && !channelWords.spell(label) && !viewWords.spell(label) && !strings.ContainsAny(label, "0123456789") {
			labels, images = labels+1, images+n
		}
	}
	return labels > 1 && 2*images > len(other)
}

// proposePattern reads the labels that --label-pattern finds.
func (v *inventory) proposePattern(pattern string) (*proposal, error) {
	label, err := reading.Pattern("--label-pattern", pattern)
	if err != nil {
		return nil, err
	}
	s := v.listByPattern(label)
	if len(s.files) > 0 {
		s.labelsFrom = "the paths, by the pattern " + pattern
		return s.proposal(labelsBy(pattern)), s.checkLearnable(v.o.Options)
	}
	for path := range v.top.imagePaths() {
		return nil, fmt.Errorf("--label-pattern %s finds no label in %s: write it for paths such as %s", platform.Quote(pattern), v.at.path, slashed(path))
	}
	return nil, fmt.Errorf("--label-pattern is for image files, and %s holds none: leave it out", v.at.path)
}

// listByPattern lists the images in whose paths a pattern finds a label.
func (v *inventory) listByPattern(label func(path string) string) *listing {
	s := &listing{from: v.at, root: v.at.path, labelsFrom: "the file names"}
	var names, others []string
	classes := map[string]bool{}
	for path := range v.top.imagePaths() {
		if name := label(slashed(path)); name != "" {
			s.files, names, classes[name] = append(s.files, file{path: path}), append(names, name), true
		} else {
			others = append(others, path)
		}
	}
	s.classes = slices.Sorted(maps.Keys(classes))
	for i, name := range names {
		s.files[i].label, _ = slices.BinarySearch(s.classes, name)
	}
	s.splitByPaths()
	if n := len(others); n > 0 {
		s.notes = append(s.notes, fmt.Sprintf("--label-pattern does not match %s, which %s not used, such as %s", text.NumberOf(n, "image"), plural(n, "is", "are"), others[0]))
	}
	return s
}

// splitByPaths gives each file the split that one of its folders names. The folders around all files
// and the folder of the class say nothing.
func (s *listing) splitByPaths() {
	around := s.around()
	known := map[[2]string]string{}
	for i, f := range s.files {
		dir, class := filepath.Dir(f.path[len(around):]), s.classes[f.label]
		key := [2]string{dir, class}
		if known[key] == "" {
			known[key] = cmp.Or(folderPart(strings.Replace("/"+slashed(dir)+"/", "/"+class+"/", "/", 1)).split, Train)
		}
		s.files[i].split = known[key]
	}
}

// around returns the folder that holds all files, with a separator at its end, or "".
func (s *listing) around() string {
	if len(s.files) == 0 {
		return ""
	}
	around := filepath.Dir(s.files[0].path) + string(filepath.Separator)
	for _, f := range s.files {
		for !strings.HasPrefix(f.path, around) {
			around, _ = filepath.Split(around[:len(around)-1])
		}
	}
	return around
}

// checkLearnable returns an error if the network would be tested on a class that it cannot learn.
func (s *listing) checkLearnable(o Options) error {
	if at := slices.Index(s.counts(), 0); at >= 0 && !o.Whole && s.labelSets == nil && s.inSplit(Train) > 0 {
		_, first := s.count(func(f *file) bool { return f.label == at })
		return fmt.Errorf("in %s, no training image has the class %.80q of %s: name each class alike in all splits, or leave such images out with --exclude", s.root, s.classes[at], first)
	}
	return nil
}
