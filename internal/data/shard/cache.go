package shard

import (
	"context"
	"hash/maphash"
	"math/bits"
	"slices"
	"sync"
	"time"

	"convoy/internal/data/dataset"
	"convoy/internal/data/resize"
	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
)

// A Source provides the shards of a Cache. Its functions must be safe for concurrent use.
type Source struct {
	Get func(ctx context.Context, e Entry) ([]byte, error)
	// ReadAt fills image with the shard's example i, which is at an offset. The Cache checks the
	// result. If ReadAt is nil, examples come only from whole shards.
	ReadAt func(ctx context.Context, e Entry, i, offset int, image []byte) error
	// Trouble receives the error of a failed Get, which is then retried.
	Trouble func(error)
}

// A Cache holds the most recently used shards of a set in memory. If its Source has ReadAt, it also
// keeps the marks of all examples that were ever loaded. Readers with different contexts can share it.
type Cache struct {
	Source
	format    Format
	entries   []Entry
	limit     int64 // for the shards in held
	seed      maphash.Seed
	labelBits int // of a mark

	lock    sync.Mutex
	held    []*heldShard // by shard; nil if it is neither loaded nor being loaded
	loaded  []int        // the shards in held that are loaded
	marks   [][]mark     // by shard and example; nil until the shard was loaded
	offsets [][]byte     // likewise, of photos
	bytes   int64        // size of all shards in held
	clock   int64        // counts uses
}

// heldShard is a shard in memory. Until ready is closed, it is being loaded.
type heldShard struct {
	ready chan struct{}
	shard *Shard // valid after ready is closed, if err is nil
	err   error  // the error of the loader's context
	used  int64  // value of clock at the last use
}

// A mark has an example's label in its low labelBits, and a hash of its pixels in the other 40 to 48
// bits. The hash has a random seed, so no change of a file can aim at it.
type mark uint64

const markBytes = 8

func (c *Cache) markOf(pixels []byte, label int) mark {
	return mark(maphash.Bytes(c.seed, pixels)<<c.labelBits) | mark(label)
}

func (c *Cache) labelOf(m mark) int { return int(m & (1<<c.labelBits - 1)) }

// IndexBytes returns the memory that a Cache needs to read single ones of n examples.
func (f Format) IndexBytes(n int) int64 {
	if f.Side > 0 {
		return int64(n) * (markBytes + offsetBytes)
	}
	return int64(n) * markBytes
}

// NewCache returns an empty cache for limit bytes of a set's shards.
func NewCache(f Format, entries []Entry, limit int64, from Source) *Cache {
	return &Cache{
		Source: from, format: f, entries: entries, limit: limit, seed: maphash.MakeSeed(), labelBits: max(16, bits.Len(uint(f.Labels))),
		held: make([]*heldShard, len(entries)), marks: make([][]mark, len(entries)), offsets: make([][]byte, len(entries)),
	}
}

// record copies example i of shard at to buffer. It is empty if ctx has ended.
func (c *Cache) record(ctx context.Context, at, i int, buffer []byte) (stored []byte, label int) {
	e, size := c.entries[at], c.format.of(c.entries[at].Split).Bytes()
	// Evaluations read in order, so they will need the rest of the shard too.
	trains := e.Split == dataset.Train || e.Split == dataset.Draws
	if marks, offsets := c.marksIfAbsent(at); marks != nil && (trains || i > 0) {
		start := offset(offsets, size, i)
		buffer, label = resize.Sized(buffer, offset(offsets, size, i+1)-start), c.labelOf(marks[i])
		if c.ReadAt(ctx, e, i, start, buffer) == nil && c.markOf(buffer, label) == marks[i] {
			return buffer, label
		}
	}
	s, err := c.Load(ctx, at)
	if err != nil {
		return buffer[:0], 0
	}
	return append(buffer[:0], s.Image(i)...), s.Label(i)
}

// labels returns a function that gives the labels of shard at. It loads the shard only if it has no marks.
func (c *Cache) labels(ctx context.Context, at int) (func(i int) int, error) {
	if marks, _ := c.marksIfAbsent(at); marks != nil {
		return func(i int) int { return c.labelOf(marks[i]) }, nil
	}
	s, err := c.Load(ctx, at)
	return s.Label, err
}

// marksIfAbsent returns the marks and the offsets of a shard that was loaded and
// removed again, or else nil.
func (c *Cache) marksIfAbsent(at int) ([]mark, []byte) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.held[at] != nil {
		return nil, nil
	}
	return c.marks[at], c.offsets[at]
}

// Load returns shard at. It loads the shard, or waits for it, if necessary. The
// only error is that of ctx.
func (c *Cache) Load(ctx context.Context, at int) (*Shard, error) {
	for {
		h, first := c.use(at)
		if first {
			c.fill(ctx, at, h)
		}
		select {
		case <-h.ready:
			if h.err == nil {
				return h.shard, nil
			}
		case <-ctx.Done():
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
}

// use returns the entry of shard at. If it is new, the caller must fill it.
func (c *Cache) use(at int) (h *heldShard, first bool) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if first = c.held[at] == nil; first {
		c.held[at] = &heldShard{ready: make(chan struct{})}
		c.bytes += int64(c.entries[at].Bytes)
		c.makeRoom()
	}
	c.clock++
	c.held[at].used = c.clock
	return c.held[at], first
}

// fill loads shard at into h.
func (c *Cache) fill(ctx context.Context, at int, h *heldShard) {
	defer close(h.ready)
	if caught := failure.CatchPanic(func() { h.shard, h.err = c.fetch(ctx, c.entries[at]) }); caught != nil {
		h.err = caught
		defer panic(caught) // once the shard is dropped, since other jobs may share the cache
	}
	var marks []mark
	var offsets []byte
	if h.err == nil && c.ReadAt != nil {
		marks, offsets = make([]mark, c.entries[at].Count), slices.Clone(h.shard.offsets)
		for i := range marks {
			marks[i] = c.markOf(h.shard.Image(i), h.shard.Label(i))
		}
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	if h.err != nil { // another reader may try again
		c.drop(at)
		return
	}
	c.marks[at], c.offsets[at], c.loaded = marks, offsets, append(c.loaded, at)
}

// makeRoom removes the least recently used shards until the limit is met.
// Goroutines that still read one of them keep its bytes.
func (c *Cache) makeRoom() {
	for c.bytes > c.limit && len(c.loaded) > 0 {
		oldest := 0
		for k, at := range c.loaded {
			if c.held[at].used < c.held[c.loaded[oldest]].used {
				oldest = k
			}
		}
		c.drop(c.loaded[oldest])
		c.loaded = slices.Delete(c.loaded, oldest, oldest+1)
	}
}

func (c *Cache) drop(at int) {
	c.held[at] = nil
	c.bytes -= int64(c.entries[at].Bytes)
}

// retryPause is the pause between two attempts to fetch a shard.
const retryPause = time.Second

// fetch retries until it has a shard. The only error is that of ctx.
func (c *Cache) fetch(ctx context.Context, e Entry) (s *Shard, _ error) {
	for ctx.Err() == nil {
		b, err := c.Get(ctx, e)
		if err == nil {
			if s, err = c.format.Decode(e, b); err == nil {
				return s, nil
			}
		}
		if ctx.Err() != nil {
			break
		}
		c.Trouble(err)
		sleep.For(ctx, retryPause)
	}
	return nil, ctx.Err()
}
