package data

import (
	"encoding/binary"
	"fmt"

	"convoy/digest"
	"convoy/internal/system/host"
)

// A shard has this form. All numbers are little-endian.
//
//	8 bytes   "convoyS1"
//	uint32    split: 0 training, 1 test
//	uint32    index of the first example in its split
//	uint32    count
//	uint32    channels, height, width
//	          count × channels × height × width bytes of pixels
//	          count × uint16 of labels
const (
	shardMagic  = "convoyS1"
	shardHeader = len(shardMagic) + 6*4
	// shardTarget keeps a shard below 4 MiB, gRPC's default limit for a
	// message.
	shardTarget = 4_000_000
)

// shardBytes returns the size of a shard of count images of size bytes each.
func shardBytes(size, count int) int { return shardHeader + count*(size+2) }

// Offset returns where the pixels of example i begin in the shard's bytes. i
// counts from the shard's first example.
func (s Shard) Offset(i int) int64 {
	size := (s.Bytes-shardHeader)/s.Count - 2
	return int64(shardHeader + i*size)
}

// decodeShard checks b against its entry s in manifest m. It returns the pixels
// and the labels, two bytes each. Both are slices of b.
func decodeShard(b []byte, m Manifest, s Shard) (pixels, labels []byte, err error) {
	if len(b) != s.Bytes || len(b) != shardBytes(m.ImageBytes(), s.Count) {
		return nil, nil, fmt.Errorf("shard %.8s of %q has %d bytes, want %d: fetch it again", s.SHA256, m.Name, len(b), s.Bytes)
	}
	if sum := digest.Of(b); sum.String() != s.SHA256 {
		return nil, nil, fmt.Errorf("shard %.8s of %q has content %.8s: it was damaged, fetch it again", s.SHA256, m.Name, sum)
	}
	if string(b[:shardHeader]) != string(shardHeaderOf(m, s)) {
		return nil, nil, fmt.Errorf("shard %.8s of %q is not what its manifest says: import the data set again", s.SHA256, m.Name)
	}
	if err := checkLabels(b, m, s); err != nil {
		return nil, nil, err
	}
	pixels, labels = shardParts(b, m.ImageBytes(), s.Count)
	return pixels, labels, nil
}

func shardHeaderOf(m Manifest, s Shard) []byte {
	b := append(make([]byte, 0, shardHeader), shardMagic...)
	split := uint32(0)
	if s.Split == Test {
		split = 1
	}
	b = binary.LittleEndian.AppendUint32(b, split)
	for _, v := range []int{s.First, s.Count, m.Channels, m.Height, m.Width} {
		b = binary.LittleEndian.AppendUint32(b, uint32(v))
	}
	return b
}

func shardParts(b []byte, size, count int) (pixels, labels []byte) {
	return b[shardHeader : shardHeader+count*size], b[shardHeader+count*size:]
}

func checkLabels(b []byte, m Manifest, s Shard) error {
	_, labels := shardParts(b, m.ImageBytes(), s.Count)
	for i := range s.Count {
		if label := int(binary.LittleEndian.Uint16(labels[2*i:])); label >= m.Classes {
			return fmt.Errorf("%s example %d of %q has label %d: want 0 to %d", s.Split, s.First+i, m.Name, label, m.Classes-1)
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
	if err := m.Check(); err != nil {
		return nil, err
	}
	if n := m.Bytes(); n > MaxResidentBytes {
		return nil, fmt.Errorf("data set %q has %d bytes: at most %d are held in memory, use a smaller set", m.Name, n, int64(MaxResidentBytes))
	}
	if err := host.Afford(fmt.Sprintf("data set %q", m.Name), m.Bytes(), ""); err != nil {
		return nil, err
	}
	train, test := &resident{size: m.ImageBytes()}, &resident{size: m.ImageBytes()}
	for _, s := range m.Shards {
		b, err := get(s.Digest())
		if err != nil {
			return nil, fmt.Errorf("shard %.8s of %q: %w", s.SHA256, m.Name, err)
		}
		pixels, labels, err := decodeShard(b, m, s)
		if err != nil {
			return nil, err
		}
		split := train
		if s.Split == Test {
			split = test
		}
		split.parts = append(split.parts, part{s.First, pixels, labels})
		split.n += s.Count
	}
	return &Set{Manifest: m, Train: train, Test: test}, nil
}

// resident is a split in memory, in parts of any length.
type resident struct {
	size, n int
	parts   []part
}

type part struct {
	first          int
	pixels, labels []byte // labels of two bytes each
}

func (r *resident) Len() int { return r.n }

func (r *resident) Example(i int, pixels []byte) int {
	p := r.partOf(i)
	return p.example(i-p.first, r.size, pixels)
}

func (r *resident) prefetch(i int) {
	p := r.partOf(i)
	prefetch(p.image(i-p.first, r.size))
}

// partOf returns the last part that begins at or before example i.
func (r *resident) partOf(i int) part {
	low, high := 0, len(r.parts)
	for high-low > 1 {
		if mid := (low + high) / 2; r.parts[mid].first <= i {
			low = mid
		} else {
			high = mid
		}
	}
	return r.parts[low]
}

// example copies the part's example i, of size bytes, to pixels and returns its
// label.
func (p part) example(i, size int, pixels []byte) (label int) {
	copy(pixels[:size], p.image(i, size))
	return p.label(i)
}

func (p part) image(i, size int) []byte { return p.pixels[i*size : (i+1)*size] }

func (p part) label(i int) int { return int(binary.LittleEndian.Uint16(p.labels[2*i:])) }
