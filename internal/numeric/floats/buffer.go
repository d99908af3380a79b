package floats

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
)

// A Buffer is a vector whose memory is reused. It counts its users: the last Release
// makes the memory free. For a vector as long as a network, fresh pages take longer than
// the arithmetic on them. A buffer that is never released is garbage-collected. A nil
// Buffer stands for memory that is not reused.
type Buffer struct {
	Floats []float32
	users  atomic.Int32
}

// free has the buffers that can be reused, the oldest first.
var free struct {
	sync.Mutex
	buffers    []*Buffer         // longer than maxChunk
	chunks     map[int][]*Buffer // the others, by capacity
	chunkBytes int
	jobs       int // that called Keep
}

// A step uses hundreds of chunks but only a few whole vectors. The two are kept apart, so
// that chunks never displace a vector.
const (
	chunkSlack     = 256                // floats; with it, a chunk and the frame around one have the same capacity
	maxChunk       = 1<<18 + chunkSlack // floats
	freeChunkBytes = 128 << 20
)

// A process that leads and computes releases several vectors together, and reuses them in
// the next step. So freeBytes of them are kept, but at least maxLong vectors.
const (
	maxLong   = 4
	freeBytes = 16 << 20
)

// GetBuffer returns a buffer of n floats with any content. The caller is its only user.
func GetBuffer(n int) *Buffer {
	size, take := n, reuse
	if n <= maxChunk {
		size, take = chunkCapacity(n), reuseChunk
	}
	b := take(size)
	if b == nil {
		b = &Buffer{Floats: Make(size)}
	}
	b.Floats = b.Floats[:n]
	b.users.Store(1)
	return b
}

// chunkCapacity rounds n up to one of four capacities for each power of two.
func chunkCapacity(n int) int {
	n = max(n-chunkSlack, chunkSlack)
	unit := 1 << (bits.Len(uint(n)) - 3)
	return (n+unit-1)/unit*unit + chunkSlack
}

// reuseChunk takes the newest free buffer of a capacity, which may still be in the cache.
func reuseChunk(size int) *Buffer {
	free.Lock()
	defer free.Unlock()
	stack := free.chunks[size]
	n := len(stack)
	if n == 0 {
		return nil
	}
	b := stack[n-1]
	free.chunks[size] = slices.Delete(stack, n-1, n)
	free.chunkBytes -= 4 * size
	return b
}

// reuse takes the shortest free buffer of n to 2n floats.
func reuse(n int) *Buffer {
	free.Lock()
	defer free.Unlock()
	best := -1
	for i, b := range free.buffers {
		size := cap(b.Floats)
		if n <= size && size <= 2*n && (best < 0 || size < cap(free.buffers[best].Floats)) {
			best = i
		}
	}
	if best < 0 {
		return nil
	}
	b := free.buffers[best]
	free.buffers = slices.Delete(free.buffers, best, best+1)
	return b
}

// Retain adds a reference. Each Retain needs a matching Release.
func (b *Buffer) Retain() {
	if b != nil {
		b.users.Add(1)
	}
}

// Release drops a reference. The caller must not touch the vector afterwards.
func (b *Buffer) Release() {
	if b == nil {
		return
	}
	switch left := b.users.Add(-1); {
	case left < 0:
		panic("floats: a buffer was released more often than it was retained")
	case left > 0:
		return
	}
	free.Lock()
	defer free.Unlock()
	if cap(b.Floats) <= maxChunk {
		keepChunk(b)
		return
	}
	free.buffers = append(free.buffers, b)
	if n := len(free.buffers); n > maxLong && bytesOf(free.buffers) > freeBytes { // the oldest has a length that no job uses
		free.buffers = slices.Delete(free.buffers, 0, 1)
	}
}

// keepChunk adds b to the free chunks if there is room. The caller holds the lock.
func keepChunk(b *Buffer) {
	size := cap(b.Floats)
	if free.chunkBytes+4*size > freeChunkBytes {
		return
	}
	if free.chunks == nil {
		free.chunks = map[int][]*Buffer{}
	}
	free.chunks[size] = append(free.chunks[size], b)
	free.chunkBytes += 4 * size
}

func bytesOf(buffers []*Buffer) (n int) {
	for _, b := range buffers {
		n += 4 * cap(b.Floats)
	}
	return n
}

// Keep keeps free buffers while a job runs. The job calls drop when it ends. The last drop
// leaves all free buffers to the garbage collector, so no job loses those it reuses.
func Keep() (drop func()) {
	free.Lock()
	defer free.Unlock()
	free.jobs++
	return func() {
		free.Lock()
		defer free.Unlock()
		if free.jobs--; free.jobs == 0 {
			free.buffers, free.chunks, free.chunkBytes = nil, nil, 0
		}
	}
}
