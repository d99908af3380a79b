package stream

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/system/disk"
	"convoy/job"
)

const side, examples = 64, 200

// flat has n examples of one colour each, from the first colour on.
type flat struct{ first, n int }

func (f flat) Len() int { return f.n }

func (f flat) Example(i int, pixels []byte) int {
	copy(pixels, bytes.Repeat([]byte{byte(f.first + i)}, len(pixels)))
	return i % 2
}

// A coordinator answers from a set. fault may change a reply.
type coordinator struct {
	grpc.ClientConnInterface
	set           *core.Set
	fault         func(context.Context, *api.FetchExamplesResponse) error
	calls, images atomic.Int64
}

func newCoordinator(t *testing.T, first int) *coordinator {
	set, err := core.ImportInShards(core.Manifest{Name: "flat", Classes: 2, Channels: 1, Height: side, Width: side}, flat{first, examples}, flat{255, 1}, 30_000)
	if err != nil {
		t.Fatal(err)
	}
	return &coordinator{set: set}
}

func (c *coordinator) Invoke(ctx context.Context, _ string, in, out any, _ ...grpc.CallOption) error {
	req, reply, shards := in.(*api.FetchExamplesRequest), out.(*api.FetchExamplesResponse), c.set.Manifest.Shards
	c.calls.Add(1)
	for _, wanted := range req.Shards {
		shard := shards[slices.IndexFunc(shards, func(s core.Shard) bool { return s.Digest() == digest.Sum(wanted.Sha256) })]
		content, err := c.set.Shard(shard)
		stored, unlisted := core.ExamplesIn(content)
		if err != nil || unlisted != nil {
			return errors.Join(err, unlisted)
		}
		for _, i := range wanted.Examples {
			image, label := slices.Clone(content[stored[i].Offset:][:stored[i].Size]), stored[i].Label
			sum := digest.Of(image)
			if reply.Labels, reply.Digests = append(reply.Labels, uint32(label)), append(reply.Digests, sum[:]); req.Images {
				reply.Images = append(reply.Images, image)
			}
		}
	}
	if c.images.Add(int64(len(reply.Images))); c.fault != nil {
		return c.fault(ctx, reply)
	}
	return nil
}

type discard struct{}

func (discard) Add(float64) {}

// open returns a stream, and a function that ends it.
func open(t *testing.T, o Options, all ...*coordinator) (*Stream, func()) {
	lifetime, end := context.WithCancel(t.Context())
	o.Meter, o.OnFetchFailed = &DataLoadMeter{DownloadedBytesMetric: discard{}}, func(error) {}
	o.OnCacheWriteResult = func(err error) {
		if err != nil {
			t.Error(err)
		}
	}
	o.CoordinatorConns = func() (conns []grpc.ClientConnInterface) {
		for _, c := range all {
			conns = append(conns, c)
		}
		return conns
	}
	s := New(lifetime, all[0].set.Manifest, o)
	return s, func() { end(); s.Wait() }
}

// epoch reads all examples of a set whose first has this colour, as a data loader does.
func epoch(t *testing.T, s *Stream, first int) {
	order := make([]int, examples)
	for k := range order {
		order[k] = k * 37 % examples
	}
	for block := range slices.Chunk(order, min(8, s.MaxPendingExamples())) {
		s.PrefetchExamples(core.Train, block)
		for _, i := range block {
			if image, label := s.Record(core.Train, i, nil); !bytes.Equal(image, bytes.Repeat([]byte{byte(first + i)}, side*side)) || label != i%2 {
				t.Fatalf("example %d has %d bytes from %v, and label %d", i, len(image), image[:min(1, len(image))], label)
			}
		}
	}
}

func storeIn(t *testing.T, dir string) *core.Store {
	store, err := core.OpenStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func TestBounds(t *testing.T) {
	dir, c := t.TempDir(), newCoordinator(t, 0)
	limit := c.set.Manifest.Bytes() / 20
	s, end := open(t, Options{MaxMemoryBytes: limit, DiskCache: storeIn(t, dir), MaxDiskCacheBytes: limit}, c)
	epoch(t, s, 0)
	end()
	if cached := disk.Size(dir); c.images.Load() != examples || s.residentBytes > limit || cached > limit || cached < limit/2 {
		t.Errorf("%d images were fetched; %d bytes are in memory and %d on disk, of %d", c.images.Load(), s.residentBytes, cached, limit)
	}
}

// TestDiskCache: another version of a set costs its new images, and the cached ones that are damaged.
func TestDiskCache(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct{ first, fetched int }{{0, examples}, {2, 3}} {
		from := newCoordinator(t, c.first)
		s, end := open(t, Options{MaxMemoryBytes: 1 << 20, DiskCache: storeIn(t, dir)}, from)
		epoch(t, s, c.first)
		end()
		if got := from.images.Load(); got != int64(c.fetched) || s.opts.Meter.LoadingStats().GetBytes() != uint64(c.fetched*side*side) {
			t.Errorf("%d images were fetched (%v), want %d", got, s.opts.Meter.LoadingStats(), c.fetched)
		}
		name := digest.Of(bytes.Repeat([]byte{9}, side*side)).String()
		if err := os.WriteFile(filepath.Join(dir, "shards", name), make([]byte, side*side), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestFaultyCoordinator: the examples come from the other one, and the faulty one is seldom asked.
func TestFaultyCoordinator(t *testing.T) {
	type reply = *api.FetchExamplesResponse
	for name, fault := range map[string]func(context.Context, reply) error{
		"damaged image": func(_ context.Context, r reply) error { r.Images[0][5]++; return nil },
		"wrong label":   func(_ context.Context, r reply) error { r.Labels[0] = 2; return nil },
		"too few":       func(_ context.Context, r reply) error { r.Images = r.Images[1:]; return nil },
		"missing":       func(context.Context, reply) error { return status.Error(codes.NotFound, "no shard") },
		"hung":          func(ctx context.Context, _ reply) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				faulty, good := newCoordinator(t, 0), newCoordinator(t, 0)
				faulty.fault = fault
				s, end := open(t, Options{MaxMemoryBytes: 1 << 20}, faulty, good)
				defer end()
				if epoch(t, s, 0); faulty.calls.Load() != 1 {
					t.Errorf("it was asked %d times", faulty.calls.Load())
				}
			})
		})
	}
}

// TestOutage: a reader waits and says why, until a coordinator is back or the job ends.
func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, back := newCoordinator(t, 0), time.Now().Add(time.Minute)
		c.fault = func(_ context.Context, r *api.FetchExamplesResponse) error {
			if time.Now().Before(back) || r.Labels[0] == 1 {
				return status.Error(codes.Unavailable, "down")
			}
			return nil
		}
		s, end := open(t, Options{MaxMemoryBytes: 1 << 20}, c)
		sizes := make(chan int)
		go func() {
			for i := range 2 {
				image, _ := s.Record(core.Train, i, nil)
				sizes <- len(image)
			}
		}()
		time.Sleep(time.Second)
		if l := s.opts.Meter.LoadingStats(); l.Trouble != "down" || time.Duration(l.WaitingNanos) != time.Second {
			t.Errorf("during the outage: %v", l)
		}
		if size := <-sizes; size != side*side || s.opts.Meter.TotalWait() < time.Minute {
			t.Errorf("%d bytes after %v", size, s.opts.Meter.TotalWait())
		}
		if end(); <-sizes != 0 {
			t.Error("an image without a coordinator")
		}
	})
}

func TestLabelsNeedNoImages(t *testing.T) {
	c := newCoordinator(t, 0)
	s, end := open(t, Options{MaxMemoryBytes: 1 << 20}, c)
	defer end()
	got, err := core.FromRecords(t.Context(), c.set.Manifest, s).Labels(t.Context(), core.Train)
	if err != nil || !slices.Equal(got, slices.Repeat([]int32{0, 1}, examples/2)) || c.images.Load() > 0 {
		t.Errorf("labels %v with %d images: %v", got, c.images.Load(), err)
	}
}

func TestTableOfNumbersIsStreamed(t *testing.T) {
	about := core.Manifest{Name: "flat", Classes: 1, Channels: 1, Height: side, Width: side, Target: job.TargetNumbers, Numbers: []float64{0.5, 7, 5000: 9}}
	set, err := core.Import(about, flat{0, examples}, flat{255, 1})
	if err != nil {
		t.Fatal(err)
	}
	s, end := open(t, Options{MaxMemoryBytes: 1 << 20, DiskCache: storeIn(t, t.TempDir())}, &coordinator{set: set})
	defer end()
	sent := set.Manifest
	sent.Numbers = nil
	if table, err := core.TargetsOf(t.Context(), core.FromRecords(t.Context(), sent, s)); err != nil || !slices.Equal(table.Numbers, about.Numbers) {
		t.Errorf("%d numbers, %v", len(table.Numbers), err)
	}
	epoch(t, s, 0)
}
