package decode

import (
	"encoding/binary"
	"sync"

	"convoy/internal/data/dataset"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/job/coding"
)

// worthCaching reports whether decoding an image takes much longer than reading a file of the cache.
func worthCaching(h imagefile.Header) bool {
	return int64(h.Height)*int64(h.Width) > 128*128 || isExternal(h)
}

// fileBuffers saves an allocation for each file, which costs a cached photo as much as reading it.
var fileBuffers = sync.Pool{New: func() any { return new([]byte) }}

// useCache makes c keep its results for a set of n files in dir, unless that is "".
func (c *conversion) useCache(dir string, n int) {
	if c.summary == nil && c.redraws == nil {
		c.cache = openPhotoCache(dir, cacheLimit, c.settings(), n)
	}
}

// cachedRead is a read as it follows the image in an entry of the cache.
type cachedRead struct {
	Channels, Height, Width int32
	FileHeight, FileWidth   int32
	Transparent             bool
	By                      external.Program
	Lost, Spoiled           imagefile.Loss
	Bands                   int32
	Coding                  coding.File
}

// cached is prepare with the cache. Errors are not kept. The result shares no memory with content.
func (c conversion) cached(content []byte, h imagefile.Header) ([]byte, read, error) {
	var was cachedRead
	key := c.cache.Key(content)
	if isExternal(h) {
		key = c.cache.Key(append(key[:], c.outside.identity()...))
	}
	entry := c.cache.Get(key)
	if end := len(entry) - binary.Size(was); end > 0 {
		_, err := binary.Decode(entry[end:], binary.LittleEndian, &was)
		shape := dataset.Shape{Channels: int(was.Channels), Height: int(was.Height), Width: int(was.Width)}
		return entry[:end], read{shape, was.FileHeight, was.FileWidth, was.Transparent, was.By, was.Lost, was.Spoiled, was.Bands, notable(was.Coding)}, err
	}
	b, r, err := c.prepare(content, h)
	if err != nil {
		return nil, r, err
	}
	was = cachedRead{int32(r.shape.Channels), int32(r.shape.Height), int32(r.shape.Width), r.height, r.width, r.transparent, r.by, r.lost, r.spoiled, r.bands, coding.File{}}
	if r.coding != nil {
		was.Coding = *r.coding
	}
	if entry, err = binary.Append(b[:len(b):len(b)], binary.LittleEndian, was); err != nil {
		return nil, r, err
	}
	c.cache.Put(key, entry)
	return entry[:len(b)], r, nil
}
