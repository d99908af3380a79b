package coordinator

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/cluster/backup"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
)

// packedNames returns a list of n file names.
func packedNames(t *testing.T, n int) []byte {
	var packed bytes.Buffer
	text := gzip.NewWriter(&packed)
	for i := range n {
		if _, err := fmt.Fprintf(text, "\"cat/%d.png\"\n", i); err != nil {
			t.Fatal(err)
		}
	}
	if err := text.Close(); err != nil {
		t.Fatal(err)
	}
	return packed.Bytes()
}

func TestFileNamesStayWithTheirSet(t *testing.T) {
	c := startCluster(t, 3)
	cl, err := client.Dial("r2:1", client.Options{Dialer: func(ctx context.Context, address string) (net.Conn, error) {
		return c.network.dial(ctx, strings.TrimSuffix(address, ":1"))
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	set, packed := tinySet(t, "mnist", 28), packedNames(t, 60)
	sum, leader := set.Manifest.Digest(), c.servers["r1"]
	if got, err := cl.FileNames(c.ctx(), set.Manifest.ForRecipe()); got != nil || err != nil {
		t.Errorf("before the submission: %q, %v", got, err)
	}
	set.UseNames(func() ([]byte, error) { return packed, nil })
	if _, err := cl.Submit(c.ctx(), client.Submission{RequestID: "request-of-a-test-06", File: []byte(mnistJob), Data: set}); err != nil {
		t.Fatal(err)
	}
	if got, want := leader.storage.buildInventory().totalDatasetBytes, set.Manifest.Bytes()+int64(len(packed)); got != want {
		t.Errorf("the set has %d bytes, want %d with its names", got, want)
	}

	for _, bad := range [][]byte{nil, packed[:len(packed)-1], packedNames(t, 59), packedNames(t, 61)} {
		_, err := api.NewFileNamesClient(c.conn("r3")).PutNames(c.ctx(), &api.NameList{Digest: sum[:], Packed: bad})
		wantCode(t, err, codes.InvalidArgument)
	}
	_, err = api.NewFileNamesClient(c.conn("r3")).PutNames(c.ctx(), &api.NameList{Digest: make([]byte, len(sum)), Packed: packed})
	wantCode(t, err, codes.NotFound)

	// A coordinator that the submission has not reached asks the others.
	late := c.servers["r2"]
	if err := cmp.Or(late.shards.fetchMissingManifestAndShards(c.ctx(), sum), late.shards.fetchDatasetFileNames(c.ctx(), sum)); err != nil {
		t.Fatal(err)
	}
	if got, err := cl.FileNames(c.ctx(), set.Manifest.ForRecipe()); !bytes.Equal(got, packed) || err != nil {
		t.Errorf("a follower has %q, %v", got, err)
	}

	var file bytes.Buffer
	w, dir := backup.NewWriter(&file, backup.Head{FormatVersion: backup.LatestFormatVersion}), t.TempDir()
	if err := cmp.Or(w.AddDataset(leader.shards.store.Store, &api.Control{}, sum), w.Finish(&api.Control{Manifests: [][]byte{sum[:]}})); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.VerifyAndUnpack(c.ctx(), &file, dir); err != nil {
		t.Fatal(err)
	}
	restored, err := core.OpenStore(filepath.Join(dir, rundir.Data))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := restored.PackedNames(sum); !bytes.Equal(got, packed) || err != nil {
		t.Errorf("the backup has %q, %v", got, err)
	}
	if err := restored.RemoveDeleted(map[digest.Sum]uint64{sum: 1}); err != nil || restored.NamesBytes(sum) > 0 {
		t.Errorf("%d bytes of names outlive their set: %v", restored.NamesBytes(sum), err)
	}
}
