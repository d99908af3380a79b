package data

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"convoy/digest"
	"convoy/internal/system/host"
)

// A shard of images of one size has this form. All numbers are little-endian.
//
//	8 bytes   "convoyS1"
//	uint32    split: 0 training, 1 test, 2 validation
//	uint32    index of the first example in its split
//	uint32    count
//	uint32    channels, height, width
//	          count × channels × height × width bytes of pixels
//	          count × uint16 of labels
//
// A shard of a multi-label set begins with "convoyS3", and each label is a uint32.
const (
	shardMagic   = "convoyS1"
	severalMagic = "convoyS3"
	shardHeader  = len(shardMagic) + 6*4
	// shardTarget keeps a shard below 4 MiB, gRPC's default limit for a
	// message.
	shardTarget = 4_000_000
)

// shardBytes returns the size of a shard of count images of one size.
func (m Manifest) shardBytes(count int) int {
	return shardHeader + count*(m.ImageBytes()+m.labelBytes())
}

// Offset returns where the pixels of example i begin in the shard's bytes. i counts from
// the shard's first example. In a set of photos or a multi-label set, it is known only to
// ExampleSource.ReadExample, for the example that it is asked for.
func (s Shard) Offset(i int) int64 {
	if s.asked != 0 {
		return int64(s.asked)
	}
	size := (s.Bytes-shardHeader)/s.Count - 2
	return int64(shardHeader + i*size)
}

// decodeShard checks b against its entry s in manifest m. The part consists of
// slices of b.
func decodeShard(b []byte, m Manifest, s Shard) (part, error) {
	if len(b) != s.Bytes || !m.HasPhotos() && len(b) != m.shardBytes(s.Count) {
		return part{}, fmt.Errorf("shard %.8s of %q has %d bytes, want %d: fetch it again", s.SHA256, m.Name, len(b), s.Bytes)
	}
	if sum := digest.Of(b); sum.String() != s.SHA256 {
		return part{}, fmt.Errorf("shard %.8s of %q has content %.8s: it was damaged, fetch it again", s.SHA256, m.Name, sum)
	}
	if !bytes.HasPrefix(b, shardHeaderOf(m, s)) {
		return part{}, fmt.Errorf("shard %.8s of %q is not what its manifest says: import the data set again", s.SHA256, m.Name)
	}
	p := partOf(b, m, s)
	if m.HasPhotos() {
		if err := p.checkPhotos(m, s); err != nil {
			return part{}, fmt.Errorf("shard %.8s of %q: %w: import the data set again", s.SHA256, m.Name, err)
		}
	}
	return p, p.checkLabels(m, s)
}

func shardHeaderOf(m Manifest, s Shard) []byte {
	b, numbers := []byte(shardMagic), []int{slices.Index([]string{Train, Test, Val}, s.Split), s.First, s.Count, m.Channels, m.Height, m.Width}
	switch {
	case m.HasPhotos() && m.several():
		b, numbers = []byte(photosMagic), append(numbers, targetSeveral)
	case m.HasPhotos():
		b, numbers = []byte(photosMagic), append(numbers, targetClass)
	case m.several():
		b = []byte(severalMagic)
	}
	for _, v := range numbers {
		b = binary.LittleEndian.AppendUint32(b, uint32(v))
	}
	return b
}

// partOf divides the bytes of a shard whose entry was checked.
func partOf(b []byte, m Manifest, s Shard) part {
	if m.HasPhotos() {
		return photoParts(b, m, s)
	}
	end := shardHeader + s.Count*m.ImageBytes()
	return part{first: s.First, pixels: b[shardHeader:end], labels: b[end:], wide: m.several()}
}

func (p *part) checkLabels(m Manifest, s Shard) error {
	for i := range s.Count {
		if label := p.label(i); label < 0 || label >= m.labels() {
			return fmt.Errorf("%s example %d of %q has label %d: want 0 to %d", s.Split, s.First+i, m.Name, label, m.labels()-1)
		}
	}
	return nil
}

// MaxResidentBytes is the maximum size of a set that FromShards holds in
// memory.
const MaxResidentBytes = 8 << 30

// FromShards makes a set from shards. get returns a shard by its digest, from a
// Store or a cluster. FromShards calls it once for each shard, in the
// manifest's order. It checks all shards and holds them in memory, so reading
// an example cannot fail. The set owns the bytes that get returns.
func FromShards(m Manifest, get func(sha digest.Sum) ([]byte, error)) (*Set, error) {
	return fromShards(m, nil, get)
}

// fromShards also adds the shards to c.
func fromShards(m Manifest, c *census, get func(sha digest.Sum) ([]byte, error)) (*Set, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	if n := m.Bytes(); n > MaxResidentBytes {
		return nil, fmt.Errorf("data set %q has %d bytes: at most %d are held in memory, use a smaller set", m.Name, n, int64(MaxResidentBytes))
	}
	if err := host.Afford(fmt.Sprintf("data set %q", m.Name), m.Bytes(), ""); err != nil {
		return nil, err
	}
	size := m.ImageBytes()
	held := map[string]*resident{Train: {size: size}, Val: {size: size}, Test: {size: size}}
	for _, s := range m.Shards {
		b, err := get(s.Digest())
		if err != nil {
			return nil, fmt.Errorf("shard %.8s of %q: %w", s.SHA256, m.Name, err)
		}
		p, err := decodeShard(b, m, s)
		if err != nil {
			return nil, err
		}
		c.add(m, s, p)
		split := held[s.Split]
		split.parts, split.n = append(split.parts, p), split.n+s.Count
	}
	set := setOf(m, func(split string) records { return held[split] })
	if m.HasPhotos() {
		set.stored = func(s Shard) ([]byte, error) { return slices.Clone(held[s.Split].partOf(s.First).pixels), nil }
	}
	return set, nil
}

// resident is a split in memory, in parts of any length.
type resident struct {
	size, n int
	parts   []part
}

// part is the content of a shard.
type part struct {
	first          int
	pixels, labels []byte // labels of two bytes each
	wide           bool   // labels have four bytes
	offsets        []byte // nil unless it has photos; pixels is then the whole shard
}

func (r *resident) Len() int { return r.n }

func (r *resident) Example(i int, pixels []byte) int {
	_, label := r.record(i, pixels[:r.size])
	return label
}

func (r *resident) record(i int, buffer []byte) ([]byte, int) {
	p := r.partOf(i)
	return p.record(i-p.first, r.size, buffer)
}

func (r *resident) labels(context.Context) ([]int32, error) {
	labels := make([]int32, r.n)
	for i := range labels {
		p := r.partOf(i)
		labels[i] = int32(p.label(i - p.first))
	}
	return labels, nil
}

func (r *resident) prefetch(i int) {
	p := r.partOf(i)
	prefetch(p.image(i-p.first, r.size))
}

// partOf returns the last part that begins at or before example i.
func (r *resident) partOf(i int) *part {
	low, high := 0, len(r.parts)
	for high-low > 1 {
		if mid := (low + high) / 2; r.parts[mid].first <= i {
			low = mid
		} else {
			high = mid
		}
	}
	return &r.parts[low]
}

// record copies the part's example i to buffer.
func (p *part) record(i, size int, buffer []byte) (stored []byte, label int) {
	return append(buffer[:0], p.image(i, size)...), p.label(i)
}

// image returns the part's image i, which has size bytes unless it is a photo.
func (p *part) image(i, size int) []byte {
	if p.offsets != nil {
		return p.pixels[offset(p.offsets, i):offset(p.offsets, i+1)]
	}
	return p.pixels[i*size : (i+1)*size]
}

func (p *part) label(i int) int {
	if p.wide {
		return int(int32(binary.LittleEndian.Uint32(p.labels[4*i:])))
	}
	return int(binary.LittleEndian.Uint16(p.labels[2*i:]))
}

// setLabel stores a label that does not fit as one that checkLabels rejects.
func (p *part) setLabel(i, label int) {
	if p.wide {
		binary.LittleEndian.PutUint32(p.labels[4*i:], uint32(min(uint(label), math.MaxInt32)))
	} else {
		binary.LittleEndian.PutUint16(p.labels[2*i:], uint16(min(uint(label), maxClasses)))
	}
}
