package imagefile

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"
)

// foreign returns an error if a file is known not to be a supported image.
// The error says what the file is and how to convert it. Otherwise foreign
// returns nil.
func foreign(head []byte, size int64) error {
	if size == 0 {
		return unsupported{"the file is empty: copy or download it again"}
	}
	switch format := External(head); format {
	case HEIC, AVIF:
		return unsupported{"this is " + format + onlyCommands + "convert it to JPEG or PNG first, for example with ImageMagick: magick OLD NEW.png"}
	case JPEGXL, JPEG2000: // whose values a conversion to PNG may scale
		return unsupported{"this is " + format + onlyCommands + "use `coordinator model predict`, or convert it to PNG first if it has 8 or 16 bits"}
	}
	if k := isoMedia(head); k.name != "" {
		return k.error()
	}
	if k := officeDocument(head); k.name != "" {
		return k.error()
	}
	for _, k := range foreignKinds {
		if has(head, k.offset, k.magic...) {
			return k.error()
		}
	}
	if isPNM(head) {
		return nil
	}
	return text(head)
}

// kind is a group of formats, recognised by the bytes at an offset.
type kind struct {
	name   string
	remedy string // "" means to convert the file
	offset int
	magic  []string
}

func (k kind) error() error {
	if k.remedy == "" {
		return convert(k.name)
	}
	return unsupported{fmt.Sprintf("this is %s: %s", k.name, k.remedy)}
}

// convert returns the error for images in unsupported formats, with the
// remedy. Their values must fit into PNG.
func convert(name string) error {
	return unsupported{fmt.Sprintf("this is %s, which is not read: convert it to PNG or JPEG, for example with ImageMagick: magick OLD NEW.png", name)}
}

const (
	unpackIt     = "unpack it first"
	takeFrames   = "save single frames of it as PNG, for example with ffmpeg: ffmpeg -i FILE frame%04d.png"
	removeIt     = "remove it"
	nameImages   = "use the image files themselves"
	exportIt     = "export the image as PNG, or as TIFF if it has more than 8 bits"
	exportArray  = "save the image in it as PNG, or as TIFF if it has more than 8 bits"
	onlyCommands = ", which only the commands that read files pass to a converter: "
	// These keep signed and floating-point values, which most builds of ImageMagick clip.
	throughGDAL     = "convert it with GDAL, which keeps the values: gdal_translate -unscale -ot Float32 -co NBITS=32 OLD NEW.tif"
	throughTifffile = "read it with Python's tifffile and imagecodecs, and write the array again, which keeps the values"
	throughOIIO     = "convert it with OpenImageIO, which keeps the values: oiiotool OLD -d float -o NEW.tif"
)

var foreignKinds = []kind{
	{"JPEG XR", exportIt, 0, []string{"II\xbc\x01"}},
	{"a Photoshop document (PSD)", exportIt, 0, []string{"8BPS"}},
	{"a GIMP document (XCF)", exportIt, 0, []string{"gimp xcf"}},
	{"a PDF document", "", 0, []string{"%PDF"}},
	{"PostScript", "", 0, []string{"%!PS", "\xc5\xd0\xd3\xc6"}},
	{"an icon (ICO)", "", 0, []string{"\x00\x00\x01\x00"}},
	{"Targa (TGA)", "", 0, []string{"\x00\x00\x02\x00\x00\x00\x00\x00", "\x00\x00\x0a\x00\x00\x00\x00\x00"}},
	{"PCX", "", 0, []string{"\x0a\x05\x01"}},
	{"XPM", "", 0, []string{"/* XPM */"}},
	{"XBM", "", 0, []string{"#define "}},
	{"SGI's format", "", 0, []string{"\x01\xda\x00\x01", "\x01\xda\x01\x01"}},
	{"OpenEXR", throughOIIO, 0, []string{"\x76\x2f\x31\x01"}},
	{"Radiance HDR", throughOIIO, 0, []string{"#?RADIANCE", "#?RGBE"}},
	{"QOI", "", 0, []string{"qoif"}},
	{"a DirectDraw surface (DDS)", "", 0, []string{"DDS "}},
	{"a FITS file", throughGDAL, 0, []string{"SIMPLE  ="}},
	{"a PFM image of floating-point numbers", throughOIIO, 0, []string{"PF\n", "Pf\n"}},
	{"camera raw", exportIt, 0, []string{"FUJIFILMCCD-RAW", "IIRO", "IIRS", "MMOR", "IIU\x00", "FOVb", "\x00MRM"}},
	{"camera raw", exportIt, 8, []string{"CR\x02\x00"}},
	{"a video", takeFrames, 8, []string{"AVI "}},
	{"a video", takeFrames, 0, []string{"\x1a\x45\xdf\xa3", "\x00\x00\x01\xba", "\x00\x00\x01\xb3", "FLV\x01", "\x30\x26\xb2\x75"}},
	{"a ZIP archive", unpackIt, 0, []string{"PK\x03\x04", "PK\x05\x06"}},
	{"a compressed file", unpackIt, 0, []string{"\x1f\x8b", "BZh", "\xfd7zXZ\x00", "\x28\xb5\x2f\xfd"}},
	{"an archive", unpackIt, 0, []string{"7z\xbc\xaf\x27\x1c", "Rar!"}},
	{"a tar archive", unpackIt, 257, []string{"ustar"}},
	{"an IDX file of a whole data set", exportArray, 0, []string{"\x00\x00\x08\x01", "\x00\x00\x08\x03"}},
	{"a NumPy array", exportArray, 0, []string{"\x93NUMPY"}},
	{"an HDF5 or MATLAB file", exportArray, 0, []string{"\x89HDF", "MATLAB 5.0"}},
	{"a file of macOS about another file, without an image", removeIt, 0, []string{"\x00\x05\x16\x07", "\x00\x05\x16\x00"}},
	{
		"a pointer of Git LFS, not the image itself", "fetch the image with `git lfs pull`",
		0,
		[]string{"version https://git-lfs"},
	},
}

// These formats need a decoder that is another program. Package external runs it.
const (
	HEIC     = "HEIC"
	AVIF     = "AVIF"
	JPEGXL   = "JPEG XL"
	JPEG2000 = "JPEG 2000"
	// DICOM2000 is DICOM with pixels in JPEG 2000. External cannot tell it from other DICOM files.
	DICOM2000 = "JPEG 2000 DICOM"
)

// ExternalHead is the number of bytes that External looks at.
const ExternalHead = 72

// External returns the format of a file with these first bytes if it needs another program, or else "".
func External(head []byte) string {
	switch {
	case has(head, 0, "\xff\x0a", "\x00\x00\x00\x0cJXL "):
		return JPEGXL
	case has(head, 0, "\x00\x00\x00\x0cjP  ", "\xff\x4f\xff\x51"):
		return JPEG2000
	case !has(head, 4, "ftyp"):
		return ""
	}
	// The major brand comes first. Compatible brands follow the version.
	general, brands := has(head, 8, "mif1", "mif2", "msf1"), head[8:min(len(head), ExternalHead)]
	switch {
	case has(head, 8, "avi"), general && bytes.Contains(brands, []byte("avif")):
		return AVIF
	case has(head, 8, "he"), general:
		return HEIC
	}
	return ""
}

// isoMedia distinguishes videos and Canon's raw files, which share ISO's container with HEIC and
// AVIF. The name is "" for other formats.
func isoMedia(head []byte) (k kind) {
	switch {
	case !has(head, 4, "ftyp") || len(head) < 12:
		return k
	case has(head, 8, "crx "):
		return kind{name: "camera raw", remedy: exportIt}
	}
	return kind{name: "a video", remedy: takeFrames}
}

// officeDocument tells the files of Excel, Word and LibreOffice from other ZIP archives, by the names of
// their first parts. The name is "" for other formats.
func officeDocument(head []byte) (k kind) {
	const firstName = 30 // its offset in a ZIP archive
	contains := func(part string) bool { return bytes.Contains(head, []byte(part)) }
	switch {
	case !has(head, 0, "PK\x03\x04"):
		return k
	case has(head, firstName, "xl/"), has(head, firstName, "mimetype") && contains("opendocument.spreadsheet"):
		return kind{name: "a workbook, not an image", remedy: nameImages}
	case has(head, firstName, "[Content_Types].xml", "_rels/", "docProps/"), has(head, firstName, "mimetype") && contains("opendocument"):
		return kind{name: "a workbook or another office document, not an image", remedy: nameImages}
	}
	return k
}

// text recognises text files that were saved under an image's name.
func text(head []byte) error {
	var markup []byte
	if start := bytes.TrimSpace(bytes.TrimPrefix(head, []byte("\xef\xbb\xbf"))); has(start, 0, "<") {
		markup = bytes.ToLower(start)
	}
	switch {
	case bytes.Contains(markup, []byte("<svg")), bytes.Contains(markup, []byte("<!doctype svg")):
		return convert("a drawing in SVG")
	case bytes.HasPrefix(markup, []byte("<!doctype html")), bytes.Contains(markup, []byte("<html")):
		return unsupported{"this is a web page, not an image: download the image itself"}
	case has(head, 0, "\xff\xfe", "\xfe\xff"), isText(head):
		return unsupported{"this is a text file, not an image: remove it, or download the image again"}
	}
	return nil
}

// isText reports whether bytes are readable text. The last character may be
// incomplete.
func isText(head []byte) bool {
	for len(head) > 0 {
		r, n := utf8.DecodeRune(head)
		if r == utf8.RuneError && n == 1 {
			return len(head) < utf8.UTFMax && !utf8.FullRune(head)
		}
		if r < ' ' && !strings.ContainsRune("\t\n\r\f", r) {
			return false
		}
		head = head[n:]
	}
	return true
}
