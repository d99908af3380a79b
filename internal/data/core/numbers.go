package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/shard"
	"convoy/internal/system/failure"
	"convoy/internal/target"
)

// NumbersSplit is the Split of the shards that hold a regression set's table of numbers. Their examples
// are pages of PageBytes.
const (
	NumbersSplit = shard.Numbers
	PageBytes    = shard.PageBytes
)

// shardSplits lists the splits in the order of a manifest's shards.
var shardSplits = []string{Train, Val, Test, DrawsSplit, NumbersSplit}

// TargetsOf returns what the labels of a set stand for. The first call may have to read a table of numbers
// from the set's shards. Do not change the result.
func TargetsOf(ctx context.Context, s *Set) (target.Table, error) {
	t := AmendedManifest(s).table()
	if len(t.Numbers) >= s.Manifest.NumberRows*t.Outputs {
		return t, nil
	} else if s.numbers == nil {
		return t, fmt.Errorf("%s lacks its table of targets: open it from its shards", s.Manifest.Title())
	}
	done := make(chan error, 1)
	go func() { // a lazy set waits for its shards until its own life ends, which may be after ctx
		var err error
		if caught := failure.CatchPanic(func() { t.Numbers, err = s.numbers() }); caught != nil {
			err = caught
		}
		done <- err
	}()
	select {
	case err := <-done:
		return t, cmp.Or(s.Err(), err)
	case <-ctx.Done():
		return target.Table{}, ctx.Err()
	}
}

// scalesOf returns Manifest.Scales for training examples with these labels. A target may be constant
// in a fold, or in a set that is only evaluated. It then keeps its unit.
func scalesOf(t target.Table, labels []int32) []target.Scale {
	scales := t.Scales(labels)
	for i, s := range scales {
		if s.Std < target.MinStd {
			scales[i].Std = 1
		}
	}
	return scales
}

// measure sets Scales and Ranges for training examples with these labels.
func (m *Manifest) measure(labels []int32) {
	t := m.table()
	m.Scales, m.Ranges = scalesOf(t, labels), nil
	for k, s := range m.Scales {
		low, high := s.Mean, s.Mean
		for _, label := range labels {
			value := t.Value(int(label)).Numbers[k]
			low, high = min(low, value), max(high, value)
		}
		m.Ranges = append(m.Ranges, [2]float64{low, high})
	}
}

// toMeasure returns the labels for measure, of all draws. Test examples stand in if there are no others.
func toMeasure(files dataset.Set) []int32 {
	if files.Train.Len() == 0 {
		return files.Test.Labels
	}
	return slices.Concat(files.Train.Labels, files.Draws.Labels)
}

// numericTargets returns how many of Classes are numbers: all or none.
func (m Manifest) numericTargets() int {
	if m.Kind().Has(target.Classes) {
		return 0
	}
	return m.Classes
}

// checkNumbers checks the size of the table, and its numbers if they are in memory.
func (m Manifest) checkNumbers() error {
	switch n := m.numericTargets(); {
	case (n > 0) != (m.NumberRows > 0):
		return errors.New("want a table of numbers in a set for regression, and only there")
	case len(m.Numbers) > 0 && len(m.Numbers) != n*m.NumberRows:
		return fmt.Errorf("%d numbers for %d targets: want whole rows", len(m.Numbers), n)
	case n > 0 && m.Unlabelled > 0:
		return errors.New("a set for regression has no unlabelled examples")
	}
	return dataset.CheckNumbers(m.Numbers)
}

func (m Manifest) checkScales() error {
	if n := m.numericTargets(); len(m.Scales) != n || len(m.Ranges) != n {
		return fmt.Errorf("manifest of %q: %d scales and %d ranges for %d numeric targets", m.Name, len(m.Scales), len(m.Ranges), n)
	}
	for k, s := range m.Scales {
		if err := cmp.Or(s.Check(), dataset.CheckNumbers(m.Ranges[k][:])); err != nil {
			return fmt.Errorf("manifest of %q, target %d: %w", m.Name, k, err)
		}
	}
	return nil
}
