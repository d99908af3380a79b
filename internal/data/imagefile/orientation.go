package imagefile

import (
	"bytes"
	"encoding/hex"
	"regexp"
)

// Orientation is Exif's tag 274: how the camera was held. 1 means upright. 2 to
// 8 say how to mirror and rotate the stored pixels. 0 means unknown and is
// treated as upright.
type Orientation int

// swaps reports whether height and width are exchanged.
func (o Orientation) swaps() bool { return o >= 5 && o <= 8 }

const orientationTag = 274

// exifOrientation reads the tag from Exif data, which has the form of a TIFF
// file without pixels. It returns 0 if the data is damaged or has no valid tag.
func exifOrientation(exif []byte) Orientation {
	exif = bytes.TrimPrefix(exif, []byte("Exif\x00\x00"))
	d, err := newDirectory(fileOf(exif))
	if err != nil {
		return 0
	}
	return d.orientation()
}

// orientation returns the orientation in a TIFF file's first directory.
func (d directory) orientation() Orientation {
	v, _ := d.value(orientationTag, 0) // a damaged tag counts as missing
	return checkedOrientation(v)
}

func checkedOrientation(v int) Orientation {
	if v < 1 || v > 8 {
		return 0
	}
	return Orientation(v)
}

// In XMP, the tag is an attribute or an element.
var xmpTag = regexp.MustCompile(`tiff:Orientation(?:\s*=\s*["']|>)\s*([0-9])`)

func xmpOrientation(xmp []byte) Orientation {
	if found := xmpTag.FindSubmatch(xmp); found != nil {
		return checkedOrientation(int(found[1][0] - '0'))
	}
	return 0
}

// profileOrientation reads Exif data in the form in which ImageMagick stores it
// in a PNG's text: the word exif, a length, and hexadecimal digits in several
// lines.
func profileOrientation(text []byte) Orientation {
	fields := bytes.Fields(text)
	if len(fields) < 3 {
		return 0
	}
	exif, err := hex.AppendDecode(nil, bytes.Join(fields[2:], nil))
	if err != nil {
		return 0
	}
	return exifOrientation(exif)
}

// Apply rotates and mirrors stored pixels of height × width to be upright, in place.
func (o Orientation) Apply(pixels []byte, channels, height, width int) {
	if o < 2 {
		return
	}
	area := height * width
	turned := make([]byte, area)
	for c := range channels {
		plane := pixels[c*area : (c+1)*area]
		o.turn(turned, plane, height, width)
		copy(plane, turned)
	}
}

// turn writes one channel upright. It moves stored pixel (y, x) to start +
// y·down + x·right.
func (o Orientation) turn(upright, stored []byte, height, width int) {
	last := height*width - 1
	var start, down, right int
	switch o {
	case 2: // mirrored
		start, down, right = width-1, width, -1
	case 3: // upside down
		start, down, right = last, -width, -1
	case 4: // upside down and mirrored
		start, down, right = last-width+1, -width, 1
	case 5: // transposed
		start, down, right = 0, 1, height
	case 6: // stored top is at the right
		start, down, right = height-1, -1, height
	case 7: // stored top is at the right, mirrored
		start, down, right = last, -1, -height
	case 8: // stored top is at the left
		start, down, right = last-height+1, 1, -height
	}
	for y := range height {
		to := start + y*down
		for _, v := range stored[y*width : (y+1)*width] {
			upright[to] = v
			to += right
		}
	}
}
