package cluster

import (
	"bytes"
	"errors"
	"testing"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/shardpatch"
	"convoy/internal/data/core"
)

const imageBytes = 100

// flat has an image of each value.
type flat []byte

func (s flat) Len() int { return len(s) }

func (s flat) Example(i int, pixels []byte) int {
	copy(pixels, bytes.Repeat(s[i:i+1], len(pixels)))
	return i % 2
}

func shardOf(t *testing.T, images string) (digest.Sum, []byte) {
	t.Helper()
	set, err := core.Import(core.Manifest{Name: "x", Classes: 2, Channels: 1, Height: 10, Width: 10}, flat(images), flat("x"))
	if err != nil {
		t.Fatal(err)
	}
	content, err := set.Shard(set.Manifest.Shards[0])
	if err != nil {
		t.Fatal(err)
	}
	return digest.Of(content), content
}

func receiver(t *testing.T, shards ...string) (*core.Store, *shardpatch.ReceiverImageIndex) {
	t.Helper()
	store, err := core.OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	known := &shardpatch.ReceiverImageIndex{}
	for _, images := range shards {
		sum, content := shardOf(t, images)
		examples, err := core.ExamplesIn(content)
		if err = errors.Join(err, store.Put(sum, content)); err != nil {
			t.Fatal(err)
		}
		known.AddShardImages(shardpatch.ListImageHashes(sum, examples))
	}
	return store, known
}

func TestPatchHasOnlyTheNewImages(t *testing.T) {
	store, known := receiver(t, "abcd", "efgh")
	for images, want := range map[string]struct{ sent, pieces, bases int }{
		"abcd": {0, 2, 1}, "cdef": {0, 3, 2}, "XabYcdZ": {3, 3, 1}, "dcba": {0, 5, 1}, "aaf": {0, 4, 2}, "af": {0, 3, 2}, "XY": {2, 1, 0},
	} {
		sum, content := shardOf(t, images)
		patch, sent := known.BuildPatch(sum, content), 0
		for _, p := range patch.Pieces {
			sent += len(p.Data)
		}
		if sent/imageBytes != want.sent || len(patch.Pieces) != want.pieces || len(patch.Bases) != want.bases {
			t.Errorf("%s: %d bytes in %d pieces with %d bases, want %+v", images, sent, len(patch.Pieces), len(patch.Bases), want)
		}
		if _, got, err := shardpatch.Apply(patch, store, len(content)); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: other bytes, or %v", images, err)
		}
	}
}

func TestBadPatches(t *testing.T) {
	store, known := receiver(t, "abcd")
	sum, content := shardOf(t, "Xbc")
	for name, c := range map[string]struct {
		change  func(*api.Patch)
		invalid bool
	}{
		"short digest":     {func(p *api.Patch) { p.Sha256 = p.Sha256[1:] }, true},
		"no pieces":        {func(p *api.Patch) { p.Pieces = nil }, true},
		"too many pieces":  {func(p *api.Patch) { p.Pieces = append(p.Pieces, make([]*api.PatchPiece, 1<<16)...) }, true},
		"no such base":     {func(p *api.Patch) { p.Pieces[0].Base = 1 }, true},
		"short base":       {func(p *api.Patch) { p.Bases = [][]byte{{1}} }, true},
		"too long":         {func(p *api.Patch) { p.Pieces[0].Length = 1<<32 - 1 }, true},
		"missing base":     {func(p *api.Patch) { p.Bases = [][]byte{p.Sha256} }, false},
		"beyond the base":  {func(p *api.Patch) { p.Pieces[0].Offset = 1<<32 - 1 }, false},
		"with other bytes": {func(p *api.Patch) { p.Pieces[0].Offset++ }, false},
	} {
		patch := known.BuildPatch(sum, content)
		c.change(patch)
		if _, got, err := shardpatch.Apply(patch, store, 1<<20); err == nil || got != nil || errors.Is(err, shardpatch.ErrInvalid) != c.invalid {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
}
