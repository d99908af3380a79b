package parts

import (
	"encoding/binary"
	"iter"
	"math"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/search"
)

// Cost is that of one image.
type Cost struct {
	MACs  int // multiply-adds
	Bytes int // of its result, roughly
}

// An average part reaches one of these limits. It then takes a core some seconds at most, and fits
// into memory. No part is more than twice as large, unless its last image is.
const (
	partImages      = 512
	partMACs        = 200e9
	partResultBytes = 2 << 20
	partFileBytes   = 128 << 20 // which must be decoded
	partHeldBytes   = 8 << 20   // of images from containers
)

// share returns the fraction of an average part that an image takes.
func (c Cost) share(m search.Image) float64 {
	bytes := float64(partFileBytes)
	if m.Path == "" {
		bytes = partHeldBytes
	}
	return max(1.0/partImages, float64(c.MACs)/partMACs, float64(c.Bytes)/partResultBytes, float64(m.Version.Size)/bytes)
}

// An id names a part by the keys, sizes and tags of its images. No two parts of a walk have the same id.
type id [16]byte

// A part is a stretch of the walk.
type part struct {
	id     id
	start  int // the place of its first image
	images []search.Image
}

// cut yields the parts of a walk. Their images are valid until the next part.
//
// A hash of an image's key decides whether a part ends with it, as in content-defined chunking
// (Muthitacharoen et al., "A low-bandwidth network file system", 2001). So an added or removed
// image changes only the parts around it, where parts of a fixed length would all shift.
func (c Cost) cut(images iter.Seq2[search.Image, error]) iter.Seq2[part, error] {
	return func(yield func(part, error) bool) {
		var p part
		var described []byte
		var size float64
		taken := map[id]uint64{} // how often: two folders may have the same keys and sizes
		end := func() bool {
			plain := xxh3.Hash128(described).Bytes()
			p.id = xxh3.Hash128Seed(plain[:], taken[plain]).Bytes()
			taken[plain]++
			more := yield(p, nil)
			clear(p.images)
			p, described, size = part{start: p.start + len(p.images), images: p.images[:0]}, described[:0], 0
			return more
		}
		for m, err := range images {
			if err != nil {
				yield(part{}, err)
				return
			}
			key, share := xxh3.HashString(m.Key()), c.share(m)
			for _, field := range [...]uint64{key, uint64(m.Version.Size), m.Version.Tag} {
				described = binary.LittleEndian.AppendUint64(described, field)
			}
			p.images, size = append(p.images, m), size+share
			drawn := size > 0.5 && float64(key)/math.MaxUint64 < 2*share
			if (drawn || size >= 2) && !end() {
				return
			}
		}
		if len(p.images) > 0 {
			end()
		}
	}
}

// A plan is what a process remembers of a walk.
type plan struct {
	parts  []planned
	stamps uint64 // covers the prefixes and search.Version.Stamp of all images
}

type planned struct {
	id       id
	images   int
	prefixes map[int]string // search.Image.Prefix, by the indexes at which it changes
}

func (p *plan) add(next part) {
	prefixes := map[int]string{}
	p.parts = append(p.parts, planned{next.id, len(next.images), prefixes})
	stamps := make([]byte, 0, 8*len(next.images))
	for i, m := range next.images {
		if i == 0 || m.Prefix != next.images[i-1].Prefix {
			prefixes[i] = m.Prefix
			stamps = append(stamps, m.Prefix...)
		}
		stamps = binary.LittleEndian.AppendUint64(stamps, m.Version.Stamp)
	}
	p.stamps = xxh3.HashSeed(stamps, p.stamps)
}

// sum covers the ids of all parts.
func (p *plan) sum() (sum uint64) {
	for _, part := range p.parts {
		sum = xxh3.HashSeed(part.id[:], sum)
	}
	return sum
}
