package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/target"
)

// Labels returns the label of each example of a split. It decodes no photo, and a lazy set loads
// each shard at most once. Do not change the result.
func (s *Set) Labels(ctx context.Context, split string) ([]int32, error) {
	if s.Manifest.Len(split) == 0 {
		return nil, nil
	}
	if labels := s.labels[split]; labels != nil {
		return labels, nil
	}
	from := s.Split(split)
	if stored := storedOf(from); stored != nil {
		labels, err := stored.Labels(ctx)
		return labels, cmp.Or(s.Err(), err)
	}
	labels, pixels := make([]int32, from.Len()), make([]byte, s.Manifest.ImageBytes())
	for i := 0; i < len(labels) && ctx.Err() == nil; i++ {
		labels[i] = int32(from.Example(i, pixels))
	}
	return labels, cmp.Or(s.Err(), ctx.Err())
}

// Kind returns the kind of the set's targets.
func (m Manifest) Kind() target.Kind { return target.Kind(m.Target) }

// LabelsIn returns the number of values that a label of the set can have.
func LabelsIn(m Manifest) int { return cmp.Or(m.NumberRows, m.table().Len()) }

func (m Manifest) table() target.Table {
	return target.Table{Kind: m.Kind(), Outputs: m.Classes, Sets: m.LabelSets, Numbers: m.Numbers}
}

func (m Manifest) checkLabelSets() error {
	if (m.Kind() == target.Several) != (len(m.LabelSets) > 0) {
		return errors.New("want combinations of classes in a multi-label set, and only there")
	}
	for i, classes := range m.LabelSets {
		if classes == nil || i > 0 && slices.Compare(m.LabelSets[i-1], classes) >= 0 {
			return fmt.Errorf("combination %d of classes: want a list that sorts after the one before", i)
		}
		for k, class := range classes {
			if class < 0 || int(class) >= m.Classes || k > 0 && class <= classes[k-1] {
				return fmt.Errorf("combination %d has class %d: want ascending classes from 0 to %d", i, class, m.Classes-1)
			}
		}
	}
	return nil
}

// maxLabelSetsBytes leaves a quarter of a manifest for shards and names.
const maxLabelSetsBytes = MaxManifestBytes / 4 * 3

func (m Manifest) checkLabelSetsFit() error {
	listed, err := json.Marshal(m.LabelSets)
	if len(listed) > maxLabelSetsBytes {
		return fmt.Errorf("the labels occur in %d different combinations, whose list has %d bytes, and a manifest has room for %d: use fewer classes, or a part of the examples",
			len(m.LabelSets), len(listed), maxLabelSetsBytes)
	}
	return err
}

// setTargets records what the labels of some files stand for.
func (m *Manifest) setTargets(files dataset.Set) {
	t := files.Targets
	m.Classes, m.ClassNames = files.Classes+len(t.Names), slices.Concat(files.ClassNames, t.Names)
	m.Target, m.LabelSets, m.Numbers = string(t.Kind), t.Sets, t.Numbers
}

// labelling is the inverse of setTargets. Its result has no examples.
func (s *Set) labelling(ctx context.Context) (dataset.Set, error) {
	m := s.Manifest
	table, err := TargetsOf(ctx, s)
	table.Outputs = m.numericTargets()
	classes := m.Classes - table.Outputs
	return dataset.Set{
		Classes: classes, ClassNames: m.ClassNames[:min(classes, len(m.ClassNames))],
		Targets: dataset.Targets{Table: table, Names: m.NamesOfClasses()[classes:]},
	}, err
}
