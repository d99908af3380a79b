package datafiles

import (
	"encoding/binary"
	"maps"
	"slices"
)

// DICOM is a file's elements, as Element returns them, by group and element: 0x00280010.
type DICOM map[uint32][]byte

// Element returns an element in explicit little endian.
func Element(tag uint32, vr string, value []byte) []byte {
	le := binary.LittleEndian
	if len(value)%2 == 1 {
		value = append(slices.Clip(value), 0)
	}
	b := append(le.AppendUint16(le.AppendUint16(nil, uint16(tag>>16)), uint16(tag)), vr...)
	if slices.Contains([]string{"OB", "OW", "OF", "SQ", "UN"}, vr) {
		b = le.AppendUint32(append(b, 0, 0), uint32(len(value)))
	} else if vr == "" { // an item
		b = le.AppendUint32(b, uint32(len(value)))
	} else {
		b = le.AppendUint16(b, uint16(len(value)))
	}
	return append(b, value...)
}

// NewDICOM returns a grey image with 12 of 16 bits.
func NewDICOM(height, width int, pixels ...int) DICOM {
	return DICOM{}.Text(0x00020010, "UI", "1.2.840.10008.1.2.1").Text(0x00280004, "CS", "MONOCHROME2").
		Words(0x00280010, "US", height).Words(0x00280011, "US", width).
		Words(0x00280100, "US", 16).Words(0x00280101, "US", 12).Words(0x7fe00010, "OW", pixels...)
}

// Text sets an element, and returns d.
func (d DICOM) Text(tag uint32, vr, value string) DICOM {
	d[tag] = Element(tag, vr, []byte(value))
	return d
}

// Words sets an element to numbers of 16 bits, and returns d.
func (d DICOM) Words(tag uint32, vr string, values ...int) DICOM {
	var b []byte
	for _, v := range values {
		b = binary.LittleEndian.AppendUint16(b, uint16(v))
	}
	return d.Text(tag, vr, string(b))
}

// Sequence sets a sequence of one item, and returns d.
func (d DICOM) Sequence(tag uint32, item DICOM) DICOM {
	return d.Text(tag, "SQ", string(Element(0xfffee000, "", item.Bare())))
}

// Bare returns the elements without a preamble.
func (d DICOM) Bare() (b []byte) {
	for _, tag := range slices.Sorted(maps.Keys(d)) {
		b = append(b, d[tag]...)
	}
	return b
}

// File returns the content of the file.
func (d DICOM) File() []byte { return slices.Concat(make([]byte, 128), []byte("DICM"), d.Bare()) }
