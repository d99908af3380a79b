package imagefile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// directory is a directory of a TIFF file or of Exif data: its entries
// by tag.
type directory struct {
	file
	order       binary.ByteOrder
	word        int            // bytes of an offset: 4, or 8 in BigTIFF
	entries     map[int][]byte // tag, type, and two words: the count, and the values or their offset
	start, next int64          // offsets; next is 0 for the last directory
	bytes       int64          // its size
}

// secondDescription is the key of a repeated tagDescription, which Micro-Manager and tifffile write.
const secondDescription = -tagDescription

// newDirectory reads the first directory.
func newDirectory(f file) (directory, error) {
	d := directory{file: f, order: binary.LittleEndian, word: 4}
	head, err := f.at(0, 8)
	if err != nil {
		return d, err
	}
	if !isTIFF(head) {
		return d, errors.New("no byte order")
	}
	if head[0] == 'M' {
		d.order = binary.BigEndian
	}
	if d.order.Uint16(head[2:]) == '+' {
		d.word = 8
	}
	start, err := f.at(int64(d.word), d.word)
	if err == nil {
		err = d.read(int64(d.number(start)))
	}
	return d, err
}

// number reads an unsigned integer of 1, 2, 4 or 8 bytes. No file that is read needs more than 32 bits.
func (d directory) number(b []byte) uint32 {
	switch len(b) {
	case 1:
		return uint32(b[0])
	case 2:
		return uint32(d.order.Uint16(b))
	case 4:
		return d.order.Uint32(b)
	}
	return uint32(min(d.order.Uint64(b), math.MaxUint32))
}

// read replaces d by the directory at an offset.
func (d *directory) read(start int64) error {
	count, err := d.at(start, map[int]int{4: 2, 8: 8}[d.word])
	if err != nil {
		return err
	}
	entrySize := 4 + 2*d.word
	list, err := d.upTo(start+int64(len(count)), entrySize*int(min(d.number(count), math.MaxUint16))+d.word)
	if err != nil {
		return err
	}
	d.entries, d.start, d.next, d.bytes = map[int][]byte{}, start, 0, int64(len(list))
	for ; len(list) >= entrySize; list = list[entrySize:] {
		tag := int(d.order.Uint16(list))
		if d.entries[tag] == nil {
			d.entries[tag] = list[:entrySize]
		} else if tag == tagDescription && d.entries[secondDescription] == nil {
			d.entries[secondDescription] = list[:entrySize]
		}
	}
	if len(list) == d.word {
		d.next = int64(d.number(list))
	}
	return nil
}

// maxValues is the maximum number of values in a tag, enough for the strips or
// tiles of a photograph.
const maxValues = 1 << 20

// values returns the integers in a tag, or none if the tag is missing.
func (d directory) values(tag int) ([]uint32, error) {
	raw, size, err := d.raw(tag)
	if err != nil {
		return nil, err
	}
	v := make([]uint32, len(raw)/size)
	for i := range v {
		v[i] = d.number(raw[i*size:][:size])
	}
	return v, nil
}

// raw returns the bytes of a tag's values, and the size of one value.
func (d directory) raw(tag int) (bytes []byte, size int, err error) {
	if bytes, size, err = d.first(tag, maxValues+1); len(bytes) > maxValues*size {
		return nil, 0, fmt.Errorf("tag %d has more than %d values", tag, maxValues)
	}
	return bytes, size, err
}

// first is raw for at most n values.
func (d directory) first(tag, n int) (bytes []byte, size int, err error) {
	e := d.entries[tag]
	if e == nil {
		return nil, 1, nil
	}
	switch kind := d.order.Uint16(e[2:]); kind {
	case 1, 2, 6, 7: // bytes
		size = 1
	case 3, 8:
		size = 2
	case 4, 9, 13:
		size = 4
	case 16, 17, 18:
		size = 8
	default:
		return nil, 0, fmt.Errorf("tag %d has type %d", tag, kind)
	}
	count, held := int(d.number(e[4:][:d.word])), e[4+d.word:]
	n = min(n, count) * size
	if count*size <= len(held) {
		return held[:n], size, nil
	}
	bytes, err = d.at(int64(d.number(held)), n)
	return bytes, size, err
}

// value returns a tag's first number, or otherwise if the tag is missing.
func (d directory) value(tag int, otherwise uint32) (int, error) {
	v, _, err := d.first(tag, 1)
	if err != nil || len(v) == 0 {
		return int(otherwise), err
	}
	return int(d.number(v)), nil
}
