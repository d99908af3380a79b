package ps_test

import (
	"testing"

	"pgregory.net/rapid"

	"convoy/api"
	"convoy/internal/test/property"
	"convoy/ps/wire"
)

// The chunks follow each other without a gap, and an owner's floats are its weight's part.
func TestWeightedChunks(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		weights := append(rapid.SliceOfN(rapid.Uint32Range(0, 1000), 0, 6).Draw(t, "weights"), 1)
		owners, turns := len(weights), rapid.IntRange(1, 5).Draw(t, "turns")
		sums := rapid.IntRange(owners*turns, 1<<30).Draw(t, "sums")
		x := &api.Exchange{Weights: weights, Chunks: uint32(owners * turns)}
		at, all, own := 0, 0, make([]int, owners)
		for i := range int(x.Chunks) {
			first, end := wire.AllReduceChunkRange(x, sums, i)
			if first != at || end < first {
				t.Fatalf("chunk %d is [%d,%d), after %d", i, first, end, at)
			}
			at, own[i%owners] = end, own[i%owners]+end-first
		}
		for _, w := range weights {
			all += int(w)
		}
		for i, w := range weights {
			if off := own[i] - sums*int(w)/all; at != sums || max(off, -off) > turns {
				t.Fatalf("owner %d has %d of %d floats, and the chunks end at %d", i, own[i], sums, at)
			}
		}
	})
}
