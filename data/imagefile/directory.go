package imagefile

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// directory is a directory of a TIFF file or of Exif data: its entries
// by tag.
type directory struct {
	file
	order       binary.ByteOrder
	entries     map[int][]byte // 12 bytes each: tag, type, count, and the values or their offset
	start, next int64          // offsets; next is 0 for the last directory
}

// entrySize is the size of an entry in bytes.
const entrySize = 12

// newDirectory reads the first directory.
func newDirectory(f file) (directory, error) {
	d := directory{file: f}
	head, err := f.at(0, 8)
	if err != nil {
		return d, err
	}
	switch string(head[:4]) {
	case "II*\x00":
		d.order = binary.LittleEndian
	case "MM\x00*":
		d.order = binary.BigEndian
	default:
		return d, errors.New("no byte order")
	}
	err = d.read(int64(d.order.Uint32(head[4:])))
	return d, err
}

// read replaces d by the directory at an offset.
func (d *directory) read(start int64) error {
	count, err := d.at(start, 2)
	if err != nil {
		return err
	}
	list, err := d.upTo(start+2, entrySize*int(d.order.Uint16(count))+4)
	if err != nil {
		return err
	}
	d.entries, d.start, d.next = map[int][]byte{}, start, 0
	for ; len(list) >= entrySize; list = list[entrySize:] {
		tag := int(d.order.Uint16(list))
		if d.entries[tag] == nil {
			d.entries[tag] = list[:entrySize]
		}
	}
	if len(list) == 4 {
		d.next = int64(d.order.Uint32(list))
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
		switch b := raw[i*size:]; size {
		case 1:
			v[i] = uint32(b[0])
		case 2:
			v[i] = uint32(d.order.Uint16(b))
		default:
			v[i] = d.order.Uint32(b)
		}
	}
	return v, nil
}

// raw returns the bytes of a tag's values, and the size of one value.
func (d directory) raw(tag int) (bytes []byte, size int, err error) {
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
	default:
		return nil, 0, fmt.Errorf("tag %d has type %d", tag, kind)
	}
	count := d.order.Uint32(e[4:])
	if count > maxValues {
		return nil, 0, fmt.Errorf("tag %d has %d values", tag, count)
	}
	n := int(count) * size
	if n <= 4 {
		return e[8 : 8+n], size, nil
	}
	bytes, err = d.at(int64(d.order.Uint32(e[8:])), n)
	return bytes, size, err
}

// value returns a tag's first number, or otherwise if the tag is missing.
func (d directory) value(tag int, otherwise uint32) (int, error) {
	v, err := d.values(tag)
	if err != nil || len(v) == 0 {
		return int(otherwise), err
	}
	return int(v[0]), nil
}
