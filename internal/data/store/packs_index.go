package store

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"convoy/digest"
)

// This file has the index that a store may keep in place of a shard's file. It says where the
// shard's images are in packs. A pack is stored images one after the other. An index has this form,
// with little-endian numbers.
//
//	8 bytes   "convoyI1"
//	uint32    examples
//	uint32    bytes of the shard before its first image
//	          for each example: its pack's SHA-256; uint32 of offset, size and label; its own SHA-256
//	          the bytes of the shard before its first image, and those after its last
//	uint32    CRC-32C of the above

const (
	magic    = "convoyI1"
	header   = len(magic) + 2*4
	sumBytes = len(digest.Sum{})
	// PackRecordBytes is the size of a PackedExample in an index.
	PackRecordBytes = 2*sumBytes + 3*4
	// MaxPackIndexBytes bounds an index, and the shard that it describes.
	MaxPackIndexBytes = 64 << 20
)

// An PackedExample has its image in a pack.
type PackedExample struct {
	Pack                digest.Sum
	Offset, Size, Label uint32
	Sum                 digest.Sum // of its image
}

// An PackIndex describes a shard, which is Head, the images of the Examples, and Tail.
type PackIndex struct {
	Head, Tail []byte
	Examples   []PackedExample
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Bytes returns the index as it is stored.
func (x PackIndex) Bytes() []byte {
	le := binary.LittleEndian
	b := le.AppendUint32(le.AppendUint32([]byte(magic), uint32(len(x.Examples))), uint32(len(x.Head)))
	for _, e := range x.Examples {
		b = le.AppendUint32(le.AppendUint32(le.AppendUint32(append(b, e.Pack[:]...), e.Offset), e.Size), e.Label)
		b = append(b, e.Sum[:]...)
	}
	b = slices.Concat(b, x.Head, x.Tail)
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// ParsePackIndex reports false if b is not an intact index.
func ParsePackIndex(b []byte) (x PackIndex, ok bool) {
	le, end := binary.LittleEndian, len(b)-4
	if end < header || string(b[:len(magic)]) != magic || le.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return x, false
	}
	count, head, rest := int64(le.Uint32(b[len(magic):])), int64(le.Uint32(b[len(magic)+4:])), b[header:end]
	if count*int64(PackRecordBytes)+head > int64(len(rest)) {
		return x, false
	}
	x.Examples = make([]PackedExample, count)
	for i := range x.Examples {
		x.Examples[i], rest = ParsePackRecord(rest), rest[PackRecordBytes:]
	}
	x.Head, x.Tail = rest[:head], rest[head:]
	return x, x.Size() <= MaxPackIndexBytes
}

// PackRecordAt returns where an index has the record of its example i.
func PackRecordAt(i int) int64 { return int64(header) + int64(i)*int64(PackRecordBytes) }

// ParsePackRecord reads the first PackRecordBytes of b.
func ParsePackRecord(b []byte) PackedExample {
	le, numbers := binary.LittleEndian, b[sumBytes:]
	return PackedExample{digest.Sum(b), le.Uint32(numbers), le.Uint32(numbers[4:]), le.Uint32(numbers[8:]), digest.Sum(numbers[12:])}
}

// Size returns that of the shard.
func (x PackIndex) Size() int64 {
	n := int64(len(x.Head) + len(x.Tail))
	for _, e := range x.Examples {
		n += int64(e.Size)
	}
	return n
}

// A PackSpan asks for the bytes of a pack from Offset on.
type PackSpan struct {
	Pack   digest.Sum
	Offset int64
	Into   []byte
}

// Spans prepares to fill p with the bytes of the shard from offset on. It copies those that the
// index has, and returns what remains to be read. Adjacent images share a PackSpan.
func (x PackIndex) Spans(p []byte, offset int64) (spans []PackSpan, _ error) {
	if offset < 0 || offset+int64(len(p)) > x.Size() {
		return nil, io.EOF
	}
	// next passes a piece of the shard. It returns the part of p that is in it, and where that begins.
	next := func(size int) (part []byte, from int64) {
		from = min(offset, int64(size))
		part = p[:min(int64(len(p)), int64(size)-from)]
		p, offset = p[len(part):], offset-from
		return part, from
	}
	part, from := next(len(x.Head))
	copy(part, x.Head[from:])
	for _, e := range x.Examples {
		if part, from = next(int(e.Size)); len(part) == 0 {
			continue
		}
		s, n := PackSpan{e.Pack, int64(e.Offset) + from, part}, len(spans)-1
		if n >= 0 && spans[n].Pack == s.Pack && spans[n].Offset+int64(len(spans[n].Into)) == s.Offset {
			spans[n].Into = spans[n].Into[:len(spans[n].Into)+len(part)]
		} else {
			spans = append(spans, s)
		}
	}
	part, from = next(len(x.Tail))
	copy(part, x.Tail[from:])
	return spans, nil
}
