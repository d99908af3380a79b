package core

import (
	"testing"

	"convoy/digest"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// lastLabels is a split of one-pixel images whose labels count down from the last of labels.
type lastLabels struct{ n, labels int }

func (s lastLabels) Len() int { return s.n }

func (s lastLabels) Example(i int, pixels []byte) int {
	pixels[0] = byte(i)
	return s.labels - 1 - i
}

func TestMoreCombinationsThanTwoBytesHold(t *testing.T) {
	about := Manifest{Name: "x", Classes: 400, Channels: 1, Height: 1, Width: 1, Target: job.TargetSeveral, LabelSets: [][]int32{nil}}
	for a := int32(0); len(about.LabelSets) < 1<<16; a++ {
		for b := a + 1; b < 400; b++ {
			about.LabelSets = append(about.LabelSets, []int32{a, b})
		}
	}
	n := len(about.LabelSets)
	set, err := ImportInShards(about, lastLabels{40, n}, lastLabels{5, n}, 80)
	if err != nil {
		t.Fatal(err)
	}
	source := &files{shelf: &shelf{shards: map[digest.Sum][]byte{}}, store: openStore(t)}
	for shard, b := range shardsOfSet(t, set) {
		source.shards[shard.Digest()] = b
	}
	lazy, err := Lazily(t.Context(), set.Manifest, set.Manifest.IndexBytes()+80, source)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Set{set, lazy.Set(), lazy.Set()} {
		if labels, err := s.Labels(t.Context(), Train); err != nil || len(labels) != 40 || labels[0] != int32(n-1) || labels[39] != int32(n-40) {
			t.Fatalf("labels %v, %v: want 40 from %d down", labels, err, n-1)
		}
	}
	datafiles.SameExamples(t, set.Train, lazy.Set().Train, 1)
	if gets, shards := source.gets.Load(), len(set.Manifest.Shards)-1; int(gets) != shards || source.reads.Load() == 0 {
		t.Errorf("%d loads of %d shards, %d single reads", gets, shards, source.reads.Load())
	}
}

func TestLabelSetsAreChecked(t *testing.T) {
	for _, sets := range [][][]int32{nil, {{1}, {0}}, {{0}, {0}}, {{1, 0}}, {{2}}, {{-1}}, {nil}} {
		m := small()
		m.Target, m.LabelSets = job.TargetSeveral, sets
		datafiles.CheckError(t, m.Check(), []string{"combination"})
	}
}
