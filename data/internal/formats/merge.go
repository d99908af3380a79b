package formats

import (
	"io/fs"
	"maps"
	"slices"
	"strings"

	"convoy/internal/lists"
)

// merge joins listings of one folder. It matches their classes by name, and drops those without images.
func merge(parts []*listing) *listing {
	first := parts[0]
	all := &listing{root: first.root, reading: first.reading}
	all.reading.Path = "" // no one table has all labels
	var from union
	var origins []string
	classes, multi := map[string]bool{}, false
	for _, s := range parts {
		for _, f := range s.files {
			for _, class := range s.classesOf(f) {
				classes[s.classes[class]] = true
			}
		}
		from, origins, multi = append(from, s.from), append(origins, s.labelsFrom), multi || s.labelSets != nil
		all.notes, all.missing, all.tables = append(all.notes, s.notes...), append(all.missing, s.missing...), append(all.tables, s.tables...)
		for _, a := range s.attributes {
			all.addAttribute(a)
		}
	}
	all.from, all.classes, all.labelsFrom = from, slices.Sorted(maps.Keys(classes)), strings.Join(slices.Compact(origins), " and ")
	var sets [][]int32 // of each file
	for _, s := range parts {
		all.files = append(all.files, s.files...)
		for _, f := range s.files {
			set := lists.Map(s.classesOf(f), func(class int32) int32 {
				at, _ := slices.BinarySearch(all.classes, s.classes[class])
				return int32(at)
			})
			sets = append(sets, append([]int32{}, set...))
		}
	}
	distinct := slices.CompactFunc(slices.SortedFunc(slices.Values(sets), slices.Compare), slices.Equal)
	for i, set := range sets {
		all.files[i].label, _ = slices.BinarySearchFunc(distinct, set, slices.Compare)
	}
	if multi { // else set i is class i
		all.labelSets = slices.Clone(distinct)
	}
	return all
}

// classesOf returns the classes of a file.
func (s *listing) classesOf(f file) []int32 {
	if s.labelSets != nil {
		return s.labelSets[f.label]
	}
	return []int32{int32(f.label)}
}

// addAttribute adds a column, or more cells of one that s has.
func (s *listing) addAttribute(a Attribute) {
	at := slices.IndexFunc(s.attributes, func(b Attribute) bool { return b.Name == a.Name })
	if at < 0 {
		s.attributes = append(s.attributes, a)
		return
	}
	before := s.attributes[at].Of
	s.attributes[at].Of = func(file string) string {
		if cell := before(file); cell != "" {
			return cell
		}
		return a.Of(file)
	}
}

// union opens a file in the first file system that has it.
type union []fs.FS

func (u union) Open(name string) (f fs.File, err error) {
	for _, files := range u {
		if f, err = files.Open(name); err == nil {
			break
		}
	}
	return f, err
}
