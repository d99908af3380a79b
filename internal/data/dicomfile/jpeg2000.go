package dicomfile

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"github.com/suyashkumar/dicom/pkg/tag"

	"convoy/internal/data/imagefile"
)

// JPEG 2000 needs a converter, which this package cannot start. So package external takes the codestream
// out of a file, and puts the decoded numbers back. The result is read like any uncompressed file.

// jpeg2000 has the transfer syntaxes of JPEG 2000 and High-Throughput JPEG 2000, and whether they are lossless.
var jpeg2000 = map[string]bool{
	"1.2.840.10008.1.2.4.90": true, "1.2.840.10008.1.2.4.91": false,
	"1.2.840.10008.1.2.4.201": true, "1.2.840.10008.1.2.4.202": true, "1.2.840.10008.1.2.4.203": false,
}

func isJPEG2000(syntax string) bool {
	_, is := jpeg2000[syntax]
	return is
}

var errNeedsConverter = imagefile.Unsupported("this is a DICOM file compressed with JPEG 2000, which only the commands that read files pass to a converter: " + decompress)

// ErrCodestream is the error for a sound codestream that converters do not decode exactly.
var ErrCodestream = refuse("with JPEG 2000 of a rare kind", decompress)

// HasJPEG2000 reports whether a file is a DICOM file with that compression. It reads only the meta information.
func HasJPEG2000(r io.ReaderAt) bool {
	const preamble, mostMeta = 132, 16 << 10
	head := make([]byte, preamble)
	if n, _ := r.ReadAt(head, 0); n < preamble || string(head[128:]) != "DICM" && string(head[:2]) != "\x02\x00" {
		return false // whatever reads the file next reports an error
	}
	x, err := startExcerpt(r, mostMeta)
	return err == nil && isJPEG2000(x.syntax)
}

// Compressed is a file for which HasJPEG2000 is true.
type Compressed struct {
	imagefile.Header
	Samples int  // of a pixel, as stored
	Grey    bool // neither RGB nor a palette

	image *image
}

// OpenCompressed reads the header of such a file.
func OpenCompressed(r io.ReaderAt, size int64) (Compressed, error) {
	m, err := openImage(r, size)
	if err != nil {
		return Compressed{}, err
	}
	return Compressed{m.header(), m.samples, m.isGrey(), m}, nil
}

// Codestream reads the compressed pixels. Call it only once.
func (c Compressed) Codestream() ([]byte, error) { return c.image.fragments() }

// Uncompressed returns a DICOM file that says nothing about the patient. planes has the decoded numbers of each
// sample, of which the lowest bits count. As in pydicom, the header decides whether those have a sign.
func (c Compressed) Uncompressed(planes [][]uint16, bits int) []byte {
	m := c.image
	low, high := m.storedRange()
	stored, lossless := m.stored, jpeg2000[m.syntax]
	pixels := make([]byte, 0, 2*len(planes)*len(planes[0]))
	for _, plane := range planes {
		for _, code := range plane {
			v := int(code << (16 - bits) >> (16 - bits))
			if m.signed {
				v = int(int16(code<<(16-bits)) >> (16 - bits))
			}
			if fitted := min(max(v, int(low)), int(high)); !lossless {
				v = fitted // lossy compression overshoots at edges
			} else if v != fitted {
				stored = bits // the codestream takes precedence (PS3.5, 8.2.4)
			}
			pixels = binary.LittleEndian.AppendUint16(pixels, uint16(v))
		}
	}
	word := func(v int) []byte { return binary.LittleEndian.AppendUint16(nil, uint16(v)) }
	x := excerpt{stream: m.stream, kept: []byte(keptStart)}
	add := func(t tag.Tag, value []byte) {
		x.keep(true, t, int64(len(value)))
		x.kept = append(x.kept, value...)
	}
	add(tag.PhotometricInterpretation, append([]byte(m.colours), bytes.Repeat([]byte(" "), len(m.colours)%2)...))
	add(tag.PlanarConfiguration, word(1))
	add(tag.BitsAllocated, word(16))
	add(tag.BitsStored, word(stored))
	x.kept = append(x.kept, m.keptWithout(tag.PhotometricInterpretation, tag.PlanarConfiguration, tag.BitsAllocated, tag.BitsStored, tag.HighBit,
		tag.PatientName, tag.PatientID, tag.StudyInstanceUID)...)
	add(tag.PixelData, pixels)
	return x.kept
}

// keptWithout returns the kept elements, except some.
func (x *excerpt) keptWithout(tags ...tag.Tag) (elements []byte) {
	for rest := x.kept[len(keptStart):]; len(rest) > 0; {
		size := int64(8)
		if length := int64(x.order.Uint32(rest[4:])); length != undefined {
			size += length
		}
		if !slices.Contains(tags, tag.Tag{Group: x.order.Uint16(rest), Element: x.order.Uint16(rest[2:])}) {
			elements = append(elements, rest[:size]...)
		}
		rest = rest[size:]
	}
	return elements
}
