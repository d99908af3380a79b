package data

import (
	"context"
	"hash/maphash"
	"math/bits"
	"slices"
	"sync"
	"time"

	"convoy/data/internal/resize"
	"convoy/internal/system/panics"
)

// shardCache holds the shards of a lazy set that are in memory, and the marks
// of all examples that were ever loaded. Readers with different contexts can
// share it.
type shardCache struct {
	manifest  Manifest
	source    Source
	singly    ExampleSource // nil if examples come only from whole shards
	limit     int64         // for the shards in held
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
	part  part  // valid after ready is closed, if err is nil
	err   error // the error of the loader's context
	used  int64 // value of clock at the last use
}

// A mark has an example's label in its low labelBits, and a hash of its pixels in the other 40 to 48
// bits. The hash has a random seed, so no change of a file can aim at it.
type mark uint64

const markBytes = 8

func (c *shardCache) markOf(pixels []byte, label int) mark {
	return mark(maphash.Bytes(c.seed, pixels)<<c.labelBits) | mark(label)
}

func (c *shardCache) labelOf(m mark) int { return int(m & (1<<c.labelBits - 1)) }

func newShardCache(m Manifest, limit int64, source Source) *shardCache {
	c := &shardCache{
		manifest: m, source: source, limit: limit, seed: maphash.MakeSeed(), labelBits: max(16, bits.Len(uint(m.labels()))),
		held: make([]*heldShard, len(m.Shards)), marks: make([][]mark, len(m.Shards)), offsets: make([][]byte, len(m.Shards)),
	}
	if singly, can := source.(ExampleSource); can && m.IndexBytes() <= limit {
		c.singly, c.limit = singly, limit-m.IndexBytes()
	}
	return c
}

// record copies example i of shard at to buffer. It is empty if ctx has ended.
func (c *shardCache) record(ctx context.Context, at, i int, buffer []byte) (stored []byte, label int) {
	s, size := c.manifest.Shards[at], c.manifest.ImageBytes()
	// Evaluations read in order, so they will need the rest of the shard too.
	if marks, offsets := c.marksIfAbsent(at); marks != nil && (s.Split == Train || i > 0) {
		s.asked = shardHeader + i*size
		if offsets != nil {
			s.asked = offset(offsets, i)
			size = offset(offsets, i+1) - s.asked
		}
		buffer, label = resize.Sized(buffer, size), c.labelOf(marks[i])
		if c.singly.ReadExample(ctx, s, i, buffer) == nil && c.markOf(buffer, label) == marks[i] {
			return buffer, label
		}
	}
	p, err := c.whole(ctx, at)
	if err != nil {
		return buffer[:0], 0
	}
	return p.record(i, size, buffer)
}

// appendLabels appends the labels of shard at. It loads the shard only if it has no marks.
func (c *shardCache) appendLabels(ctx context.Context, labels []int32, at int) ([]int32, error) {
	if marks, _ := c.marksIfAbsent(at); marks != nil {
		for _, m := range marks {
			labels = append(labels, int32(c.labelOf(m)))
		}
		return labels, nil
	}
	p, err := c.whole(ctx, at)
	if err != nil {
		return nil, err
	}
	for i := range c.manifest.Shards[at].Count {
		labels = append(labels, int32(p.label(i)))
	}
	return labels, nil
}

// marksIfAbsent returns the marks and the offsets of a shard that was loaded and
// removed again, or else nil.
func (c *shardCache) marksIfAbsent(at int) ([]mark, []byte) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.held[at] != nil {
		return nil, nil
	}
	return c.marks[at], c.offsets[at]
}

// whole returns shard at. It loads the shard, or waits for it, if necessary. The
// only error is that of ctx.
func (c *shardCache) whole(ctx context.Context, at int) (part, error) {
	for {
		h, first := c.use(at)
		if first {
			c.fill(ctx, at, h)
		}
		select {
		case <-h.ready:
			if h.err == nil {
				return h.part, nil
			}
		case <-ctx.Done():
		}
		if err := ctx.Err(); err != nil {
			return part{}, err
		}
	}
}

// use returns the entry of shard at. If it is new, the caller must fill it.
func (c *shardCache) use(at int) (h *heldShard, first bool) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if first = c.held[at] == nil; first {
		c.held[at] = &heldShard{ready: make(chan struct{})}
		c.bytes += int64(c.manifest.Shards[at].Bytes)
		c.makeRoom()
	}
	c.clock++
	c.held[at].used = c.clock
	return c.held[at], first
}

// fill loads shard at into h.
func (c *shardCache) fill(ctx context.Context, at int, h *heldShard) {
	defer close(h.ready)
	if caught := panics.Catch(func() { h.part, h.err = c.load(ctx, at) }); caught != nil {
		h.err = caught
		defer panic(caught) // once the shard is dropped, since other jobs may share the cache
	}
	var marks []mark
	var offsets []byte
	if h.err == nil && c.singly != nil {
		marks, offsets = make([]mark, c.manifest.Shards[at].Count), slices.Clone(h.part.offsets)
		for i := range marks {
			marks[i] = c.markOf(h.part.image(i, c.manifest.ImageBytes()), h.part.label(i))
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
func (c *shardCache) makeRoom() {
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

func (c *shardCache) drop(at int) {
	c.held[at] = nil
	c.bytes -= int64(c.manifest.Shards[at].Bytes)
}

// load retries until it has shard at. The only error is that of ctx.
func (c *shardCache) load(ctx context.Context, at int) (part, error) {
	s := c.manifest.Shards[at]
	for ctx.Err() == nil {
		b, err := c.source.Get(ctx, s.Digest())
		if err == nil {
			var p part
			if p, err = decodeShard(b, c.manifest, s); err == nil {
				return p, nil
			}
		}
		if ctx.Err() != nil {
			break
		}
		c.source.Trouble(err)
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
	return part{}, ctx.Err()
}
