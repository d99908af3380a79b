package core

import (
	"context"

	"convoy/internal/data/dataset"
	"convoy/internal/formats/corrections"
	"convoy/internal/target"
)

// ClassSizes returns for each split the number of labelled examples of each class. It returns nil for
// regression, and rather than read a set that is large or on another machine.
func ClassSizes(ctx context.Context, s *Set) (map[string][]int, error) {
	m := s.Manifest
	elsewhere := s.remote || s.life != nil && s.cache == nil
	costly := s.labels == nil && (elsewhere || s.Train == nil || m.Builtin() || m.Bytes() > MaxResidentBytes)
	if costly || !m.Kind().Has(target.Classes) {
		return nil, nil
	}
	sizes := map[string][]int{}
	for _, name := range dataset.Splits {
		labels, err := s.Labels(ctx, name)
		if err != nil {
			return nil, err
		}
		sizes[name] = make([]int, m.Classes)
		for _, label := range labels[:m.withoutUnlabelled().Len(name)] {
			for _, class := range m.ClassesOf(int(label)) {
				sizes[name][class]++
			}
		}
	}
	return sizes, nil
}

// Relabelled counts the examples of some splits whose labels corrections have changed.
func Relabelled(s *Set, splits ...string) (n int) {
	record, _ := corrections.ParseRecord(s.Corrected) // a damaged one has corrected nothing
	if len(record) == 0 {
		return 0
	}
	for _, name := range splits {
		files, _ := Labelled(s).Files(name) // corrections cannot name images without names
		for _, file := range files {
			if c, found := record.Of(file); found && !c.Exclude {
				n++
			}
		}
	}
	return n
}
