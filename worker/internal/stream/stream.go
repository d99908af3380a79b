// Package stream fetches the examples that a worker needs, instead of the whole
// dataset.
//
// The order of the examples is a pure function, so the data loader announces
// them some steps ahead. A Stream fetches them from the coordinators into a
// bounded cache in memory, and through a bounded cache on disk. Each image is
// compared with the digest that a coordinator took from the verified shard. A
// damaged or missing image is fetched from another coordinator, and its reader
// waits until then.
//
// A dataset may have a location: a shared folder or S3 prefix from which the
// cluster reads it in place. The coordinators then send only labels, digests
// and offsets, and the Stream reads the images from the location. It asks the
// coordinators for the images that it cannot read there.
//
// Streaming examples instead of shards keeps the shuffle complete. The digests
// must come from a coordinator, because a manifest has digests only for whole
// shards.
//
// Begin reading at Stream (stream.go). A fetcher (fetch.go) calls the
// coordinators, a DirectDatasetReader (location_reader.go) reads a dataset's
// location, a diskCache (disk_cache.go) stores images on disk, and a DataLoadMeter
// (meter.go) collects the statistics for the worker's heartbeats.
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
	"convoy/internal/data/core"
	"convoy/internal/system/sleep"
)

const (
	// minMeanImageBytesToStream is the mean image size from which a dataset is
	// streamed example by example. It is one disk block: smaller images are
	// cheaper to send and to cache as whole shards.
	minMeanImageBytesToStream = 4 << 10
	// minMeanImageBytesToStreamDirect is the mean image size from which a dataset in
	// a shared folder or S3 prefix is streamed example by example. It keeps a
	// coordinator's index of the examples well under 1 % of the dataset's size.
	minMeanImageBytesToStreamDirect = 8 << 10
	// maxBytesPerCall limits the expected size of the images that one gRPC call
	// fetches. A call always fetches at least one image.
	maxBytesPerCall = 1 << 20
	// maxImagesPerCall limits the number of images that one gRPC call fetches,
	// which matters if the images are small.
	maxImagesPerCall = 256
	// maxConcurrentPrefetches limits the goroutines that prefetch examples at the
	// same time, and so the load that one worker puts on the coordinators.
	maxConcurrentPrefetches = 4
	// maxLabelsPerCall limits the labels that one gRPC call fetches, which
	// bounds the size of the response.
	maxLabelsPerCall = 1 << 16
	// entryOverheadBytes is the estimated memory of one cached example without
	// its image. It counts towards the memory limit.
	entryOverheadBytes = 300
	// retryInterval is the pause before examples are requested again after all
	// coordinators have failed. It avoids a busy loop.
	retryInterval = 250 * time.Millisecond
)

// ShouldStream reports whether a dataset's images are large enough to be
// fetched one by one instead of as whole shards. hasLocation says that workers
// read the dataset directly from a shared folder or S3 prefix.
func ShouldStream(m core.Manifest, hasLocation bool) bool {
	if hasLocation {
		return meanExampleBytes(m) >= minMeanImageBytesToStreamDirect
	}
	return meanExampleBytes(m) >= minMeanImageBytesToStream
}

func meanExampleBytes(m core.Manifest) int64 { return m.Bytes() / int64(core.StoredExamples(m)) }

// Options configures a Stream of dataset examples: its sources, its caches and
// its callbacks.
type Options struct {
	CoordinatorConns func() []grpc.ClientConnInterface
	// DirectReader reads images directly from the dataset's shared folder or
	// S3 prefix. It is nil if only the coordinators store the dataset.
	DirectReader *DirectDatasetReader
	// MaxMemoryBytes limits the total size of the examples that the Stream
	// caches in memory.
	MaxMemoryBytes int64
	// DiskCache stores fetched images on disk. nil disables the disk cache.
	DiskCache client.ShardCache
	// MaxDiskCacheBytes limits the total size of the disk cache. 0 means no
	// limit.
	MaxDiskCacheBytes int64
	Meter             *DataLoadMeter
	// OnFetchFailed is called when no coordinator delivers a batch of examples.
	// The Stream keeps retrying.
	OnFetchFailed func(error)
	// OnCacheWriteResult is called with the error when a write to the disk
	// cache fails, and with nil when writing succeeds for the first time or
	// recovers.
	OnCacheWriteResult func(error)
}

// A Stream fetches one job's examples on demand, and caches them in memory in
// least-recently-used order. It implements core.Records. It is safe for
// concurrent use: mu guards the cache and the queue of batches. Each example
// has at most one cache entry, so concurrent readers share one fetch.
type Stream struct {
	opts     Options
	lifetime context.Context
	fetcher  *fetcher
	disk     *diskCache
	// meanImageBytes is the mean stored size of the dataset's images.
	meanImageBytes int64
	goroutines     sync.WaitGroup

	mu      sync.Mutex
	entries map[exampleKey]*cacheEntry
	// lru orders the loaded cache entries for eviction. The front entry is
	// evicted first, and the back entry was loaded or announced most recently.
	lru list.List
	// residentBytes is the memory of all cached examples. An example that is
	// still being fetched counts with the mean image size.
	residentBytes  int64
	pendingBatches []fetchBatch
	activeLoaders  int
}

// An exampleKey identifies an example by its dataset split and its index in
// that split.
type exampleKey struct {
	split string
	index int
}

// A cacheEntry is one example in a Stream's memory cache. Until ready is
// closed, the example is being fetched. If the Stream was cancelled during the
// fetch, the entry has no image.
type cacheEntry struct {
	exampleKey
	label int
	image []byte
	ready chan struct{}
	// lruElement is the entry's position in the Stream's eviction list. It is
	// nil until the example is loaded.
	lruElement *list.Element
}

// A fetchBatch lists examples of one dataset split that are fetched together.
type fetchBatch []*cacheEntry

// New returns a Stream for the dataset with manifest m. Its examples are valid
// until lifetime ends. After that, call Wait.
func New(lifetime context.Context, m core.Manifest, o Options) *Stream {
	s := &Stream{opts: o, lifetime: lifetime, fetcher: newFetcher(&m, o.CoordinatorConns), meanImageBytes: meanExampleBytes(m), entries: map[exampleKey]*cacheEntry{}}
	if o.DiskCache != nil {
		s.disk = &diskCache{o.DiskCache, o.MaxDiskCacheBytes, o.OnCacheWriteResult, make(chan fetchedExample, maxQueuedCacheWrites)}
		s.goroutines.Go(func() { s.disk.runWriter(lifetime) })
	}
	return s
}

// Wait blocks until the Stream's background fetches and disk writes have
// stopped. The Stream's lifetime context must have ended, and all readers must
// have returned.
func (s *Stream) Wait() { s.goroutines.Wait() }

// MaxPendingExamples returns how many examples the data loader may prefetch without having
// read them. That many examples fill half of the memory limit.
func (s *Stream) MaxPendingExamples() int {
	return int(max(1, s.opts.MaxMemoryBytes/2/(s.meanImageBytes+entryOverheadBytes)))
}

// PrefetchExamples starts to fetch examples that the data loader will read soon. They are
// fetched in the background, after the examples of earlier calls.
func (s *Stream) PrefetchExamples(split string, indices []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var missing fetchBatch
	for _, i := range indices {
		if e, created := s.getOrCreateEntry(exampleKey{split, i}); created {
			missing = append(missing, e)
		} else if e.lruElement != nil {
			s.lru.MoveToBack(e.lruElement)
		}
	}
	s.pendingBatches = slices.AppendSeq(s.pendingBatches, slices.Chunk(missing, int(min(maxImagesPerCall, max(1, maxBytesPerCall/s.meanImageBytes)))))
	for range min(len(s.pendingBatches), maxConcurrentPrefetches-s.activeLoaders) {
		s.activeLoaders++
		s.goroutines.Go(s.runLoader)
	}
}

// getOrCreateEntry returns the cache entry of an example. If it has created the
// entry, the caller must make sure that the example is loaded. The caller must
// hold mu.
func (s *Stream) getOrCreateEntry(k exampleKey) (e *cacheEntry, created bool) {
	e = s.entries[k]
	if e != nil {
		return e, false
	}
	e = &cacheEntry{exampleKey: k, ready: make(chan struct{})}
	s.entries[k], s.residentBytes = e, s.residentBytes+s.meanImageBytes+entryOverheadBytes
	return e, true
}

// runLoader loads the queued batches of examples until the queue is empty.
func (s *Stream) runLoader() {
	for {
		s.mu.Lock()
		if len(s.pendingBatches) == 0 {
			s.activeLoaders--
			s.mu.Unlock()
			return
		}
		b := s.pendingBatches[0]
		s.pendingBatches[0], s.pendingBatches = nil, s.pendingBatches[1:]
		s.mu.Unlock()
		s.loadBatch(b)
	}
}

// Record returns the stored image and the label of example i, and blocks until
// they have arrived. It fetches the example itself if no prefetch has requested
// it. It implements core.Records.
func (s *Stream) Record(split string, i int, buffer []byte) (stored []byte, label int) {
	s.mu.Lock()
	e, created := s.getOrCreateEntry(exampleKey{split, i})
	s.mu.Unlock()
	select {
	case <-e.ready:
	default:
		done := s.opts.Meter.startDataWaitTimer()
		if created {
			s.loadBatch(fetchBatch{e})
		}
		<-e.ready
		done()
	}
	return append(buffer[:0], e.image...), e.label
}

// Labels fetches the labels of all examples of a dataset split, without their
// images. It implements core.Records.
func (s *Stream) Labels(ctx context.Context, split string) (all []int32, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.lifetime, cancel)()
	for n := s.fetcher.manifest.Len(split); len(all) < n; {
		indices := make([]int, min(maxLabelsPerCall, n-len(all)))
		for k := range indices {
			indices[k] = len(all) + k
		}
		got := s.fetchWithRetry(ctx, split, indices, fetchLabels)
		if got == nil {
			return nil, ctx.Err()
		}
		for _, e := range got {
			all = append(all, int32(e.label))
		}
	}
	return all, nil
}

// loadBatch loads a batch of examples. It tries the disk cache first, then the
// dataset's shared folder or S3 prefix, and fetches the remaining images from
// the coordinators.
func (s *Stream) loadBatch(b fetchBatch) {
	var known []fetchedExample
	if s.opts.DirectReader != nil {
		known = s.fetchEntries(b, fetchImageByteRanges)
	} else if s.disk != nil {
		known = s.fetchEntries(b, fetchLabelsAndDigests)
	}
	if s.disk != nil {
		for k := range known {
			known[k].image = s.disk.get(known[k].imageRef.ImageDigest)
		}
		b, known = s.completeEntriesWithImages(b, known, s.completeEntry)
	}
	if s.opts.DirectReader != nil && s.lifetime.Err() == nil {
		s.opts.DirectReader.readImages(s.lifetime, known)
		b, _ = s.completeEntriesWithImages(b, known, s.completeDownloadedEntry)
	}
	for k, e := range s.fetchEntries(b, fetchImages) {
		s.completeDownloadedEntry(b[k], e)
	}
}

// completeEntriesWithImages calls complete for each cache entry whose example
// has an image of a valid size. It returns the other entries and their
// examples, which must be tried at the next source.
func (s *Stream) completeEntriesWithImages(b fetchBatch, examples []fetchedExample, complete func(*cacheEntry, fetchedExample)) (rest fetchBatch, missing []fetchedExample) {
	for k, e := range examples {
		if s.fetcher.isValidImageSize(b[k].split, len(e.image)) {
			complete(b[k], e)
		} else {
			e.image = nil
			rest, missing = append(rest, b[k]), append(missing, e)
		}
	}
	return rest, missing
}

// completeDownloadedEntry stores an example that did not come from the disk
// cache in its cache entry. It also counts the downloaded bytes, and queues the
// image for the disk cache.
func (s *Stream) completeDownloadedEntry(e *cacheEntry, got fetchedExample) {
	s.completeEntry(e, got)
	if got.image != nil {
		s.opts.Meter.AddDownloadedBytes(len(got.image))
		s.disk.enqueueWrite(got)
	}
}

// fetchEntries fetches a batch's examples from the coordinators, with the
// detail that level selects. It returns empty examples if the Stream was
// cancelled.
func (s *Stream) fetchEntries(b fetchBatch, level exampleDetailLevel) []fetchedExample {
	if len(b) == 0 {
		return nil
	}
	indices := make([]int, len(b))
	for k, e := range b {
		indices[k] = e.index
	}
	if got := s.fetchWithRetry(s.lifetime, b[0].split, indices, level); got != nil {
		return got
	}
	return make([]fetchedExample, len(b))
}

// fetchWithRetry requests examples from the coordinators until it has them. It
// returns nil if ctx ends first.
func (s *Stream) fetchWithRetry(ctx context.Context, split string, indices []int, level exampleDetailLevel) []fetchedExample {
	for ctx.Err() == nil {
		got, err := s.fetcher.fetch(ctx, split, indices, level)
		if err == nil {
			s.opts.Meter.recordExampleFetch("")
			return got
		}
		reasons := slices.Compact(slices.Sorted(strings.SplitSeq(err.Error(), "\n")))
		if ctx.Err() == nil && s.opts.Meter.recordExampleFetch(strings.Join(reasons, "; ")) {
			s.opts.OnFetchFailed(err)
		}
		sleep.For(ctx, retryInterval)
	}
	return nil
}

// completeEntry stores a loaded example in its cache entry, and wakes the
// entry's readers. It then evicts the oldest entries beyond the memory limit. A
// reader that already holds an evicted entry can still use it.
func (s *Stream) completeEntry(e *cacheEntry, got fetchedExample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.label, e.image, e.lruElement = got.label, got.image, s.lru.PushBack(e)
	close(e.ready)
	for s.residentBytes += int64(len(got.image)) - s.meanImageBytes; s.residentBytes > s.opts.MaxMemoryBytes && s.lru.Len() > 0; {
		oldest := s.lru.Remove(s.lru.Front()).(*cacheEntry)
		delete(s.entries, oldest.exampleKey)
		s.residentBytes -= int64(len(oldest.image)) + entryOverheadBytes
	}
}
