package features

import (
	"os"
	"testing"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/swarm"
)

// TestSwarmOrDownload: who is offered a swarm for 40 examples of 64 KiB.
func TestSwarmOrDownload(t *testing.T) {
	dir := t.TempDir()
	c := cacheIn(dir, 1<<30)
	share := func(client uint64, swarm bool, delivered ...*api.Feature) *api.ShareFeaturesResponse {
		t.Helper()
		reply, err := c.HandleShareRequest(t.Context(), digest.Sum{}, &api.ShareFeaturesRequest{
			Worker: "w", Client: client, Download: true, Swarm: swarm, Delivered: delivered,
			Shelves: []*api.FeatureShelf{{Key: make([]byte, imageDigestBytes), Split: "train", Floats: 16 << 10}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return reply
	}
	var all []*api.Feature
	for i := range uint32(examples) {
		all = append(all, &api.Feature{Example: i, Values: make([]byte, 64<<10)})
	}
	if alone := share(1, true, all...); alone.Swarm || c.SwarmForSession(alone.Session) != nil {
		t.Error("a single worker is offered a swarm")
	}
	if second := share(2, true); !second.Swarm || len(second.Features) > 0 || c.SwarmForSession(second.Session) == nil || c.SwarmForSession(second.Session+1) != nil {
		t.Errorf("the second worker gets %d features; a swarm: %t", len(second.Features), second.Swarm)
	}
	if released := share(3, false); released.Swarm || len(released.Features) == 0 {
		t.Error("a worker of an earlier release gets no features")
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for _, r := range c.passesByID {
		if _, err := r.readPiece(0); err == nil {
			t.Error("a piece is read from a lost file")
		}
	}
	if after := share(2, true); after.Swarm || after.Done > 0 {
		t.Errorf("after the loss, %d examples count as done; a swarm: %t", after.Done, after.Swarm)
	}
}

func TestFewFeaturesForManyWorkers(t *testing.T) {
	const floats, workers = 1 << 10, 64
	c, sent := cacheIn(t.TempDir(), 1<<30), 0
	req := &api.ShareFeaturesRequest{Worker: "w", Download: true, Swarm: true, Shelves: []*api.FeatureShelf{{Key: make([]byte, imageDigestBytes), Split: "train", Floats: floats}}}
	for i := range uint32(examples) {
		req.Delivered = append(req.Delivered, &api.Feature{Example: i, Values: make([]byte, 4*floats)})
	}
	for req.Client = 1; req.Client <= workers; req.Client++ {
		reply, err := c.HandleShareRequest(t.Context(), digest.Sum{}, req)
		if err != nil {
			t.Fatal(err)
		}
		sent += 4 * floats * len(reply.Features)
	}
	if sent == 0 || sent > swarm.MinBytesForSwarmDownload {
		t.Errorf("the replies have %d bytes of features", sent)
	}
}
