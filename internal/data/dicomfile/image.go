package dicomfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/suyashkumar/dicom/pkg/tag"
	"github.com/suyashkumar/dicom/pkg/uid"

	"convoy/internal/data/imagefile"
)

// These are the transfer syntaxes with a compression that is read.
const (
	jpegBaseline = "1.2.840.10008.1.2.4.50"
	jpegExtended = "1.2.840.10008.1.2.4.51" // with 8 bits
	runLengths   = "1.2.840.10008.1.2.5"
)

// These are the photometric interpretations that are read.
const (
	inverted = "MONOCHROME1"
	grey     = "MONOCHROME2"
	palette  = "PALETTE COLOR"
	rgb      = "RGB"
	ybr      = "YBR_FULL"
	ybr422   = "YBR_FULL_422"
)

// image is a file whose pixels can be read, as far as its header tells (PS3.3, C.7.6.3).
type image struct {
	*file
	height, width     int
	samples           int // of a pixel, as stored
	colours           string
	allocated, stored int // bits
	shift             int // the number of unused bits below the stored ones
	signed, floating  bool

	// The modality's values are slope × stored + intercept, or else the entries of a table.
	slope, intercept float64
	unit             string
	table            *lookup
}

func openImage(r io.ReaderAt, size int64) (*image, error) {
	f, err := open(r, size)
	switch {
	case err != nil:
		return nil, err
	case f.isNoImage():
		return nil, imagefile.Unsupported("this DICOM file has no pixels, like a report or a DICOMDIR: name the files of the images")
	case f.pixels.Tag == tag.Tag{}:
		return nil, io.ErrUnexpectedEOF
	}
	m := &image{
		file: f, height: f.integer(tag.Rows, 0), width: f.integer(tag.Columns, 0), samples: f.integer(tag.SamplesPerPixel, 1),
		colours: cmp.Or(f.text(tag.PhotometricInterpretation), grey), allocated: f.integer(tag.BitsAllocated, 0),
		signed: f.integer(tag.PixelRepresentation, 0) == 1, floating: f.pixels.Tag != tag.PixelData,
	}
	m.stored = f.integer(tag.BitsStored, m.allocated)
	if high := f.integer(tag.HighBit, 0); high >= m.stored && high < m.allocated {
		m.shift = high + 1 - m.stored
	}
	for _, check := range []func() error{m.checkFrames, m.checkSyntax, m.checkBits, m.checkColours, m.checkLength, m.readRescaling} {
		if err := check(); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// refuse returns the error for a sound file that is not read.
func refuse(what, remedy string) error {
	return imagefile.Unsupported(fmt.Sprintf("this is a DICOM file %s, which is not read: %s", what, remedy))
}

const (
	decompress  = "decompress it with `gdcmconv --raw OLD NEW` or pydicom's decompress, which keep its values"
	splitFrames = "save each frame as a file of its own, for example with pydicom's iter_pixels and set_pixel_data, which keep its values"
	saveArray   = "save pydicom's pixel_array of it as TIFF"
)

func (m *image) checkFrames() error {
	frames, err := m.number(tag.NumberOfFrames, 1)
	if frames > 1 {
		return refuse(fmt.Sprintf("with %.0f frames", frames), splitFrames)
	}
	return err
}

func (m *image) compressed() bool {
	return m.syntax != "" && !slices.Contains(uid.StandardTransferSyntaxes, m.syntax)
}

func (m *image) checkSyntax() error {
	name := "an unknown method"
	switch known, err := uid.Lookup(m.syntax); {
	case !m.compressed(), m.syntax == runLengths, m.allocated == 8 && (m.syntax == jpegBaseline || m.syntax == jpegExtended):
		return nil
	case m.syntax == jpegBaseline || m.syntax == jpegExtended:
		name = "JPEG of more than 8 bits"
	case isJPEG2000(m.syntax) && m.stored <= 16:
		if m.colours == "YBR_ICT" || m.colours == "YBR_RCT" { // which its decoders undo
			m.colours = rgb
		}
		return nil
	case isJPEG2000(m.syntax):
		name = "JPEG 2000 of more than 16 bits"
	case strings.HasPrefix(m.syntax, "1.2.840.10008.1.2.4.11"):
		name = "JPEG XL"
	case err == nil && known.Type == uid.TypeTransferSyntax:
		name, _, _ = strings.Cut(known.Name, ",")
		name, _, _ = strings.Cut(name, " Image Compression")
	}
	return refuse("compressed with "+name, decompress)
}

func (m *image) checkBits() error {
	switch {
	case m.floating && (m.allocated == 32 || m.allocated == 64) && m.samples == 1 && !m.compressed():
		m.stored, m.shift, m.signed = m.allocated, 0, false
	case m.floating || m.stored < 1 || m.stored > m.allocated:
		return errors.New("its numbers of bits do not agree")
	case m.allocated != 8 && m.allocated != 16 && m.allocated != 32:
		return refuse(fmt.Sprintf("with %d-bit pixels", m.allocated), saveArray)
	}
	return nil
}

func (m *image) isGrey() bool { return m.colours == grey || m.colours == inverted }

func (m *image) checkColours() error {
	samples := 3
	switch m.colours {
	case grey, inverted:
		samples = 1
	case palette:
		samples = 1
		if m.value(tag.RedPaletteColorLookupTableData) == nil {
			return refuse("with a segmented palette", "save the result of pydicom's apply_color_lut as TIFF")
		}
	case rgb:
	case ybr, ybr422:
		if m.stored != 8 || m.signed {
			return refuse("with YBR colours of other than 8 bits", saveArray)
		}
	case "YBR_PARTIAL_420", "YBR_PARTIAL_422", "YBR_ICT", "YBR_RCT", "CMYK", "ARGB", "HSV", "XYB":
		return refuse("with colours in "+m.colours, saveArray)
	default:
		return errors.New("its PhotometricInterpretation is unknown")
	}
	if m.samples != samples || m.floating && !m.isGrey() {
		return errors.New("its samples do not suit its PhotometricInterpretation")
	}
	return nil
}

// channels returns the number of bands that the image gives.
func (m *image) channels() int {
	if m.isGrey() {
		return 1
	}
	return 3
}

// frameBytes returns the size of all samples without compression.
func (m *image) frameBytes() int64 {
	return int64(m.height) * int64(m.width) * int64(m.samples*m.allocated/8)
}

// halved reports whether two pixels share their colour. Some programs decompress a file, and leave
// its interpretation as it was.
func (m *image) halved() bool {
	return m.colours == ybr422 && !m.compressed() && m.pixels.length < m.frameBytes() && m.width%2 == 0 && m.allocated == 8
}

func (m *image) checkLength() error {
	need := m.frameBytes()
	if m.halved() {
		need = need / 3 * 2
	}
	switch has := m.pixels.length; {
	case m.compressed() != (has == undefined):
		return errors.New("its pixels are not stored as its transfer syntax says")
	case m.compressed():
		return nil
	case has < need:
		return errors.New("it has fewer pixels than its header says")
	case need > 1 && has >= 2*need:
		return cmp.Or(m.has(has), refuse("with several frames", splitFrames))
	}
	return m.has(need)
}

// readRescaling finds the modality's transformation (PS3.3, C.11.1). Enhanced files have it in
// functional groups.
func (m *image) readRescaling() (err error) {
	m.slope = 1
	if !m.isGrey() {
		return nil
	}
	from := m.elements
	for _, groups := range []tag.Tag{tag.SharedFunctionalGroupsSequence, tag.PerFrameFunctionalGroupsSequence} {
		if inner := m.item(groups).item(tag.PixelValueTransformationSequence); inner != nil {
			from = inner
		}
	}
	if item := from.item(tag.ModalityLUTSequence); item != nil && !m.floating {
		m.table, err = newLookup(item.integers(tag.LUTDescriptor), item.integers(tag.LUTData), m.signed)
		return err
	}
	m.unit = from.text(tag.RescaleType)
	if m.slope, err = from.number(tag.RescaleSlope, 1); err != nil {
		return err
	} else if m.slope == 0 {
		return errors.New("its RescaleSlope is 0")
	}
	m.intercept, err = from.number(tag.RescaleIntercept, 0)
	return err
}

func (m *image) depth() imagefile.Depth {
	depth := imagefile.Integers(m.stored, m.signed)
	switch {
	case m.colours == palette:
		return imagefile.Plain
	case !m.isGrey():
		return depth
	case m.table != nil:
		return imagefile.Integers(m.table.bits, false)
	case m.floating:
		depth = imagefile.Floating
	case depth == imagefile.Plain && m.slope == 1 && m.intercept == 0:
		return depth
	}
	if m.text(tag.Modality) == "CT" && (m.unit == "" || strings.EqualFold(m.unit, "HU")) {
		return imagefile.Hounsfield
	}
	return cmp.Or(depth, "rescaled 8-bit")
}
