package pngfile

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"convoy/internal/data/inflate"
)

const (
	signature     = "\x89PNG\r\n\x1a\n"
	chunkOverhead = 12 // length, type and checksum
	maxPixelBytes = 8
	maxSide       = (inflate.MaxNext - 1) / maxPixelBytes
)

// These are the colour types.
const (
	grey      = 0
	rgb       = 2
	paletted  = 3
	greyAlpha = 4
	rgbAlpha  = 6
)

// layouts is indexed by the colour type.
var layouts = [...]struct {
	samples int
	depths  []int
}{
	grey:      {1, []int{1, 2, 4, 8, 16}},
	rgb:       {3, []int{8, 16}},
	paletted:  {1, []int{1, 2, 4, 8}},
	greyAlpha: {2, []int{8, 16}},
	rgbAlpha:  {4, []int{8, 16}},
}

// file holds the chunks that decide the pixels.
type file struct {
	height, width                int
	depth, colourType, interlace int
	palette, transparency        []byte // PLTE and tRNS, or nil
	data                         []byte // the file from its next IDAT chunk on
}

func (f *file) pixelBits() int  { return f.depth * layouts[f.colourType].samples }
func (f *file) pixelBytes() int { return (f.pixelBits() + 7) / 8 }
func (f *file) hasAlpha() bool  { return f.colourType == greyAlpha || f.colourType == rgbAlpha }
func (f *file) isGrey() bool    { return f.colourType == grey || f.colourType == greyAlpha }

// chunkOrder lists the chunks that are not skipped. Only IDAT may repeat.
var chunkOrder = []string{"IHDR", "PLTE", "tRNS", "IDAT", "IEND"}

// parse reads all chunks, and reports whether their order, sizes and checksums are right.
func parse(content []byte) (*file, bool) {
	rest, ok := bytes.CutPrefix(content, []byte(signature))
	f, allowed := new(file), chunkOrder
	for ok && startsWithChunk(rest) {
		kind, body, after := cutChunk(rest)
		switch i := slices.Index(allowed, string(kind)); {
		case i >= 0:
			allowed = allowed[i+1:]
		case string(kind) != "IDAT" && slices.Contains(chunkOrder, string(kind)):
			return nil, false
		}
		switch string(kind) {
		case "IHDR":
			ok = f.readHeader(body)
		case "PLTE":
			f.palette = body
		case "tRNS":
			f.transparency = body
		case "IDAT":
			if f.data == nil {
				f.data = rest
			}
		case "IEND":
			return f, len(body) == 0 && f.width > 0 && f.data != nil && f.paletteFits() && f.transparencyFits()
		}
		rest = after
	}
	return nil, false
}

// startsWithChunk reports whether b starts with a whole chunk whose checksum is right.
func startsWithChunk(b []byte) bool {
	if len(b) < chunkOverhead {
		return false
	}
	n := int(int32(binary.BigEndian.Uint32(b)))
	return n >= 0 && n <= len(b)-chunkOverhead && crc32.ChecksumIEEE(b[4:8+n]) == binary.BigEndian.Uint32(b[8+n:])
}

// cutChunk splits the first chunk, which must be whole, from b.
func cutChunk(b []byte) (kind, body, rest []byte) {
	n := int(binary.BigEndian.Uint32(b))
	return b[4:8], b[8 : 8+n], b[chunkOverhead+n:]
}

// nextData returns the next part of the compressed stream, or nil after the first run of IDAT chunks.
func (f *file) nextData() []byte {
	for {
		kind, body, rest := cutChunk(f.data)
		if string(kind) != "IDAT" {
			return nil
		}
		f.data = rest
		if len(body) > 0 {
			return body
		}
	}
}

func (f *file) readHeader(b []byte) bool {
	if len(b) != 13 {
		return false
	}
	f.width, f.height = int(binary.BigEndian.Uint32(b)), int(binary.BigEndian.Uint32(b[4:]))
	f.depth, f.colourType, f.interlace = int(b[8]), int(b[9]), int(b[12])
	knownMethods := b[10] == 0 && b[11] == 0 && f.interlace < len(passes)
	knownLayout := f.colourType < len(layouts) && slices.Contains(layouts[f.colourType].depths, f.depth)
	return knownMethods && knownLayout && min(f.width, f.height) > 0 && max(f.width, f.height) <= maxSide
}

func (f *file) paletteFits() bool {
	if f.palette == nil {
		return f.colourType != paletted
	}
	n := len(f.palette)
	return !f.isGrey() && n > 0 && n%3 == 0 && n/3 <= 1<<min(f.depth, 8)
}

func (f *file) transparencyFits() bool {
	switch {
	case f.transparency == nil:
		return true
	case f.colourType == paletted:
		return len(f.transparency) <= 256
	}
	return !f.hasAlpha() && len(f.transparency) == 2*layouts[f.colourType].samples
}
