package core

import (
	"slices"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/data/shard"
	"convoy/job"
)

// Draw 0 would fit into one shard, but two photos of draw 1 fill one.
func TestDrawsOfPhotosAreCutAlike(t *testing.T) {
	m := Manifest{Train: 3, Draws: 2, Classes: 2, Channels: 1, Height: 8, Width: 8, Photos: job.Reduction{Side: 8}}
	files := dataset.Set{Train: dataset.Examples{Sizes: []int32{10, 20, 30}}, Draws: dataset.Examples{Sizes: []int32{400, 500, 600}}}
	train, further := m.cutDraws(files, 1000)
	want := []shard.Entry{
		{Split: Train, First: 0, Count: 2, Bytes: 52 + 30},
		{Split: Train, First: 2, Count: 1, Bytes: 46 + 30},
		{Split: DrawsSplit, First: 0, Count: 2, Bytes: 52 + 900},
		{Split: DrawsSplit, First: 2, Count: 1, Bytes: 46 + 600},
	}
	if got := slices.Concat(train, further); !slices.Equal(got, want) {
		t.Errorf("shards %v, want %v", got, want)
	}
}
