package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"

	"convoy/digest"
)

// In place of a shard's file, a store may have an index of that name, which says where the shard's
// images are in packs. A pack is stored images one after the other. An index has this form, with
// little-endian numbers.
//
//	8 bytes   "convoyI1"
//	uint32    examples
//	uint32    bytes of the shard before its first image
//	          for each example: its pack's SHA-256; uint32 of offset, size and label; its own SHA-256
//	          the bytes of the shard before its first image, and those after its last
//	uint32    CRC-32C of the above
const (
	indexMagic  = "convoyI1"
	indexHeader = len(indexMagic) + 2*4
	sumBytes    = len(digest.Sum{})
	recordBytes = 2*sumBytes + 3*4
	// maxIndexed bounds an index, and the shard that it describes.
	maxIndexed = 64 << 20
)

// A Packed is an example whose image is in a pack.
type Packed struct {
	Pack                digest.Sum
	Offset, Size, Label uint32
	Sum                 digest.Sum // of its image
}

// An Index describes a shard, which is Head, the images of the Examples, and Tail.
type Index struct {
	Head, Tail []byte
	Examples   []Packed
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Bytes returns the index as it is stored.
func (x Index) Bytes() []byte {
	le := binary.LittleEndian
	b := le.AppendUint32(le.AppendUint32([]byte(indexMagic), uint32(len(x.Examples))), uint32(len(x.Head)))
	for _, e := range x.Examples {
		b = le.AppendUint32(le.AppendUint32(le.AppendUint32(append(b, e.Pack[:]...), e.Offset), e.Size), e.Label)
		b = append(b, e.Sum[:]...)
	}
	b = slices.Concat(b, x.Head, x.Tail)
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func parseIndex(b []byte) (x Index, ok bool) {
	le, end := binary.LittleEndian, len(b)-4
	if end < indexHeader || string(b[:len(indexMagic)]) != indexMagic || le.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return x, false
	}
	count, head, rest := int64(le.Uint32(b[len(indexMagic):])), int64(le.Uint32(b[len(indexMagic)+4:])), b[indexHeader:end]
	if count*int64(recordBytes)+head > int64(len(rest)) {
		return x, false
	}
	x.Examples = make([]Packed, count)
	for i := range x.Examples {
		numbers := rest[sumBytes:]
		x.Examples[i] = Packed{digest.Sum(rest), le.Uint32(numbers), le.Uint32(numbers[4:]), le.Uint32(numbers[8:]), digest.Sum(numbers[12:])}
		rest = rest[recordBytes:]
	}
	x.Head, x.Tail = rest[:head], rest[head:]
	return x, x.size() <= maxIndexed
}

// size returns that of the shard.
func (x Index) size() int64 {
	n := int64(len(x.Head) + len(x.Tail))
	for _, e := range x.Examples {
		n += int64(e.Size)
	}
	return n
}

// index reads the index of a shard. The error wraps ErrMissing if that is missing or damaged.
func (d Dir) index(sha digest.Sum) (Index, error) {
	path := d.Path(Indexes, sha)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Index{}, ErrMissing
	}
	var b []byte
	if err == nil && info.Size() <= maxIndexed {
		b, err = os.ReadFile(path)
	}
	x, ok := parseIndex(b)
	if err == nil && !ok {
		err = fmt.Errorf("%s is damaged, so its shard is %w", path, ErrMissing)
	}
	return x, err
}

// packedSize is Size for a shard in packs.
func (d Dir) packedSize(sha digest.Sum) int64 {
	x, err := d.index(sha)
	if err != nil {
		return -1
	}
	sizes := map[digest.Sum]int64{}
	for _, e := range x.Examples {
		if sizes[e.Pack] == 0 {
			sizes[e.Pack] = d.Size(Packs, e.Pack)
		}
		if sizes[e.Pack] < int64(e.Offset)+int64(e.Size) {
			return -1
		}
	}
	return x.size()
}

// getPacked is Get for a shard in packs. It removes no pack, since other shards have images there.
func (d Dir) getPacked(sha digest.Sum) ([]byte, error) {
	b, err := d.Unpack(sha)
	if err == nil && digest.Of(b) != sha {
		err = fmt.Errorf("a file in %s is damaged, so the shard is %w: import the data set again", d.Folder(Packs), ErrMissing)
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}

// Unpack assembles a shard from packs. It does not check the result.
func (d Dir) Unpack(sha digest.Sum) ([]byte, error) {
	x, err := d.index(sha)
	if err != nil {
		return nil, err
	}
	b := make([]byte, x.size())
	return b, d.readPacked(x, b, 0)
}

// readPacked fills p with the bytes of x's shard from offset on.
func (d Dir) readPacked(x Index, p []byte, offset int64) error {
	if offset < 0 || offset+int64(len(p)) > x.size() {
		return io.EOF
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
		path := d.Path(Packs, e.Pack)
		if err := readFileAt(path, part, int64(e.Offset)+from); errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) {
			return fmt.Errorf("%s is missing or too short, so its shard is %w", path, ErrMissing)
		} else if err != nil {
			return err
		}
	}
	part, from = next(len(x.Tail))
	copy(part, x.Tail[from:])
	return nil
}
