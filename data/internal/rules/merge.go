package rules

import (
	"io/fs"
	"maps"
	"slices"
	"strings"

	"convoy/data/internal/decode"
	"convoy/internal/lists"
)

// merge joins listings of one folder. It matches their classes by name, and drops those without images.
func merge(parts []*listing) *listing {
	first := parts[0]
	all := &listing{List: decode.List{Root: first.Root}, separator: first.separator, evidence: first.evidence}
	var from union
	var origins []string
	classes, multi := map[string]bool{}, false
	for _, s := range parts {
		for _, f := range s.Files {
			for _, class := range s.classesOf(f) {
				classes[s.Classes[class]] = true
			}
		}
		from, origins, multi = append(from, s.From), append(origins, s.labelsFrom), multi || s.LabelSets != nil
		all.Notes, all.missing, all.tables = append(all.Notes, s.Notes...), append(all.missing, s.missing...), append(all.tables, s.tables...)
		all.lost = append(all.lost, s.lost...)
		all.ambiguities, all.spools, all.unclear = append(all.ambiguities, s.ambiguities...), append(all.spools, s.spools...), all.unclear || s.unclear
	}
	all.From, all.Classes, all.labelsFrom = from, slices.Sorted(maps.Keys(classes)), strings.Join(slices.Compact(origins), " and ")
	var sets [][]int32 // of each file
	for _, s := range parts {
		all.Files = append(all.Files, s.Files...)
		for _, f := range s.Files {
			set := lists.Map(s.classesOf(f), func(class int32) int32 {
				at, _ := slices.BinarySearch(all.Classes, s.Classes[class])
				return int32(at)
			})
			sets = append(sets, append([]int32{}, set...))
		}
	}
	distinct := slices.CompactFunc(slices.SortedFunc(slices.Values(sets), slices.Compare), slices.Equal)
	for i, set := range sets {
		all.Files[i].Label, _ = slices.BinarySearchFunc(distinct, set, slices.Compare)
	}
	if multi { // else set i is class i
		all.LabelSets = slices.Clone(distinct)
	}
	return all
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
