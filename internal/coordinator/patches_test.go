package coordinator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
)

// countedConn counts the bytes in both directions.
type countedConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func (c countedConn) Write(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// noise has images that depend only on their numbers.
type noise struct{ first, n int }

func (s noise) Len() int { return s.n }

func (s noise) Example(i int, pixels []byte) int {
	_, _ = rand.NewChaCha8([32]byte{byte(s.first + i), byte((s.first + i) >> 8)}).Read(pixels) // never fails
	return i % 2
}

// version returns a dataset that has this many more images at its start, so that all shards differ.
func version(t *testing.T, side, more int) *core.Set {
	t.Helper()
	set, err := core.ImportInShards(core.Manifest{Name: "mnist", Classes: 2, Channels: 1, Height: side, Width: side}, noise{100 - more, 200 + more}, noise{1000 - more, 20}, 40*side*side)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// upload submits a job with a dataset, and waits until all coordinators have it. It returns the traffic
// of all connections as a share of the dataset.
func (c *cluster) upload(id string, set *core.Set) float64 {
	c.t.Helper()
	before := c.network.bytes.Load()
	cl, err := client.Dial(id, client.Options{Dialer: func(ctx context.Context, _ string) (net.Conn, error) { return c.network.dial(ctx, id) }})
	if err == nil {
		_, err = cl.Submit(c.ctx(), client.Submission{RequestID: fmt.Sprintf("request-%.16s", set.Manifest.Digest()), File: []byte(mnistJob), Data: set})
	}
	if err != nil || cl.Close() != nil {
		c.t.Fatal(err)
	}
	time.Sleep(3 * minShardAntiEntropyInterval) // of synctest's clock
	for id, s := range c.servers {
		if len(s.shards.store.Lacking(set.Manifest)) > 0 {
			c.t.Fatalf("%s lacks shards", id)
		}
	}
	return float64(c.network.bytes.Load()-before) / float64(set.Manifest.Bytes())
}

func TestAGrownSetCostsWhatIsNew(t *testing.T) { synctest.Test(t, testAGrownSetCostsWhatIsNew) }

func testAGrownSetCostsWhatIsNew(t *testing.T) {
	c := startCluster(t, 3)
	if share := c.upload("r2", version(t, 128, 0)); share < 3 {
		t.Fatalf("the first version took %.2f of its size", share)
	}
	grown := version(t, 128, 1)
	if n := c.missing("r1", grown); n != len(grown.Manifest.Shards) {
		t.Fatalf("only %d shards are new", n)
	}
	if share := c.upload("r2", grown); share > 0.15 { // a shard is 0.18
		t.Errorf("2 new images of 221 took %.2f of the set", share)
	}
}

// Only r1 gets the upload, as if the others had been down. It sends them patches, or they fetch some.
func TestPatchesReachThoseThatMissedTheUpload(t *testing.T) {
	synctest.Test(t, testPatchesReachThoseThatMissedTheUpload)
}

func testPatchesReachThoseThatMissedTheUpload(t *testing.T) {
	c := startCluster(t, 3)
	c.upload("r1", version(t, 128, 0))
	grown, r1 := version(t, 128, 1), c.servers["r1"].shards
	for _, s := range grown.Manifest.Shards {
		b, err := grown.Shard(s)
		if err != nil || r1.store.Put(s.Digest(), b) != nil {
			t.Fatal(err)
		}
	}
	if err := r1.store.PutManifest(grown.Manifest); err != nil {
		t.Fatal(err)
	}
	for id, move := range map[string]func() error{
		"r2": func() error {
			to, err := r1.storeClientFor(c.group.members[1])
			if err != nil {
				return err
			}
			return r1.sendShards(c.ctx(), to, grown.Manifest, digestsOf(grown.Manifest.Shards))
		},
		"r3": func() error {
			return c.servers["r3"].shards.fetchMissingManifestAndShards(c.ctx(), grown.Manifest.Digest())
		},
	} {
		before := c.network.bytes.Load()
		if err := move(); err != nil || len(c.servers[id].shards.store.Lacking(grown.Manifest)) > 0 {
			t.Errorf("%s lacks shards, or %v", id, err)
		}
		if n := c.network.bytes.Load() - before; n > grown.Manifest.Bytes()/30 {
			t.Errorf("%s took %d bytes for a set of %d", id, n, grown.Manifest.Bytes())
		}
	}
}

func TestDamageInTheEarlierVersionCostsWholeShards(t *testing.T) {
	synctest.Test(t, testDamageInTheEarlierVersionCostsWholeShards)
}

func testDamageInTheEarlierVersionCostsWholeShards(t *testing.T) {
	c := startCluster(t, 1)
	first, grown := version(t, 128, 0), version(t, 128, 1)
	c.upload("r1", first)
	damaged := first.Manifest.Shards[2]
	if err := os.WriteFile(filepath.Join(c.servers["r1"].cfg.Dir, rundir.Data, "shards", damaged.SHA256), make([]byte, damaged.Bytes), 0o644); err != nil {
		t.Fatal(err)
	}
	if share := c.upload("r1", grown); share < 0.15 || share > 0.5 {
		t.Errorf("the upload took %.2f of the set, want one or two shards", share)
	}
	for _, s := range grown.Manifest.Shards {
		if _, err := c.servers["r1"].shards.store.Get(s.Digest()); err != nil {
			t.Error(err)
		}
	}
}

func TestTinyImagesTravelInWholeShards(t *testing.T) {
	synctest.Test(t, testTinyImagesTravelInWholeShards)
}

func testTinyImagesTravelInWholeShards(t *testing.T) {
	c := startCluster(t, 1)
	c.upload("r1", version(t, 28, 0))
	grown := version(t, 28, 1).Manifest
	if bases := c.servers["r1"].shards.choosePatchBaseDatasets(c.ctx(), grown, grown.Bytes()); len(bases) > 0 {
		t.Errorf("%d sets are searched for images of 784 bytes", len(bases))
	}
}

// withoutBasesConn is a coordinator that lacks the base shards of all patches.
type withoutBasesConn struct {
	grpc.ClientConnInterface
	calls *[]string
}

func (r withoutBasesConn) Invoke(_ context.Context, method string, _, _ any, _ ...grpc.CallOption) error {
	if *r.calls = append(*r.calls, method); method == api.Patches_StorePatch_FullMethodName {
		return status.Error(codes.NotFound, "no such shard")
	}
	return nil
}

func TestACoordinatorWithoutTheBasesGetsTheWholeShard(t *testing.T) {
	var calls []string
	conn := withoutBasesConn{calls: &calls}
	to := peerStoreClient{ShardsClient: api.NewShardsClient(conn), PatchesClient: api.NewPatchesClient(conn)}
	err := to.sendPatchOrShard(t.Context(), &api.Patch{Bases: [][]byte{nil}}, &api.PutShardRequest{})
	if err != nil || len(calls) != 2 || calls[1] != api.Shards_StoreShard_FullMethodName {
		t.Errorf("calls %v, %v", calls, err)
	}
}
