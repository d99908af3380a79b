package rules

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/sheet"
	"convoy/data/internal/tree"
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
		if len(s.Classes) < 2 || 2*len(s.Classes) > p.size || trusted && !p.views()[0].cutsAcross(folders.views()[0]) {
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
	for path := range v.top.ImagePaths() {
		if i++; i%(1+v.top.Total/sample) != 0 {
			continue
		}
		name := label(tree.Slashed(path))
		if isTelling(name) || orNumbers && len(name) <= 3 && sheet.IsNumber(name) {
			all, telling = all+1, telling+1
		} else if folderPart(filepath.Dir(path)).split != dataset.Test {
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
		if shared[label] && isTelling(label) && !channelWords.Spell(label) && !viewWords.Spell(label) && !strings.ContainsAny(label, "0123456789") {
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
	if len(s.Files) > 0 {
		s.labelsFrom = "the paths, by the pattern " + pattern
		return s.proposal(labelsBy(pattern)), s.checkLearnable(v.o.Options)
	}
	for path := range v.top.ImagePaths() {
		return nil, fmt.Errorf("--label-pattern %s finds no label in %s: write it for paths such as %s", platform.Quote(pattern), v.at.Path, tree.Slashed(path))
	}
	return nil, fmt.Errorf("--label-pattern is for image files, and %s holds none: leave it out", v.at.Path)
}

// listByPattern lists the images in whose paths a pattern finds a label.
func (v *inventory) listByPattern(label func(path string) string) *listing {
	s := &listing{List: decode.List{From: v.at, Root: v.at.Path}, labelsFrom: "the file names"}
	var names, others []string
	classes := map[string]bool{}
	for path := range v.top.ImagePaths() {
		if name := label(tree.Slashed(path)); name != "" {
			s.Files, names, classes[name] = append(s.Files, decode.File{Path: path}), append(names, name), true
		} else {
			others = append(others, path)
		}
	}
	s.Classes = slices.Sorted(maps.Keys(classes))
	for i, name := range names {
		s.Files[i].Label, _ = slices.BinarySearch(s.Classes, name)
	}
	s.splitByPaths()
	if n := len(others); n > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("--label-pattern does not match %s, which %s not used, such as %s", text.NumberOf(n, "image"), dataset.Plural(n, "is", "are"), others[0]))
	}
	return s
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

// around returns the folder that holds all files, with a separator at its end, or "".
func (s *listing) around() string {
	if len(s.Files) == 0 {
		return ""
	}
	around := filepath.Dir(s.Files[0].Path) + string(filepath.Separator)
	for _, f := range s.Files {
		for !strings.HasPrefix(f.Path, around) {
			around, _ = filepath.Split(around[:len(around)-1])
		}
	}
	return around
}

// checkLearnable returns an error if the network would be tested on a class that it cannot learn.
func (s *listing) checkLearnable(o dataset.Options) error {
	if at := slices.Index(s.Counts(), 0); at >= 0 && !o.Whole && s.LabelSets == nil && s.InSplit(dataset.Train) > 0 {
		_, first := s.Count(func(f *decode.File) bool { return f.Label == at })
		return fmt.Errorf("in %s, no training image has the class %.80q of %s: name each class alike in all splits, or leave such images out with --exclude", s.Root, s.Classes[at], first)
	}
	return nil
}
