package features

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"convoy/api"
	"convoy/digest"
)

const examples = 40

// cacheIn returns a cache in which dataset v has the images from v on.
func cacheIn(dir string, limit int64) *Cache {
	return New(Options{Dir: dir, MaxDiskBytes: limit, CheckFreeSpace: func(int64) error { return nil }, ListExamples: func(set digest.Sum, _ string) (all []Example, _ error) {
		for i := range examples {
			all = append(all, Example{digest.Sum{set[0] + byte(i)}, i % 2})
		}
		return all, nil
	}})
}

// A worker's features of an image are four times its number.
type worker struct {
	t        *testing.T
	set      byte
	request  *api.ShareFeaturesRequest
	has      map[uint32]bool
	computed int
}

var clients uint64

func newWorker(t *testing.T, name string, set, key byte) *worker {
	clients++
	return &worker{t: t, set: set, has: map[uint32]bool{}, request: &api.ShareFeaturesRequest{
		Worker: name, Incarnation: "1", Client: clients, Want: 4, Download: true,
		Shelves: []*api.FeatureShelf{{Key: bytes.Repeat([]byte{key}, imageDigestBytes), Split: "train", Floats: 1}},
	}}
}

func (w *worker) values(example uint32) []byte { return bytes.Repeat([]byte{w.set + byte(example)}, 4) }

// turn reports whether the pass is over.
func (w *worker) turn(c *Cache) bool {
	w.t.Helper()
	r := w.request
	reply, err := c.HandleShareRequest(w.t.Context(), digest.Sum{w.set}, r)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, f := range reply.Features {
		if w.has[f.Example] = true; !bytes.Equal(f.Values, w.values(f.Example)) || f.Label != f.Example%2 {
			w.t.Fatalf("downloaded %v", f)
		}
	}
	r.Session, r.Cursor, r.Delivered = reply.Session, reply.Cursor, nil
	for _, i := range r.Held {
		w.has[i], w.computed, r.Delivered = true, w.computed+1, append(r.Delivered, &api.Feature{Example: i, Values: w.values(i)})
	}
	r.Held = reply.Claimed
	return reply.Done == reply.Total && len(reply.Features) == 0
}

// finish returns how many examples the workers have computed.
func finish(c *Cache, workers ...*worker) (computed int) {
	for over := false; !over; {
		over = true
		for _, w := range workers {
			over = w.turn(c) && over
		}
	}
	for _, w := range workers {
		if computed += w.computed; len(w.has) != examples {
			w.t.Errorf("%s has %d examples", w.request.Worker, len(w.has))
		}
	}
	return computed
}

func expect(t *testing.T, what string, got, want int) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %d examples were computed, want %d", what, got, want)
	}
}

func TestOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		a, b := newWorker(t, "a", 0, 0), newWorker(t, "b", 0, 0)
		expect(t, "two workers", finish(cacheIn(dir, 1<<20), a, b), examples)
		expect(t, "one of them", a.computed, examples/2)
		expect(t, "a later process", finish(cacheIn(dir, 1<<20), newWorker(t, "a", 0, 0)), 0)
		expect(t, "three new images", finish(cacheIn(dir, 1<<20), newWorker(t, "a", 3, 0)), 3)
		expect(t, "another backbone", finish(cacheIn(dir, 1<<20), newWorker(t, "a", 0, 1)), examples)
	})
}

func TestSilentWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, silent, begun := cacheIn(t.TempDir(), 1<<20), newWorker(t, "a", 0, 0), time.Now()
		for range 3 { // it delivers one claim, and holds two
			silent.turn(c)
		}
		expect(t, "the other", finish(c, newWorker(t, "b", 0, 0)), examples-4)
		if took := time.Since(begun); took < minClaimTimeout || took > 2*minClaimTimeout {
			t.Errorf("its claims were taken after %v", took)
		}
	})
}

func TestLostResponseAndNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, w := cacheIn(t.TempDir(), 1<<20), newWorker(t, "a", 0, 0)
		w.turn(c)
		if _, err := c.HandleShareRequest(t.Context(), digest.Sum{}, w.request); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		expect(t, "after a lost response", finish(c, w), examples)
		if time.Since(begun) >= minClaimTimeout {
			t.Error("the worker waited for its own claims")
		}
		expect(t, "under a new leader", finish(cacheIn(t.TempDir(), 1<<20), w), 2*examples)
	})
}

func TestDamagedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := cacheIn(dir, 1<<20)
		finish(c, newWorker(t, "a", 0, 0))
		path := diskStore(dir).listFiles()[0].path
		b, err := os.ReadFile(path)
		b[imageDigestBytes]++
		if err := errors.Join(err, os.WriteFile(path, b[:len(b)-1], 0o600)); err != nil {
			t.Fatal(err)
		}
		expect(t, "a changed and a cut record", finish(c, newWorker(t, "b", 0, 0)), 2)
		expect(t, "after the repair", finish(cacheIn(dir, 1<<20), newWorker(t, "c", 0, 0)), 0)
	})
}

func TestQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, wrong := cacheIn(t.TempDir(), 1<<20), newWorker(t, "a", 0, 0)
		finish(c, wrong, newWorker(t, "b", 0, 0))
		c.QuarantineWorker("a", "1")
		expect(t, "without its deliveries", finish(c, newWorker(t, "c", 0, 0)), wrong.computed)
		if _, err := c.HandleShareRequest(t.Context(), digest.Sum{}, wrong.request); err == nil {
			t.Error("it still takes part")
		}
		wrong.request.Incarnation = "2"
		wrong.turn(c)
	})
}

func TestLimit(t *testing.T) {
	dir, one := t.TempDir(), int64(examples*recordBytes(1))
	for key := range byte(4) {
		finish(cacheIn(dir, 2*one), newWorker(t, "a", 0, key))
	}
	if n := len(diskStore(dir).listFiles()); n != 2 {
		t.Errorf("%d passes are stored, want 2", n)
	}
	if _, err := cacheIn(dir, one-1).HandleShareRequest(t.Context(), digest.Sum{}, newWorker(t, "a", 0, 9).request); err == nil {
		t.Error("a pass exceeds the limit")
	}
}

func TestInvalidRequests(t *testing.T) {
	c := cacheIn(t.TempDir(), 1<<20)
	for i, change := range []func(r *api.ShareFeaturesRequest){
		func(r *api.ShareFeaturesRequest) { r.Client = 0 },
		func(r *api.ShareFeaturesRequest) { r.Shelves = nil },
		func(r *api.ShareFeaturesRequest) { r.Shelves[0].Key = nil },
		func(r *api.ShareFeaturesRequest) { r.Shelves[0].Floats = 1 << 30 },
		func(r *api.ShareFeaturesRequest) { r.Held = []uint32{examples} },
		func(r *api.ShareFeaturesRequest) { r.Cursor = 1 },
		func(r *api.ShareFeaturesRequest) { r.Delivered = []*api.Feature{{Example: examples}} },
		func(r *api.ShareFeaturesRequest) { r.Delivered = []*api.Feature{{Values: []byte{1}}} },
	} {
		w := newWorker(t, fmt.Sprint(i), 0, 0)
		w.turn(c)
		change(w.request)
		if _, err := c.HandleShareRequest(t.Context(), digest.Sum{}, w.request); !errors.Is(err, ErrInvalidRequest) {
			t.Errorf("change %d: %v", i, err)
		}
	}
}

func TestCollect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := cacheIn(dir, 1<<20)
		finish(c, newWorker(t, "a", 0, 0), newWorker(t, "b", 0, 0))
		finish(c, newWorker(t, "a", 10, 0))
		wide := diskStore(dir).filePath(digest.Sum{1}, "a", 1)
		for _, image := range []byte{0, 10, 1, 11} {
			if _, err := appendToFile(wide, appendRecord(nil, digest.Sum{image}, make([]byte, 4*maxFloatsPerExample))); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := appendToFile(diskStore(dir).filePath(digest.Sum{2}, "a", 1), []byte("a record that a crash has torn")); err != nil {
			t.Fatal(err)
		}
		keep := func(first, n byte, want int) {
			t.Helper()
			images := ImageDigestSet{}
			for i := range n {
				images.Add(digest.Sum{first + i})
			}
			if err := c.CollectGarbage(func() (ImageDigestSet, error) { return images, nil }); err != nil || c.DiskUsageBytes() != int64(want) {
				t.Errorf("%d bytes are left, want %d: %v", c.DiskUsageBytes(), want, err)
			}
		}
		keep(10, examples, examples*recordBytes(1)+2*recordBytes(maxFloatsPerExample))
		expect(t, "the set that stays", finish(c, newWorker(t, "c", 10, 0)), 0)
		expect(t, "the deleted set", finish(c, newWorker(t, "c", 0, 0)), 10)
		if found := diskStore(dir).findRecords(digest.Sum{1}, maxFloatsPerExample, map[digest.Sum]bool{{10}: true, {11}: true}); len(found) != 2 {
			t.Errorf("%d of 2 wide records are intact", len(found))
		}
		keep(0, 0, 0)
		if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
			t.Errorf("%v is left: %v", left, err)
		}
	})
}
