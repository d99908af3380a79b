package rules

import (
	"cmp"
	"path/filepath"
	"strconv"
	"strings"

	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/lists"
)

// view has the label of each image, by path. Several labels are joined by plus signs.
type view map[string]string

func (s *listing) view() view {
	v := make(view, len(s.Files))
	for _, f := range s.Files {
		value := s.Targets.Value(f.Label)
		names := lists.Map(value.Classes, func(class int32) string { return s.Classes[class] })
		for _, number := range value.Numbers {
			names = append(names, strconv.FormatFloat(number, 'g', -1, 64))
		}
		v[f.Path] = strings.Join(names, "+")
	}
	return v
}

// counts returns the number of images with each label.
func (v view) counts() map[string]int {
	counts := map[string]int{}
	for _, label := range v {
		counts[label]++
	}
	return counts
}

// within returns the part of v whose images other has too.
func (v view) within(other view) view {
	part := view{}
	for path := range other {
		if label, has := v[path]; has {
			part[path] = label
		}
	}
	return part
}

// ownFolders labels each image by the nearest folder that is not just called images.
func (v view) ownFolders() view {
	folders := make(view, len(v))
	for path := range v {
		dir := filepath.Dir(path)
		if imageWords[strings.ToLower(filepath.Base(dir))] {
			dir = filepath.Dir(dir)
		}
		folders[path] = filepath.Base(dir)
	}
	return folders
}

// relation says how two views label the images that both have.
type relation int

const (
	disjoint  relation = iota // there are no such images
	different                 // the classes have other images
	renamed                   // the classes have the same images under other names
	same
)

func (v view) relate(other view) relation {
	to, from := map[string]string{}, map[string]string{}
	for path, a := range v {
		if b, both := other[path]; both {
			if a, b = labels.Fold(a), labels.Fold(b); cmp.Or(to[a], b) != b || cmp.Or(from[b], a) != a {
				return different
			}
			to[a], from[b] = b, a
		}
	}
	if len(to) == 0 {
		return disjoint
	}
	how := same
	for a, b := range to {
		if a != b && from[a] != "" && !sheet.IsNumber(a) { // the cats are called dogs
			return different
		} else if a != b {
			how = renamed
		}
	}
	return how
}

// cutsAcross reports whether most images have a label that several of other's classes share.
func (v view) cutsAcross(other view) bool {
	first, shared := map[string]string{}, map[string]bool{}
	for path, label := range v {
		first[label] = cmp.Or(first[label], other[path])
		shared[label] = shared[label] || first[label] != other[path]
	}
	images := 0
	for label, n := range v.counts() {
		if shared[label] {
			images += n
		}
	}
	return most(images, len(v))
}

// These compare a part with its whole.
func most(part, whole int) bool      { return 2*part > whole }
func nearlyAll(part, whole int) bool { return 5*part >= 4*whole }
func minor(part, whole int) bool     { return 5*part < whole }
