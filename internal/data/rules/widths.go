package rules

import (
	"fmt"
	"maps"
	"slices"

	"convoy/internal/data/tree"
	"convoy/internal/formats/classnames"
	"convoy/internal/notice"
	"convoy/job"
)

// mergeWidths makes one class of those from folders or file names that differ only in Unicode width. It gets the
// first of their names. Package labels does the same for tables.
func (s *listing) mergeWidths(rules job.DataRules) {
	if rules.First() || len(s.tables) > 0 {
		return
	}
	var classes, merged []string
	first, labels := map[string]int{}, make([]int, len(s.Classes))
	for i, name := range s.Classes {
		key := classnames.FoldWidth(name)
		if at, seen := first[key]; seen {
			merged = append(merged, fmt.Sprintf("%.40q as %.40q", name, classes[at]))
		} else {
			first[key], classes = len(classes), append(classes, name)
		}
		labels[i] = first[key]
	}
	if merged == nil {
		return
	}
	s.Classes = classes
	for i := range s.Files {
		s.Files[i].Label = labels[s.Files[i].Label]
	}
	s.Notes.Add(notice.Notef("merged_spellings", "names that differ only in width are read as one class: %s", few(merged)))
}

// matchWidths gives held-out folders to the training class whose name differs from theirs only in width.
func (l *layout) matchWidths(heldOut map[string][]*tree.Folder) {
	if l.o.Rules.First() {
		return
	}
	classes := map[string]string{}
	for _, class := range slices.Backward(l.Classes) {
		classes[classnames.FoldWidth(class)] = class
	}
	for _, name := range slices.Sorted(maps.Keys(heldOut)) {
		if class, known := classes[classnames.FoldWidth(name)]; known && class != name {
			heldOut[class] = append(heldOut[class], heldOut[name]...)
			delete(heldOut, name)
		}
	}
}
