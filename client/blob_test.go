package client

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"testing"

	"convoy/api"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/job"
)

// store serves a fake's shards and manifests.
type store struct {
	api.UnimplementedShardsServer
	*fake
}

func (s store) FetchManifest(_ context.Context, r *api.FetchManifestRequest) (*api.FetchManifestResponse, error) {
	return &api.FetchManifestResponse{Manifest: s.shards[digest.Sum(r.Digest)]}, nil
}

func (s store) FetchShard(_ context.Context, r *api.FetchShardRequest) (*api.FetchShardResponse, error) {
	return &api.FetchShardResponse{Data: s.shards[digest.Sum(r.Sha256)]}, nil
}

// lackingBlob returns a blob of two shards, and a server that lacks both.
func lackingBlob(t *testing.T, content []byte) (*data.Blob, *fake) {
	blob, err := core.NewBlob(content)
	if err != nil {
		t.Fatal(err)
	}
	f := &fake{shards: map[digest.Sum][]byte{}}
	for _, shard := range blob.Manifest().Shards {
		sum := shard.Digest()
		f.missing = append(f.missing, sum[:])
	}
	return blob, f
}

func TestBlobTravelsWithProgress(t *testing.T) {
	content := bytes.Repeat([]byte("weights"), 10_000)
	blob, f := lackingBlob(t, content)
	c := dialFakes(t, hangLimit, f)
	var got, want []Progress
	c.progress = func(p Progress) { got = append(got, p) }
	if _, err := c.Submit(t.Context(), Submission{Initial: blob}); err != nil {
		t.Fatal(err)
	}
	m := blob.Manifest()
	back, err := c.Sets().Blob(t.Context(), job.Start{Manifest: m.Digest().String()})
	if err != nil {
		t.Fatal(err)
	}
	var read []byte
	if err := back.Read(1, len(content), func(_, _ int, page []byte) { read = append(read, page...) }); err != nil || !bytes.Equal(read, content) {
		t.Errorf("read %d bytes, %v: want the %d that were uploaded", len(read), err, len(content))
	}
	for _, what := range []string{"uploading the weights", "downloading the weights"} {
		for _, done := range []int64{0, int64(m.Shards[0].Bytes), m.Bytes()} {
			want = append(want, Progress{what, done, m.Bytes()})
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("progress %v, want %v", got, want)
	}
}

func TestProgressOfABrokenDownload(t *testing.T) {
	c := dialFakes(t, hangLimit, &fake{model: []byte("12345678"), breaks: 1})
	var got [][2]int64
	c.progress = func(p Progress) { got = append(got, [2]int64{p.Done, p.Total}) }
	if _, err := c.Model(t.Context(), "known", filepath.Join(t.TempDir(), "model")); err != nil {
		t.Fatal(err)
	}
	if want := [][2]int64{{0, 0}, {4, 0}, {4, 0}, {8, 0}, {8, 8}}; !slices.Equal(got, want) {
		t.Errorf("done and total %v, want %v", got, want)
	}
}
