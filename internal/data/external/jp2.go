package external

import (
	"bytes"
	"fmt"
	"io"
)

const codestreamStart = "\xff\x4f\xff\x51"

// tooDeep is the error for more bands or bits than converters keep.
type tooDeep struct{ bands, bits int }

func (e tooDeep) Error() string {
	return fmt.Sprintf("this JPEG 2000 image has %d bands of %d bits, and converters keep at most 4 of 16: "+
		"convert it with GDAL, which keeps the values: gdal_translate -ot Float32 -co NBITS=32 OLD NEW.tif", e.bands, e.bits)
}

// jp2Header reads the marker SIZ of a JPEG 2000 codestream (ITU-T T.800, A.5.1). The container repeats
// the size, but decoders go by the codestream.
func jp2Header(file *io.SectionReader) (h Header, _ error) {
	const start, end = codestreamStart, "\xff\xd9"
	stream, palette := box{size: file.Size(), open: true}, false
	if h.bare = string(fieldsOf(file, stream, 4)) == start; !h.bare {
		top := boxes(file, 0, file.Size())
		about := firstOf(top, "jp2h")
		stream, palette = firstOf(top, "jp2c"), firstOf(boxes(file, about.at, about.at+about.size), "pclr").size > 0
	}
	const padding = 1024 // that some writers add after the end
	tail := box{at: stream.at + max(0, stream.size-padding), size: padding}
	if stream.size == 0 || stream.truncated || stream.open && !bytes.Contains(fieldsOf(file, tail, padding), []byte(end)) {
		return h, io.ErrUnexpectedEOF
	}
	f := fieldsOf(file, stream, 64)
	if string(f.take(4)) != start {
		return h, damage("its image has no header")
	}
	f.take(4) // the marker's length, and the profile
	right, bottom, left, top := f.number(4), f.number(4), f.number(4), f.number(4)
	f.take(16) // the tiles
	channels, depth := f.number(2), f.number(1)
	if err := checkSize(bottom-top, right-left); err != nil {
		return h, err
	}
	h.Height, h.Width, h.bits, h.Grey = int(bottom-top), int(right-left), int(depth&0x7f)+1, channels < 3 && !palette
	if channels > 4 || h.bits > 16 {
		return h, tooDeep{int(channels), h.bits}
	}
	return h, nil
}
