package core

import (
	"slices"
	"testing"
)

func TestATestSplitForFoldsKeepsTheirGroupsWhole(t *testing.T) {
	const groupSize = 8
	set := *Digits()
	m := &set.Manifest
	m.Name, m.Generator, m.Test, m.Folds, set.Test = "grouped", 0, 0, 2, nil
	m.Shards = slices.DeleteFunc(slices.Clone(m.Shards), func(s Shard) bool { return s.Split == Test })
	groupOf, pixels := map[string]int{}, make([]byte, m.ImageBytes())
	for i := range m.Train {
		m.FoldOf, m.GroupOf = append(m.FoldOf, byte(i/groupSize%2)), append(m.GroupOf, int32(i-i%groupSize))
		set.Train.Example(i, pixels)
		groupOf[string(pixels)] = i / groupSize
	}
	tested, err := WithTestForFolds(t.Context(), &set, nil)
	if err != nil {
		t.Fatal(err)
	}
	got := tested.Manifest
	if got.Folds != 0 || got.Train+got.Test != m.Train || got.Test < m.Train/12 || got.Test > m.Train/8 {
		t.Errorf("%d folds, %d training and %d test examples, of %d", got.Folds, got.Train, got.Test, m.Train)
	}
	inTest := map[int]int{}
	for i := range got.Test {
		tested.Test.Example(i, pixels)
		inTest[groupOf[string(pixels)]]++
	}
	for group, n := range inTest {
		if n != groupSize {
			t.Errorf("the test split has %d of the %d images of group %d", n, groupSize, group)
		}
	}
}
