package bucket

import (
	"io"
	"os"
	"sync"

	"convoy/internal/system/disk"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
)

const (
	blockBytes     = 1 << 20
	requests       = 32 // at a time
	prefetchBlocks = 16 // of a reader that passes through a large object
)

// cache downloads blocks of objects. It holds the newest in memory, and moves older ones to a scratch
// file. Those that do not fit there are downloaded again.
type cache struct {
	fetch   func(o *objects.Object, p []byte, offset int64) (encoding string, err error)
	memory  int64
	scratch func() (file *os.File, room int64)
	slots   chan struct{}
	running sync.WaitGroup

	lock    sync.Mutex
	blocks  map[blockID]*block
	held    []blockID // the blocks in memory, the oldest first
	bytes   int64     // of held
	spilled int64     // bytes of the scratch file
	file    *os.File
}

type blockID struct {
	object *objects.Object
	index  int64
}

func (p blockID) size() int64 { return min(blockBytes, p.object.Size-p.index*blockBytes) }

type block struct {
	ready    chan struct{}
	err      error
	content  []byte // nil once it is in the scratch file
	offset   int64  // there
	read     bool
	encoding string // its object's Content-Encoding
}

func newCache(memory int64, dir string, fetch func(*objects.Object, []byte, int64) (string, error)) *cache {
	c := &cache{fetch: fetch, memory: memory, slots: make(chan struct{}, requests), blocks: map[blockID]*block{}}
	c.scratch = sync.OnceValues(func() (*os.File, int64) {
		space, err := disk.Measure(dir)
		if dir == "" || err != nil {
			return nil, 0
		}
		if c.file, err = platform.Scratch(dir); err != nil {
			return nil, 0
		}
		return c.file, space.Free / 4 // decoded images and shards need room too
	})
	return c
}

func (c *cache) close() error {
	c.running.Wait()
	c.lock.Lock()
	defer c.lock.Unlock()
	file := c.file
	c.blocks, c.held, c.file = map[blockID]*block{}, nil, nil
	if file == nil {
		return nil
	}
	return file.Close()
}

// request returns a block, whose download it begins if necessary. The caller holds the lock.
func (c *cache) request(at blockID) *block {
	if b := c.blocks[at]; b != nil {
		return b
	}
	b := &block{ready: make(chan struct{})}
	c.blocks[at] = b
	c.running.Go(func() {
		c.slots <- struct{}{}
		defer func() { <-c.slots }()
		b.content = make([]byte, at.size())
		b.encoding, b.err = c.fetch(at.object, b.content, at.index*blockBytes)
		close(b.ready)
		if b.err == nil {
			c.hold(at)
		}
	})
	return b
}

// hold counts a new block, and makes room for it.
func (c *cache) hold(at blockID) {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.held, c.bytes = append(c.held, at), c.bytes+at.size()
	for c.bytes > c.memory {
		old := c.held[0]
		c.held, c.bytes = c.held[1:], c.bytes-old.size()
		if !c.spill(c.blocks[old]) {
			delete(c.blocks, old)
		}
	}
}

// spill reports whether it has moved a block to the scratch file. The caller holds the lock.
func (c *cache) spill(b *block) bool {
	file, room := c.scratch()
	end := c.spilled + int64(len(b.content))
	if end > room {
		return false
	}
	if _, err := file.WriteAt(b.content, c.spilled); err != nil {
		return false
	}
	b.content, b.offset, c.spilled = nil, c.spilled, end
	return true
}

// prefetch requests the blocks with an object's first bytes, and returns their size.
func (c *cache) prefetch(o *objects.Object, bytes int64) (size int64) {
	c.lock.Lock()
	defer c.lock.Unlock()
	for at := (blockID{o, 0}); size < min(bytes, o.Size, c.memory/2); at.index++ {
		c.request(at)
		size += at.size()
	}
	return size
}

// read fills p from a block. The first read of a block that follows a known one requests the next.
func (c *cache) read(at blockID, p []byte, offset int64) error {
	c.lock.Lock()
	b := c.request(at)
	if !b.read && c.blocks[blockID{at.object, at.index - 1}] != nil {
		last := at.index + min(prefetchBlocks, c.memory/blockBytes/4)
		for next := (blockID{at.object, at.index + 1}); next.index <= last && next.size() > 0; next.index++ {
			c.request(next)
		}
	}
	b.read = true
	c.lock.Unlock()

	if <-b.ready; b.err != nil {
		return b.err
	}
	c.lock.Lock()
	content, start, file := b.content, b.offset, c.file
	c.lock.Unlock()
	if content != nil {
		copy(p, content[offset:])
		return nil
	}
	_, err := file.ReadAt(p, start+offset)
	return err
}

// content reads an object through a cache.
type content struct {
	cache  *cache
	object *objects.Object
}

func (c content) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		if offset >= c.object.Size {
			return n, io.EOF
		}
		at, within := blockID{c.object, offset / blockBytes}, offset%blockBytes
		size := min(int64(len(p)-n), at.size()-within)
		if err := c.cache.read(at, p[n:][:size], within); err != nil {
			return n, err
		}
		n, offset = n+int(size), offset+size
	}
	return n, nil
}
