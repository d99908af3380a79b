package external

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/png"
	"regexp"
	"slices"

	"convoy/internal/data/imagefile"
)

// errOpaque means that a converter has dropped the alpha channel.
var errOpaque = errors.New("the converter drops transparency")

var pnmHead = regexp.MustCompile(`(?s)^(P7.*?ENDHDR|P[56](\s+(#[^\n]*\s+)*\d+){3})\s`)

// checked returns a converter's output as Converted.File. Its size must be that of the header, which shows that it
// is the primary image and was turned once.
func checked(h Header, output []byte) ([]byte, error) {
	got, err := imagefile.ReadHeader(bytes.NewReader(output), int64(len(output)))
	if err != nil {
		return nil, fmt.Errorf("its result is not read: %w", err)
	}
	if got.Format == "PNG" {
		if output, err = photoOfPNG(h, output); err != nil {
			return nil, err
		}
		return checked(h, output)
	}
	switch {
	case got.Height != h.Height || got.Width != h.Width:
		return nil, fmt.Errorf("it gave %d×%d pixels, and the file has %d×%d", got.Width, got.Height, h.Width, h.Height)
	case got.Format != "PNM":
		return output, nil
	case h.alpha && !bytes.Contains(output[:min(len(output), 128)], []byte("_ALPHA")):
		return nil, errOpaque
	}
	return exactPNM(h, got, output)
}

// exactPNM returns the first image of a PNM file with the header got, with the values of the original file.
func exactPNM(h Header, got imagefile.Header, output []byte) ([]byte, error) {
	head := pnmHead.FindIndex(output)
	if head == nil || len(output)-head[1] < int(h.pixels())*got.PixelBytes {
		return nil, errors.New("its result is incomplete")
	}
	values := output[head[1]:][:int(h.pixels())*got.PixelBytes] // without further frames
	if got.Depth != imagefile.Integers(16, false) || h.bits <= 8 || h.bits == 16 {
		return output[:head[1]+len(values)], nil
	}
	// Converters widen the values by a shift, or scale them to 65535. The highest bits are the same.
	for i := 0; i < len(values); i += 2 {
		binary.BigEndian.PutUint16(values[i:], binary.BigEndian.Uint16(values[i:])>>(16-h.bits))
	}
	return slices.Concat(bytes.Replace(output[:head[1]], []byte("65535"), fmt.Append(nil, 1<<h.bits-1), 1), values), nil
}

// photoOfPNG turns what libheif's tools write into PAM with 8 bits. That also drops the copies of Exif and XMP,
// whose orientation has been applied.
func photoOfPNG(h Header, file []byte) ([]byte, error) {
	m, err := png.Decode(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	var pixels []byte
	size, alpha := 1, false // a value's bytes
	switch m := m.(type) {
	case *image.RGBA:
		pixels = m.Pix
	case *image.NRGBA:
		pixels, alpha = m.Pix, true
	case *image.RGBA64:
		pixels, size = m.Pix, 2
	case *image.NRGBA64:
		pixels, size, alpha = m.Pix, 2, true
	default:
		return nil, errors.New("its result is not RGB")
	}
	channels, kind := []int{0, 1, 2}, "RGB"
	if h.Grey {
		channels, kind = []int{1}, "GRAYSCALE"
	}
	if alpha {
		channels, kind = append(channels, 3), kind+"_ALPHA"
	}
	width, height := m.Bounds().Dx(), m.Bounds().Dy()
	pam := fmt.Appendf(make([]byte, 0, 128+width*height*len(channels)), "P7\nWIDTH %d\nHEIGHT %d\nDEPTH %d\nMAXVAL 255\nTUPLTYPE %s\nENDHDR\n", width, height, len(channels), kind)
	for ; len(pixels) > 0; pixels = pixels[4*size:] {
		for _, c := range channels {
			pam = append(pam, pixels[c*size])
		}
	}
	return pam, nil
}
