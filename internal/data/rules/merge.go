package rules

import (
	"cmp"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"convoy/internal/data/decode"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// merge joins listings of one folder. It matches their classes by name, and drops those without images.
func merge(parts []*listing) *listing {
	first := parts[0]
	all := &listing{List: decode.List{Root: first.Root, Targets: first.Targets}, separator: first.separator, evidence: first.evidence}
	var from union
	var origins []string
	classes := map[string]bool{}
	for _, s := range parts {
		for _, f := range s.Files {
			for _, class := range s.Targets.ClassesOf(f.Label) {
				classes[s.Classes[class]] = true
			}
		}
		from, origins = append(from, s.From), append(origins, s.labelsFrom)
		all.Targets.Kind = cmp.Or(all.Targets.Kind, s.Targets.Kind)
		all.Notes, all.missing, all.tables = append(all.Notes, s.Notes...), append(all.missing, s.missing...), append(all.tables, s.tables...)
		all.unlabelled = append(all.unlabelled, s.unlabelled...)
		all.lost, all.unfitVal = append(all.lost, s.lost...), cmp.Or(all.unfitVal, s.unfitVal)
		all.ambiguities, all.spools, all.unclear = append(all.ambiguities, s.ambiguities...), append(all.spools, s.spools...), all.unclear || s.unclear
	}
	all.From, all.Classes, all.labelsFrom = from, slices.Sorted(maps.Keys(classes)), strings.Join(slices.Compact(origins), " and ")
	var values []target.Value // of each file
	for _, s := range parts {
		for _, f := range s.Files {
			f.LabelFrom = cmp.Or(f.LabelFrom, s.labelsFrom)
			all.Files = append(all.Files, f)
			v := s.Targets.Value(f.Label)
			v.Classes = lists.Map(v.Classes, func(class int32) int32 {
				at, _ := slices.BinarySearch(all.Classes, s.Classes[class])
				return int32(at)
			})
			values = append(values, v)
		}
	}
	all.Relabel(values)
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
