package imagefile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"image"

	"golang.org/x/image/webp"
)

func isWebP(head []byte) bool { return has(head, 0, "RIFF") && has(head, 8, "WEBP") }

// webpFile holds a WebP's first image and its position in the animation.
type webpFile struct {
	Header
	extended bool
	at       image.Point
	alpha    []byte // the alpha chunk, if there is one
	pixels   []byte // the chunk including its head
}

// chunk is a RIFF chunk: a name of four letters, a length and data.
type chunk struct {
	name  string
	start int64 // of its data
	size  int64
}

const chunkHead = 8

// chunks calls do for each chunk between two offsets, until do returns false.
func chunks(f file, from, to int64, do func(chunk) (bool, error)) error {
	for from+chunkHead <= to {
		b, err := f.at(from, chunkHead)
		if err != nil {
			return err
		}
		c := chunk{string(b[:4]), from + chunkHead, int64(binary.LittleEndian.Uint32(b[4:]))}
		if more, err := do(c); err != nil || !more {
			return err
		}
		from = c.start + c.size + c.size%2
	}
	return nil
}

func webpHeader(f file) (Header, error) {
	w, err := readWebP(f, false)
	return w.Header, err
}

// readWebP finds the size, the orientation and, if pixels is true, the first
// image.
func readWebP(f file, pixels bool) (w webpFile, err error) {
	var xmp Orientation
	var visit func(c chunk) (bool, error)
	visit = func(c chunk) (bool, error) {
		data := func(n int64) ([]byte, error) { return f.at(c.start, int(min(n, c.size))) }
		switch c.name {
		case "VP8X":
			b, err := data(10)
			if err != nil || len(b) < 10 {
				return false, errors.Join(err, errHeader)
			}
			w.extended, w.Width, w.Height = true, 1+int(three(b[4:])), 1+int(three(b[7:]))
		case "VP8 ", "VP8L":
			if w.Width == 0 {
				b, err := data(10)
				if err != nil {
					return false, err
				}
				if w.Width, w.Height, err = streamSize(c.name, b); err != nil {
					return false, err
				}
			}
			if pixels && w.pixels == nil {
				w.pixels, err = f.at(c.start-chunkHead, int(c.size)+chunkHead)
			}
			return w.extended, err
		case "ALPH":
			if pixels && w.pixels == nil {
				w.alpha, err = f.at(c.start-chunkHead, int(c.size)+chunkHead)
			}
		case "ANMF": // an image of an animation, after 16 bytes that describe it
			if b, err := data(6); err != nil || len(b) < 6 || !pixels || w.pixels != nil {
				return true, err
			} else {
				w.at = image.Pt(2*int(three(b)), 2*int(three(b[3:])))
			}
			return true, chunks(f, c.start+16, c.start+c.size, visit)
		case "EXIF", "XMP ":
			if b, err := data(maxText); err != nil {
				return false, nil // ignore the error, since the pixels are complete
			} else if c.name == "EXIF" {
				w.Orientation = exifOrientation(b)
			} else {
				xmp = xmpOrientation(b)
			}
		}
		return true, err
	}
	err = chunks(f, 12, f.size, visit)
	w.Orientation = cmp.Or(w.Orientation, xmp)
	return w, err
}

// three reads a number of three bytes.
func three(b []byte) uint32 { return uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16 }

// streamSize reads the size from the start of VP8 or VP8L data (RFC 6386,
// section 9.1, and RFC 9649, section 3.4).
func streamSize(name string, b []byte) (width, height int, err error) {
	if len(b) < 10 {
		return 0, 0, errHeader
	}
	if name == "VP8L" {
		v := binary.LittleEndian.Uint32(b[1:])
		return 1 + int(v&0x3fff), 1 + int(v>>14&0x3fff), nil
	}
	return int(binary.LittleEndian.Uint16(b[6:]) & 0x3fff), int(binary.LittleEndian.Uint16(b[8:]) & 0x3fff), nil
}

// decodeWebP reads an image, or the first image of an animation.
func decodeWebP(content []byte) (image.Image, error) {
	w, err := readWebP(fileOf(content), true)
	if err != nil {
		return nil, err
	}
	if len(w.pixels) < chunkHead+10 {
		return nil, errors.New("it has no pixels")
	}
	width, height, err := streamSize(string(w.pixels[:4]), w.pixels[chunkHead:])
	if err != nil {
		return nil, err
	}
	if width > w.Width || height > w.Height {
		return nil, errors.New("its image is larger than its canvas")
	}
	m, err := webp.Decode(bytes.NewReader(w.single(width, height)))
	if err != nil {
		return nil, err
	}
	switch lossy := m.(type) {
	case *image.YCbCr:
		m = lossyColours(lossy, nil, 0)
	case *image.NYCbCrA:
		m = lossyColours(&lossy.YCbCr, lossy.A, lossy.AStride)
	}
	if canvas := image.Rect(0, 0, w.Width, w.Height); m.Bounds() != canvas {
		m.(*image.NRGBA).Rect = m.Bounds().Add(w.at)
		return onCanvas(m, canvas), nil
	}
	return m, nil
}

// single returns a file with one image that golang.org/x/image/webp can read.
func (w *webpFile) single(width, height int) []byte {
	var b bytes.Buffer
	b.WriteString("RIFF\x00\x00\x00\x00WEBP")
	if w.alpha != nil && string(w.pixels[:4]) == "VP8 " {
		b.WriteString("VP8X\x0a\x00\x00\x00\x10\x00\x00\x00")
		for _, side := range []int{width - 1, height - 1} {
			b.Write([]byte{byte(side), byte(side >> 8), byte(side >> 16)})
		}
		b.Write(w.alpha)
		b.Write(make([]byte, len(w.alpha)%2)) // chunks are padded to even lengths
	}
	b.Write(w.pixels)
	b.Write(make([]byte, len(w.pixels)%2))
	binary.LittleEndian.PutUint32(b.Bytes()[4:], uint32(b.Len()-chunkHead))
	return b.Bytes()
}
