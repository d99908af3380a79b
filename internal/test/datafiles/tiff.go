package datafiles

import (
	"encoding/binary"
	"maps"
	"slices"
)

// TIFFPage is an uncompressed grey page with 8 bits.
type TIFFPage struct {
	Width  int
	Pixels []byte
	Tags   map[uint16]any // replace its own; a uint32, a []uint32 or a string
}

// TIFF returns a little-endian file. The pixels of each page follow its directory.
func TIFF(pages ...TIFFPage) []byte {
	const width, height, bits, offsets, lengths, text, long = 256, 257, 258, 273, 279, 2, 4
	le, file := binary.LittleEndian, []byte("II*\x00\x00\x00\x00\x00")
	link := 4
	for _, p := range pages {
		tags := map[uint16]any{width: uint32(p.Width), height: uint32(len(p.Pixels) / p.Width), bits: uint32(8), offsets: nil, lengths: uint32(len(p.Pixels))}
		maps.Copy(tags, p.Tags)
		le.PutUint32(file[link:], uint32(len(file)))
		link = len(file) + 2 + 12*len(tags)
		if tags[offsets] == nil {
			tags[offsets] = uint32(link + 4)
		}
		file = le.AppendUint16(file, uint16(len(tags)))
		after := slices.Clone(p.Pixels)
		for _, tag := range slices.Sorted(maps.Keys(tags)) {
			value, _ := binary.Append(nil, le, tags[tag]) // it fails only for a string
			kind, count := uint16(long), len(value)/4
			if s, is := tags[tag].(string); is {
				value, kind, count = []byte(s+"\x00"), text, len(s)+1
			}
			if len(value) > 4 {
				value, after = le.AppendUint32(nil, uint32(link+4+len(after))), append(after, value...)
			}
			file = le.AppendUint32(le.AppendUint16(le.AppendUint16(file, tag), kind), uint32(count))
			file = append(file, append(value, 0, 0, 0, 0)[:4]...)
		}
		file = append(le.AppendUint32(file, 0), after...)
	}
	return file
}
