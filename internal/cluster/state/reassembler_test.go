package state

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/numeric/floats"
	"convoy/internal/test/property"
)

// Chunks give the vector back in whatever order and how often they come.
func TestAssemblyTakesAnyOrder(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 50).Draw(t, "floats")
		chunks := rapid.IntRange(1, n).Draw(t, "chunks")
		want := make([]float32, n)
		for i := range want {
			want[i] = float32(i + 1)
		}
		order := append(rapid.Permutation(upTo(chunks)).Draw(t, "order"), 0, chunks-1)
		a := NewReassembler(chunks)
		seen := map[int]bool{}
		for _, i := range order {
			low, high := ChunkRange(n, chunks, i)
			isNew, err := a.AddChunk(n, chunks, i, want[low:high])
			if err != nil || isNew == seen[i] {
				t.Fatalf("chunk %d, seen before: %v: fresh %v, %v", i, seen[i], isNew, err)
			}
			seen[i] = true
			if a.ReceivedChunkCount() != len(seen) || a.IsComplete() != (len(seen) == chunks) {
				t.Fatalf("%d different chunks of %d: count %d, complete %v", len(seen), chunks, a.ReceivedChunkCount(), a.IsComplete())
			}
		}
		if !slices.Equal(a.Data(), want) {
			t.Fatalf("got %v", a.Data())
		}
	})
}

func upTo(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

func TestAssemblyRefuses(t *testing.T) {
	for name, c := range map[string]struct{ chunks, i, floats int }{
		"another cut":      {4, 0, 3},
		"below the first":  {3, -1, 3},
		"beyond the last":  {3, 3, 3},
		"a short chunk":    {3, 0, 2},
		"a long chunk":     {3, 0, 4},
		"an empty chunk":   {3, 0, 0},
		"the wrong length": {3, 2, 3}, // the last of 11 floats has 4
	} {
		a := NewReassembler(3)
		if isNew, err := a.AddChunk(11, c.chunks, c.i, make([]float32, c.floats)); err == nil || isNew || a.ReceivedChunkCount() != 0 {
			t.Errorf("%s: fresh %v, %v, count %d", name, isNew, err, a.ReceivedChunkCount())
		}
	}
}

// A vector of one chunk is in a message's memory, which is lent to nobody else before
// the vector is given up; one of several chunks has its own.
func TestAssemblyHoldsWhatItUses(t *testing.T) {
	defer floats.Keep()()
	for _, chunks := range []int{1, 2} {
		a, message := NewReassembler(chunks), floats.GetBuffer(8)
		for i := range chunks {
			low, high := ChunkRange(8, chunks, i)
			if _, err := a.AddChunk(8, chunks, i, message.Floats[low:high]); err != nil {
				t.Fatal(err)
			}
			a.RetainMessageBuffer(message)
			a.RetainMessageBuffer(message)
		}
		message.Release()
		if again := floats.GetBuffer(8) == message; again != (chunks > 1) {
			t.Errorf("%d chunks: the message's memory was lent again: %v", chunks, again)
		}
		a.Buffer().Release()
	}
}
