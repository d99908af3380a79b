// Package stream gives a worker the examples that it needs, instead of the whole data set.
//
// The order of the examples is a pure function, so the data loader announces them some steps
// ahead. A Stream fetches them from the coordinators into a bounded cache in memory, and through
// a bounded cache on disk. Each image is compared with the digest that a coordinator took from
// the checked shard. One that is damaged or missing is fetched from another coordinator, and a
// reader waits until then.
//
// If the set lies at a place, the coordinators send only labels, digests and offsets, and the Stream
// reads the images there. What it cannot read there, it asks the coordinators for.
//
// Streaming examples instead of shards keeps the shuffle complete. The digests must come from a
// coordinator, because a manifest has digests only for whole shards.
package stream

import (
	"container/list"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"convoy/client"
	"convoy/data/core"
	"convoy/internal/system/sleep"
)

const (
	// tinyImage is a disk's block. Sets of smaller images are cheaper to send and cache in shards.
	tinyImage = 4 << 10
	// tinyPlaced takes its place for a set at a place, so that a coordinator's index of the examples
	// stays well under 1 % of the set.
	tinyPlaced = 8 << 10
	// A call fetches up to callBytes or callImages, and up to calls run at a time.
	callBytes, callImages, calls = 1 << 20, 256, 4
	// callLabels is the number of labels in one call.
	callLabels = 1 << 16
	// entryBytes is the memory of an entry without its image.
	entryBytes = 300
	// retryPause is the pause after all coordinators have failed.
	retryPause = 250 * time.Millisecond
)

// Suits reports whether a set should be streamed. placed says that it lies at a place.
func Suits(m core.Manifest, placed bool) bool {
	if placed {
		return meanBytes(m) >= tinyPlaced
	}
	return meanBytes(m) >= tinyImage
}

func meanBytes(m core.Manifest) int64 { return m.Bytes() / int64(m.Train+m.Val+m.Test) }

// Options set up a Stream.
type Options struct {
	Replicas   func() []grpc.ClientConnInterface
	Direct     *Direct           // nil unless the set lies at a place
	Memory     int64             // bytes of examples to hold
	Cache      client.ShardCache // nil keeps nothing on disk
	CacheBytes int64             // bounds Cache; 0 keeps all
	Meter      *Meter
	Trouble    func(error) // called if no coordinator gives some examples; the Stream tries again
	Cached     func(error) // called if a write to Cache fails, and with nil once one succeeds
}

// A Stream implements core.Records for one job. It is safe for concurrent use.
type Stream struct {
	o       Options
	life    context.Context
	from    *fetcher
	disk    *diskCache
	mean    int64 // bytes of an image
	running sync.WaitGroup

	lock     sync.Mutex
	entries  map[key]*entry
	recent   list.List // of the entries that are loaded; the last one was expected last
	bytes    int64     // of all entries, with the mean for those that are not loaded
	queue    []batch
	fetchers int
}

type key struct {
	split string
	index int
}

// An entry is an example. Until ready is closed it is being fetched. It has no image after
// that if the stream's life has ended.
type entry struct {
	key
	label   int
	image   []byte
	ready   chan struct{}
	element *list.Element // in recent
}

// A batch has entries of one split.
type batch []*entry

// New returns a Stream whose examples are valid until life ends. Then call Wait.
func New(life context.Context, m core.Manifest, o Options) *Stream {
	s := &Stream{o: o, life: life, from: newFetcher(&m, o.Replicas), mean: meanBytes(m), entries: map[key]*entry{}}
	if o.Cache != nil {
		s.disk = &diskCache{o.Cache, o.CacheBytes, o.Cached, make(chan example, unwritten)}
		s.running.Go(func() { s.disk.write(life) })
	}
	return s
}

// Wait returns once nothing is fetched or written any more. life must have ended, and all readers
// must have returned.
func (s *Stream) Wait() { s.running.Wait() }

// Window returns how many examples may be expected and unread at a time.
func (s *Stream) Window() int { return int(max(1, s.o.Memory/2/(s.mean+entryBytes))) }

// Expect begins to fetch examples that will be read soon, after those that were expected earlier.
func (s *Stream) Expect(split string, indices []int) {
	s.lock.Lock()
	defer s.lock.Unlock()
	var missing batch
	for _, i := range indices {
		if e, made := s.entry(key{split, i}); made {
			missing = append(missing, e)
		} else if e.element != nil {
			s.recent.MoveToBack(e.element)
		}
	}
	s.queue = slices.AppendSeq(s.queue, slices.Chunk(missing, int(min(callImages, max(1, callBytes/s.mean)))))
	for range min(len(s.queue), calls-s.fetchers) {
		s.fetchers++
		s.running.Go(s.work)
	}
}

// entry returns the entry of an example. If it was made, the caller must have it loaded.
func (s *Stream) entry(k key) (e *entry, made bool) {
	if e = s.entries[k]; e != nil {
		return e, false
	}
	e = &entry{key: k, ready: make(chan struct{})}
	s.entries[k], s.bytes = e, s.bytes+s.mean+entryBytes
	return e, true
}

// work loads batches until the queue is empty.
func (s *Stream) work() {
	for {
		s.lock.Lock()
		if len(s.queue) == 0 {
			s.fetchers--
			s.lock.Unlock()
			return
		}
		b := s.queue[0]
		s.queue[0], s.queue = nil, s.queue[1:]
		s.lock.Unlock()
		s.load(b)
	}
}

// Record implements core.Records. It fetches an example that was not expected.
func (s *Stream) Record(split string, i int, buffer []byte) (stored []byte, label int) {
	s.lock.Lock()
	e, made := s.entry(key{split, i})
	s.lock.Unlock()
	select {
	case <-e.ready:
	default:
		done := s.o.Meter.wait()
		if made {
			s.load(batch{e})
		}
		<-e.ready
		done()
	}
	return append(buffer[:0], e.image...), e.label
}

// Labels implements core.Records. It fetches no image.
func (s *Stream) Labels(ctx context.Context, split string) (all []int32, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	for n := s.from.manifest.Len(split); len(all) < n; {
		indices := make([]int, min(callLabels, n-len(all)))
		for k := range indices {
			indices[k] = len(all) + k
		}
		got := s.fetch(ctx, split, indices, labels)
		if got == nil {
			return nil, ctx.Err()
		}
		for _, e := range got {
			all = append(all, int32(e.label))
		}
	}
	return all, nil
}

// load fills a batch from the disk, then from the set's place, and the rest from the coordinators.
func (s *Stream) load(b batch) {
	var known []example
	if s.o.Direct != nil {
		known = s.fetchBatch(b, spans)
	} else if s.disk != nil {
		known = s.fetchBatch(b, digests)
	}
	if s.disk != nil {
		for k := range known {
			known[k].image = s.disk.get(known[k].stored.Sum)
		}
		b, known = s.finishSome(b, known, s.finish)
	}
	if s.o.Direct != nil && s.life.Err() == nil {
		s.o.Direct.fill(s.life, known)
		b, _ = s.finishSome(b, known, s.downloaded)
	}
	for k, e := range s.fetchBatch(b, images) {
		s.downloaded(b[k], e)
	}
}

// finishSome calls finish for the entries whose examples have images, and returns the others.
func (s *Stream) finishSome(b batch, got []example, finish func(*entry, example)) (rest batch, lacking []example) {
	for k, e := range got {
		if s.from.fits(b[k].split, len(e.image)) {
			finish(b[k], e)
		} else {
			e.image = nil
			rest, lacking = append(rest, b[k]), append(lacking, e)
		}
	}
	return rest, lacking
}

// downloaded is finish for an example that was not on the disk.
func (s *Stream) downloaded(e *entry, got example) {
	if s.finish(e, got); got.image != nil {
		s.o.Meter.Downloaded(len(got.image))
		s.disk.put(got)
	}
}

// fetchBatch returns empty examples if the stream's life has ended.
func (s *Stream) fetchBatch(b batch, d detail) []example {
	if len(b) == 0 {
		return nil
	}
	indices := make([]int, len(b))
	for k, e := range b {
		indices[k] = e.index
	}
	if got := s.fetch(s.life, b[0].split, indices, d); got != nil {
		return got
	}
	return make([]example, len(b))
}

// fetch tries until it has the examples. It returns nil if ctx ends first.
func (s *Stream) fetch(ctx context.Context, split string, indices []int, d detail) []example {
	for ctx.Err() == nil {
		got, err := s.from.fetch(ctx, split, indices, d)
		if err == nil {
			s.o.Meter.tried("")
			return got
		}
		reasons := slices.Compact(slices.Sorted(strings.SplitSeq(err.Error(), "\n")))
		if ctx.Err() == nil && s.o.Meter.tried(strings.Join(reasons, "; ")) {
			s.o.Trouble(err)
		}
		sleep.For(ctx, retryPause)
	}
	return nil
}

// finish completes an entry, and drops the oldest ones beyond the limit. Their readers keep them.
func (s *Stream) finish(e *entry, got example) {
	s.lock.Lock()
	defer s.lock.Unlock()
	e.label, e.image, e.element = got.label, got.image, s.recent.PushBack(e)
	close(e.ready)
	for s.bytes += int64(len(got.image)) - s.mean; s.bytes > s.o.Memory && s.recent.Len() > 0; {
		oldest := s.recent.Remove(s.recent.Front()).(*entry)
		delete(s.entries, oldest.key)
		s.bytes -= int64(len(oldest.image)) + entryBytes
	}
}
