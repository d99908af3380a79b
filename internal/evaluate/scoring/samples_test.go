package scoring

import (
	"context"
	"errors"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/data/core"
)

// sortedSplit has four classes of 100 examples, one after the other.
type sortedSplit struct{}

func (sortedSplit) Len() int { return 400 }

func (sortedSplit) Example(i int, pixels []byte) int {
	clear(pixels)
	return i / 100
}

func TestExamplesComeFromFewShardsAllOverTheSet(t *testing.T) {
	about := core.Manifest{Name: "sorted", Classes: 4, Channels: 1, Height: 10, Width: 10}
	set, err := core.ImportInShards(about, sortedSplit{}, sortedSplit{}, 1100)
	if err != nil {
		t.Fatal(err)
	}
	fetched, shards := 0, set.Manifest.Shards
	examples, err := ChooseExamples(t.Context(), set.Manifest, func(_ context.Context, sha digest.Sum) ([]byte, error) {
		fetched++
		return set.Shard(shards[slices.IndexFunc(shards, func(s core.Shard) bool { return s.Digest() == sha })])
	})
	var classes [4]int
	for _, e := range examples {
		classes[int(e.Classes[0])]++
	}
	if err != nil || fetched != 4 || classes != [4]int{4, 4, 4, 4} {
		t.Errorf("classes %v from %d of %d shards: %v", classes, fetched, len(shards), err)
	}
	missing := func(context.Context, digest.Sum) ([]byte, error) { return nil, core.ErrMissing }
	if _, err := ChooseExamples(t.Context(), set.Manifest, missing); !errors.Is(err, core.ErrMissing) {
		t.Errorf("without shards: %v", err)
	}
}
