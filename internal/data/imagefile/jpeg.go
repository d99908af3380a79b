package imagefile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"io"
	"slices"

	"convoy/internal/data/codec"
	"convoy/internal/data/resize"
)

// jpegFrame holds what the segments before the pixels say.
type jpegFrame struct {
	Header
	components int
	adobe      bool   // the file has Adobe's segment
	pictures   []byte // the list of an MPO file's images
}

func jpegHeader(f file) (Header, error) {
	frame, err := readFrame(f)
	return frame.Header, err
}

// readFrame reads segment after segment up to the pixels.
func readFrame(f file) (frame jpegFrame, err error) {
	var xmp Orientation
	for at := int64(2); ; {
		b, err := f.at(at, 4)
		if err != nil {
			return frame, err
		}
		marker, length := b[1], int(binary.BigEndian.Uint16(b[2:]))
		switch {
		case b[0] != 0xff, marker == 0xff, marker == 0:
			at++ // ignore bytes between segments, like libjpeg
			continue
		case marker == 0x01, marker >= 0xd0 && marker <= 0xd8: // without a length
			at += 2
			continue
		case marker == 0xd9:
			return frame, errors.New("it has no pixels")
		case marker == 0xda:
			if frame.components == 0 {
				return frame, errors.New("it does not say how large the image is")
			}
			frame.Orientation = cmp.Or(frame.Orientation, xmp)
			return frame, nil
		case isFrame(marker):
			if err := frame.start(f, at+4, marker); err != nil {
				return frame, err
			}
		case marker == 0xe1 || marker == 0xe2 || marker == 0xee:
			segment, err := f.at(at+4, max(0, length-2))
			if err != nil {
				return frame, err
			}
			switch {
			case marker == 0xe2:
				if has(segment, 0, "MPF\x00") {
					frame.pictures = segment[4:]
				}
			case has(segment, 0, "Exif\x00") && len(segment) > 6 && frame.Orientation == 0:
				frame.Orientation = exifOrientation(segment[6:])
			case has(segment, 0, "http://ns.adobe.com/xap/1.0/\x00") && xmp == 0:
				xmp = xmpOrientation(segment)
			case marker == 0xee && has(segment, 0, "Adobe") && len(segment) >= 12:
				frame.adobe = true
			}
		}
		at += 2 + int64(length)
	}
}

// isFrame reports whether a marker starts a frame in any coding.
func isFrame(marker byte) bool {
	return marker >= 0xc0 && marker <= 0xcf && marker != 0xc4 && marker != 0xc8 && marker != 0xcc
}

// start reads a frame's size. It rejects codings that hardly any program
// supports.
func (j *jpegFrame) start(f file, at int64, marker byte) error {
	b, err := f.at(at, 6)
	if err != nil {
		return err
	}
	j.Height, j.Width, j.components = int(binary.BigEndian.Uint16(b[1:])), int(binary.BigEndian.Uint16(b[3:])), int(b[5])
	switch {
	case marker == 0xc3 || marker == 0xc7 || marker == 0xcb || marker == 0xcf:
		return kind{name: "lossless JPEG, which is not read", remedy: exportIt}.error()
	case marker >= 0xc9:
		return convert("JPEG with arithmetic coding")
	case marker > 0xc2:
		return convert("hierarchical JPEG")
	case b[0] != 8:
		return kind{name: fmt.Sprintf("JPEG with %d bits a channel, which is not read", b[0]), remedy: exportIt}.error()
	case j.components != 1 && j.components != 3 && j.components != 4:
		return convert(fmt.Sprintf("JPEG with %d channels", j.components))
	}
	components, err := f.upTo(at+6, 3*j.components)
	j.PixelBytes, j.ExtraBytes = j.components, j.extraBytes(components, marker == 0xc2)
	return err
}

// extraBytes is for Header. A component has three bytes, of which the second has its sampling factors.
// image/jpeg holds an int32 for each sample of a progressive file, and copies the planes of CMYK.
func (j *jpegFrame) extraBytes(components []byte, progressive bool) int64 {
	var blocks, most int64 = 0, 1 // in a unit of the stream: of all components, and of the largest
	for i := 1; i < len(components); i += 3 {
		n := int64(components[i]>>4) * int64(components[i]&15)
		blocks, most = blocks+n, max(most, n)
	}
	area, sample, results := int64(j.Height)*int64(j.Width), int64(1), int64(3)
	if progressive {
		sample += 4
	}
	if j.components == 4 {
		results += 4
	}
	return max(0, area*blocks*sample/most+area*(results-plainPixel))
}

func decodeJPEG(content []byte) (image.Image, error) {
	frame, err := readFrame(fileOf(content))
	if err != nil {
		return nil, err
	}
	if frame.components == 4 && !frame.adobe {
		return plainCMYK(content)
	}
	return readJPEG(content)
}

// jfifToRGB converts a colour as JFIF defines it, with 16 bits behind the point. It rounds as Go 1.27's color.YCbCrToRGB does.
func jfifToRGB(c color.YCbCr) (r, g, b uint8) {
	y, cb, cr := int32(c.Y)*0x10101, int32(c.Cb)-128, int32(c.Cr)-128
	clamp := func(v int32) uint8 { return uint8(min(max(v>>16, 0), 0xff)) }
	return clamp(y + 91881*cr), clamp(y - 22554*cb - 46802*cr), clamp(y + 116130*cb)
}

// decodeStandard decodes a file that follows the standard. Its pixels do not depend on Go's version.
func decodeStandard(content []byte) (image.Image, error) {
	var p resize.Planes
	colours, err := new(codec.Codec).DecodeComponents(&p, content)
	if err != nil {
		return nil, err
	}
	at := image.Rect(0, 0, p.Width, p.Height)
	switch colours {
	case codec.Grey, codec.RGB:
		return p.Image(), nil
	case codec.YCbCr:
		return &image.YCbCr{Y: p.Plane(0), Cb: p.Plane(1), Cr: p.Plane(2), YStride: p.Width, CStride: p.Width, SubsampleRatio: image.YCbCrSubsampleRatio444, Rect: at}, nil
	}
	m, first, second, third := image.NewCMYK(at), p.Plane(0), p.Plane(1), p.Plane(2)
	for i, black := range p.Plane(3) {
		ink := (*[4]byte)(m.Pix[4*i:])
		*ink = [4]byte{255 - first[i], 255 - second[i], 255 - third[i], 255 - black}
		if colours == codec.YCCK {
			ink[0], ink[1], ink[2] = jfifToRGB(color.YCbCr{Y: first[i], Cb: second[i], Cr: third[i]})
		}
	}
	return m, nil
}

// decodeLeniently leaves a file that bends the standard to image/jpeg, which accepts some and says what is wrong with the others.
func decodeLeniently(content []byte) (image.Image, error) {
	if m, err := decodeStandard(content); err == nil {
		return m, nil
	}
	return jpeg.Decode(bytes.NewReader(content))
}

// readJPEG decodes a file. It mends one that is complete, but not as the standard says.
func readJPEG(content []byte) (image.Image, error) {
	m, err := decodeLeniently(content)
	if err != nil {
		m, err = readMended(content, err)
	}
	if rare, is := errors.AsType[jpeg.UnsupportedError](err); is {
		return nil, convert(fmt.Sprintf("JPEG of a rare kind (%s)", string(rare)))
	}
	return m, err
}

// readMended decodes a file that image/jpeg has refused.
func readMended(content []byte, refused error) (image.Image, error) {
	c := new(codec.Codec)
	mended, err := c.Mend(content)
	if errors.Is(err, codec.ErrShort) {
		return nil, io.ErrUnexpectedEOF
	} else if err != nil {
		return nil, refused
	}
	m, err := decodeLeniently(mended)
	// image/jpeg miscounts restart intervals in scans of one component, which progressive files have.
	if p := new(resize.Planes); err != nil && c.DecodeJPEG(p, mended) == nil {
		return p.Image(), nil
	}
	return m, err
}

// plainCMYK decodes CMYK values that are stored without inversion. image/jpeg
// supports only files with Adobe's segment, in which the values are inverted.
func plainCMYK(content []byte) (image.Image, error) {
	m, err := readJPEG(withAdobe(content))
	if err != nil {
		return nil, err
	}
	cmyk, ok := m.(*image.CMYK)
	if !ok {
		return nil, errors.New("the four channels are not CMYK")
	}
	for i, v := range cmyk.Pix {
		cmyk.Pix[i] = 255 - v
	}
	return cmyk, nil
}

// withAdobe inserts Adobe's segment, which says that the channels are RGB or
// CMYK, not YCbCr.
func withAdobe(content []byte) []byte {
	return slices.Concat(content[:2], []byte("\xff\xee\x00\x0eAdobe\x00\x64\x00\x00\x00\x00\x00"), content[2:])
}
