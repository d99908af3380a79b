package imagefile

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"image"
	"image/png"
	"io"

	"convoy/internal/data/pngfile"
	"convoy/job"
)

// maxText is the maximum size, in bytes, of texts and Exif data that are read
// from a PNG.
const maxText = 1 << 20

// pngHeader reads the heads of all chunks, because Exif data may follow the
// pixels.
func pngHeader(f file) (h Header, err error) {
	b, err := f.at(8, 8+13)
	if err != nil {
		return h, err
	}
	if has(b, 4, "CgBI") {
		return h, convert("PNG as iPhone apps store it")
	}
	if !has(b, 4, "IHDR") {
		return h, errors.New("it has no header")
	}
	h.Width, h.Height = int(binary.BigEndian.Uint32(b[8:])), int(binary.BigEndian.Uint32(b[12:]))
	h.Depth = Integers(int(b[16]), false)
	var text Orientation // from Exif data in a text chunk, or from XMP
	for at := int64(8); ; {
		b, err := f.at(at, 8)
		if err != nil {
			break // decoding reports what is missing
		}
		n := int64(binary.BigEndian.Uint32(b))
		switch kind := string(b[4:]); {
		case kind == "IEND":
			at = f.size
		case n > maxText:
		case kind == "eXIf":
			if exif, err := f.at(at+8, int(n)); err == nil {
				h.Orientation = exifOrientation(exif)
			}
		case kind == "tEXt" || kind == "zTXt" || kind == "iTXt":
			if chunk, err := f.at(at+8, int(n)); err == nil && text == 0 {
				text = textOrientation(kind, chunk)
			}
		}
		at += 12 + n
	}
	h.Orientation = cmp.Or(h.Orientation, text)
	return h, nil
}

// textOrientation reads the orientation from a text chunk with XMP, or with
// Exif data as ImageMagick stores it.
func textOrientation(kind string, chunk []byte) Orientation {
	keyword, text, _ := bytes.Cut(chunk, []byte{0})
	read := map[string]func([]byte) Orientation{
		"XML:com.adobe.xmp":     xmpOrientation,
		"Raw profile type exif": profileOrientation,
		"Raw profile type APP1": profileOrientation,
	}[string(keyword)]
	if read == nil {
		return 0
	}
	packed := kind == "zTXt"
	if kind == "iTXt" && len(text) > 2 {
		packed = text[0] == 1
		_, rest, _ := bytes.Cut(text[2:], []byte{0}) // language
		_, text, _ = bytes.Cut(rest, []byte{0})      // translated keyword
	} else if packed && len(text) > 0 {
		text = text[1:] // compression method; only one exists
	}
	if packed {
		z, err := zlib.NewReader(bytes.NewReader(text))
		if err != nil {
			return 0
		}
		if text, err = io.ReadAll(io.LimitReader(z, maxText)); err != nil {
			return 0
		}
	}
	return read(text)
}

// decodePNG reads the files that package pngfile declines, or names their fault.
func decodePNG(content []byte) (image.Image, error) { return png.Decode(bytes.NewReader(content)) }

func pngSamples(content []byte, chosen job.Bands) (*Samples, error) {
	if m := pngfile.Decode(content); m != nil {
		return planeSamples(m, chosen)
	}
	return decodedSamples(decodePNG, content, chosen)
}
