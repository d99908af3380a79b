package imagefile

import (
	"errors"
	"image"
	"io"

	"convoy/job"
)

// The reader of DICOM is large, so only programs that want it link it. This file has what it needs.

var dicomFormat = format{
	name: DICOM, is: isDICOM, unread: nothingUnread,
	header: func(file) (Header, error) {
		return Header{}, unsupported{`this is a DICOM file, which this program does not read: build it with import _ "convoy/data/dicom"`}
	},
}

// DICOM is the name of that format.
const DICOM = "DICOM"

// RegisterDICOM sets the reader of DICOM files. Call it from an init function.
func RegisterDICOM(header func(r io.ReaderAt, size int64) (Header, error), samples func(content []byte, chosen job.Bands) (*Samples, error)) {
	dicomFormat.header = func(f file) (Header, error) { return header(f.ReaderAt, f.size) }
	dicomFormat.samples = samples
}

// hasPreamble reports whether a file begins as DICOM's standard says. The 128 bytes before the mark
// are free, and some files have the header of a TIFF there.
func hasPreamble(head []byte) bool { return has(head, 128, "DICM") }

// isDICOM also accepts the older form, which begins with one of the first elements of group 2 or 8.
func isDICOM(head []byte) bool {
	if hasPreamble(head) || len(head) < 8 {
		return hasPreamble(head)
	}
	const sopInstance = 0x18 // the last element that can come first
	little := has(head, 0, "\x02\x00", "\x08\x00") && head[2] <= sopInstance && head[3] == 0
	big := has(head, 0, "\x00\x08\x00") && head[3] <= sopInstance
	return (little || big) && has(head, 4, "UL", "OB", "UI", "CS", "DA", "TM") || little && has(head, 5, "\x00\x00\x00")
}

// Unsupported returns the error for a valid file of a kind that is not read. Its message has the remedy.
func Unsupported(message string) error { return unsupported{message} }

// Explained adds the remedy to an error about a file in a format, unless that is from Unsupported.
func Explained(format string, err error) error { return wrong(format, err) }

// InnerJPEG decodes a JPEG stream inside another file, which says how large it is, and whether its
// channels are red, green and blue.
func InnerJPEG(stream []byte, height, width int, rgb bool) (image.Image, error) {
	frame, err := readFrame(fileOf(stream))
	if err != nil {
		return nil, err
	} else if frame.Height != height || frame.Width != width {
		return nil, errors.New("its JPEG stream has another size than its header says")
	}
	if rgb {
		stream = withAdobe(stream)
	}
	return readJPEG(stream)
}
