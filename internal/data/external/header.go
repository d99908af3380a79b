package external

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"convoy/internal/data/dicomfile"
	"convoy/internal/data/imagefile"
)

// Header describes the primary image of a file, as Convert returns it.
type Header struct {
	imagefile.Header // its Orientation is 0, because the converter turns the image
	Grey             bool
	Lost             imagefile.Loss // further images or frames

	bits    int // of a channel
	alpha   bool
	stored  int     // the bits of a channel in HEIC or AVIF; 0 if the file does not say
	bare    bool    // a codestream of JPEG 2000 without its container
	linear  bool    // libjxl may return this image without its gamma, unless it is told a colour space
	edits   []patch // see forLibheif
	relinks []patch // see forOldLibheif
}

func (h Header) pixels() int64 { return int64(h.Height) * int64(h.Width) }

// Kind is equal for files that need the same abilities of a converter.
func (h Header) Kind() string { return fmt.Sprint(h.Format, h.alpha) }

// Needed reports whether a file's first bytes show a format that needs a converter.
func Needed(file io.ReaderAt) bool { return formatOf(file) != "" }

func formatOf(file io.ReaderAt) string {
	if dicomfile.HasJPEG2000(file) {
		return imagefile.DICOM2000
	}
	head := make([]byte, imagefile.ExternalHead)
	n, _ := file.ReadAt(head, 0) // whatever reads the file next reports the error
	return imagefile.External(head[:n])
}

// ReadHeader describes a file of size bytes for which Needed is true. It starts no program. It returns
// an error if the image is too large, or the container shows that the file is truncated.
func ReadHeader(r io.ReaderAt, size int64) (h Header, err error) {
	file, format := io.NewSectionReader(r, 0, size), formatOf(r)
	switch format {
	case imagefile.HEIC, imagefile.AVIF:
		h, err = heifHeader(file)
	case imagefile.JPEGXL:
		h, err = jxlHeader(file)
	case imagefile.JPEG2000:
		h, err = jp2Header(file)
	case imagefile.DICOM2000:
		h, err = dicomHeader(file)
	default:
		return h, errors.New("this file needs no converter")
	}
	h.Format = format
	if format != imagefile.DICOM2000 {
		h.Depth = imagefile.Integers(h.bits, false)
	}
	if err != nil {
		return h, explained(format, err)
	}
	return h, checkSize(int64(h.Height), int64(h.Width))
}

// explained adds the remedy to an error about a file.
func explained(format string, err error) error {
	truncated := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)
	if truncated || errors.As(err, new(damage)) || format == imagefile.DICOM2000 {
		return imagefile.Explained(format, err)
	}
	return err
}

// damage says what is wrong with a header.
type damage string

func (d damage) Error() string { return string(d) }

func checkSize(height, width int64) error {
	switch {
	case min(height, width) < 1:
		return fmt.Errorf("the file says that it is %d×%d pixels large: save the image again", width, height)
	case max(height, width) > imagefile.MaxSide || height*width > imagefile.MaxPixels:
		return fmt.Errorf("the image has %d×%d pixels, and sides of at most %d with %d million pixels in all are read: make it smaller",
			width, height, imagefile.MaxSide, imagefile.MaxPixels/1_000_000)
	}
	return nil
}

// A box is a part of ISO's container, which all four formats use.
type box struct {
	kind      string
	at, size  int64 // of its content in the file
	truncated bool  // the file ends before the box
	open      bool  // it has no size of its own, and reaches to the end
}

// mostBoxes bounds the work on a file that consists of empty boxes.
const mostBoxes = 1 << 16

// boxes lists the boxes between two offsets. It ends at bytes that are not a box, since phones append such data.
func boxes(file io.ReaderAt, at, end int64) (found []box) {
	for head := make([]byte, 16); end-at >= 8 && len(found) < mostBoxes; {
		n, _ := file.ReadAt(head[:min(16, end-at)], at)
		if n < 8 {
			break
		}
		size, skip := uint64(binary.BigEndian.Uint32(head)), uint64(8)
		b, rest := box{kind: string(head[4:8]), open: size == 0}, uint64(end-at)
		if b.open {
			size = rest
		} else if size == 1 && n == 16 {
			size, skip = binary.BigEndian.Uint64(head[8:]), 16
		}
		if size < skip {
			break
		}
		b.at, b.size, b.truncated = at+int64(skip), int64(min(size, rest)-skip), size > rest
		found, at = append(found, b), b.at+b.size
	}
	return found
}

// fields reads big-endian numbers. Past the end it returns zeros.
type fields []byte

// fieldsOf returns the content of a box, or its first most bytes.
func fieldsOf(file io.ReaderAt, b box, most int64) fields {
	content := make([]byte, min(b.size, most))
	n, _ := file.ReadAt(content, b.at) // missing fields read as zeros, which the callers reject
	return content[:n]
}

func (f *fields) take(n int) []byte {
	taken := (*f)[:min(n, len(*f))]
	*f = (*f)[len(taken):]
	return taken
}

func (f *fields) number(bytes int) (v int64) {
	for _, b := range f.take(bytes) {
		v = v<<8 | int64(b)
	}
	return v
}
