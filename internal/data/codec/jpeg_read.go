package codec

import (
	"bytes"
	"encoding/binary"
	"errors"

	"convoy/internal/data/resize"
)

// These are the markers of a JPEG file's segments.
const (
	markBaseline    = 0xc0
	markExtended    = 0xc1
	markProgressive = 0xc2
	markHuffman     = 0xc4
	markRestart     = 0xd0 // the first of eight
	markStart       = 0xd8
	markEnd         = 0xd9
	markScan        = 0xda
	markQuantiser   = 0xdb
	markInterval    = 0xdd
	markMetadata    = 0xe0 // the first of them
	markAdobe       = 0xee
)

// ErrShort is the error for a file that lacks some of its pixels.
var ErrShort = errors.New("it ends too early")

var (
	errDamaged = errors.New("it is damaged")
	errUnusual = errors.New("it is a JPEG of an unusual kind")
)

// maxComponents is that of CMYK.
const maxComponents = 4

// maxScans limits the passes over a progressive file's blocks. Encoders write about ten.
const maxScans = 100

// decoder reads JPEG files that are grey or YCbCr, sequential or progressive, with chroma at full
// or half resolution.
type decoder struct {
	rest []byte   // of the file
	kept [][]byte // the parts before it, without metadata
	// anyFrame admits all colours and all subsampling. Such a file can be checked or give its components, but not be painted.
	anyFrame bool
	labels

	frame
	quantisers [4][64]int32 // row by row
	tables     [2][4]table  // for DC and AC coefficients
	interval   int          // units between restarts; 0 if there are none

	components []component
	memory     [maxComponents]component
	bits       reader
	chroma     []byte // a row of each, at full width
}

// labels are what a file says about its colours, and about its restarts.
type labels struct {
	jfif, adobe    bool // it has these segments
	adobeTransform byte
	// restartsInOneComponent is set by a scan of a single component that has several blocks in a unit, if the file has
	// restarts. image/jpeg miscounts their intervals, so such files have libjpeg's pixels in sets of raw pixels too.
	restartsInOneComponent bool
}

// frame is what a file says about its image as a whole.
type frame struct {
	height, width int
	channels      int
	progressive   bool
	down, across  int  // blocks in a unit, of the component that has the most
	usual         bool // grey, or YCbCr with one block of each chroma for up to 2 × 2 of luma
}

// component is the luma or one chroma.
type component struct {
	id, quantiser byte
	rows, columns extent
	side          int  // of a decoded block in pixels: 8, or 4, 2 or 1 for a reduced image
	seen          bool // in a scan
	roundsLikeGo  bool // see DecodeComponents
	steps         [64]int32
	pixels        []byte
	coefficients  [][64]int16 // of a progressive file

	dc, ac *table // in the current scan
	last   int32  // DC coefficient
}

// extent is the height or width of a component.
type extent struct {
	image  int // pixels
	factor int // pixels of the image in one of the component
	unit   int // blocks in a unit
	blocks int // of all units
}

// pixels returns the pixels that cover the image if a block has side of them.
func (e extent) pixels(side int) int { return ceil(e.image*side, 8*e.factor) }

// axis returns the axis that resizes those pixels.
func (e extent) axis(side, to int) resize.Axis {
	n, whole := e.pixels(side), 8*e.factor
	return resize.Axis{Count: n, To: to, Keep: to, Excess: float64(n*whole-e.image*side) / float64(whole)}
}

func ceil(n, by int) int { return (n + by - 1) / by }

func (p *component) stride() int { return p.columns.blocks * p.side }

// reduce chooses the smallest blocks that give at least height × width pixels.
func (p *component) reduce(height, width int) {
	for p.side > 1 && p.rows.pixels(p.side/2) >= height && p.columns.pixels(p.side/2) >= width {
		p.side /= 2
	}
}

func number(b []byte) int { return int(binary.BigEndian.Uint16(b)) }

// segment splits off the segment at the start of a file: its marker, its length and its content.
func segment(file []byte) (marker byte, whole, rest []byte, err error) {
	for len(file) > 1 && file[0] == 0xff && file[1] == 0xff { // fill bytes
		file = file[1:]
	}
	switch {
	case len(file) < 2:
		return 0, nil, nil, ErrShort
	case file[0] != 0xff:
		return 0, nil, nil, errDamaged
	case file[1] >= markRestart && file[1] <= markEnd:
		return file[1], file[:2], file[2:], nil
	case len(file) < 4 || len(file) < 2+number(file[2:]):
		return 0, nil, nil, ErrShort
	case number(file[2:]) < 2:
		return 0, nil, nil, errDamaged
	}
	n := 2 + number(file[2:])
	return file[1], file[:n], file[n:], nil
}

// IsJPEG reports whether a file or a stored photo begins as a JPEG file.
func IsJPEG(file []byte) bool { return bytes.HasPrefix(file, []byte{0xff, markStart}) }

func jpegShape(file []byte) (channels, height, width int, err error) {
	if !IsJPEG(file) {
		return 0, 0, 0, errDamaged
	}
	for {
		marker, whole, rest, err := segment(file)
		if err != nil {
			return 0, 0, 0, err
		}
		if marker >= markBaseline && marker <= markProgressive {
			f, err := readFrame(marker, whole[4:], len(rest))
			if err == nil && !f.usual {
				err = errUnusual
			}
			return f.channels, f.height, f.width, err
		}
		file = rest
	}
}

// readFrame reads the content of a frame's segment, after which the file has remaining bytes.
func readFrame(marker byte, b []byte, remaining int) (frame, error) {
	if len(b) < 9 || len(b) != 6+3*int(b[5]) {
		return frame{}, errDamaged
	}
	f := frame{height: number(b[1:]), width: number(b[3:]), channels: int(b[5]), progressive: marker == markProgressive, down: 1, across: 1}
	if err := checkShape(1, f.height, f.width); err != nil {
		return frame{}, err
	}
	for i := range f.channels {
		down, across := sampling(b, i)
		f.down, f.across = max(f.down, down), max(f.across, across)
	}
	if b[0] != 8 || f.channels > maxComponents || max(f.across, f.down) > 4 {
		return frame{}, errUnusual
	}
	f.usual = f.channels == 1 || f.channels == 3 && b[10] == 0x11 && b[13] == 0x11 && b[6] != 'R' && max(f.across, f.down) <= 2
	if ceil(f.height, 8)*ceil(f.width, 8) > 8*remaining { // a block takes a bit or more
		return frame{}, ErrShort
	}
	return f, nil
}

// open reads a file up to its first scan.
func (d *decoder) open(file []byte) error {
	if !IsJPEG(file) {
		return errDamaged
	}
	d.rest, d.kept, d.components, d.interval = file[2:], append(d.kept[:0], file[:2]), nil, 0
	d.quantisers, d.labels = [4][64]int32{}, labels{}
	for i := range 8 {
		d.tables[i/4][i%4].defined = false
	}
	if marker, err := d.readTables(); err != nil {
		return err
	} else if marker != markScan || d.components == nil {
		return errDamaged
	}
	return nil
}

// readTables reads segments until a scan or the end comes next, and returns its marker.
func (d *decoder) readTables() (byte, error) {
	for {
		marker, whole, rest, err := segment(d.rest)
		if err != nil || marker == markScan || marker == markEnd {
			return marker, err
		}
		switch b := whole[min(4, len(whole)):]; {
		case marker >= markBaseline && marker <= markProgressive && d.components == nil:
			err = d.setFrame(marker, b, len(rest))
		case marker == markHuffman:
			err = d.readHuffman(b)
		case marker == markQuantiser:
			err = d.readQuantisers(b)
		case marker == markInterval && len(b) == 2:
			d.interval = number(b)
		case marker < markMetadata:
			err = errUnusual
		case marker == markMetadata && len(b) >= 5:
			d.jfif = string(b[:5]) == "JFIF\x00"
		case marker == markAdobe && len(b) >= 12 && string(b[:5]) == "Adobe":
			if d.adobe, d.adobeTransform = true, b[11]; !d.anyFrame && d.adobeTransform != 1 { // not YCbCr
				err = errUnusual
			}
		}
		if err != nil {
			return 0, err
		}
		d.rest = rest
		if marker < markMetadata {
			d.kept = append(d.kept, whole)
		}
	}
}

func (d *decoder) setFrame(marker byte, b []byte, remaining int) (err error) {
	if d.frame, err = readFrame(marker, b, remaining); err != nil {
		return err
	} else if !d.usual && !d.anyFrame {
		return errUnusual
	}
	d.components = d.memory[:d.channels]
	for i := range d.components {
		p := &d.components[i]
		p.id, p.quantiser, p.side, p.seen, p.roundsLikeGo = b[6+3*i], b[8+3*i]&3, 8, false, false
		down, across := sampling(b, i)
		if min(down, across) == 0 || d.down%down != 0 || d.across%across != 0 {
			return errUnusual
		}
		p.rows, p.columns = newExtent(d.height, down, d.down), newExtent(d.width, across, d.across)
	}
	return nil
}

// sampling returns the blocks that component i of a frame's segment has in a unit.
func sampling(b []byte, i int) (down, across int) {
	if b[5] == 1 {
		return 1, 1
	}
	return int(b[7+3*i] & 15), int(b[7+3*i] >> 4)
}

// newExtent takes the blocks in a unit: the component's own, and the most that any has.
func newExtent(pixels, own, most int) extent {
	return extent{image: pixels, factor: most / own, unit: own, blocks: ceil(pixels, 8*most) * own}
}

func (d *decoder) readQuantisers(b []byte) error {
	for len(b) > 0 {
		size := 1 + int(b[0]>>4) // of a step in bytes
		if size > 2 || b[0]&15 > 3 || len(b) < 1+64*size {
			return errDamaged
		}
		for k, at := range zigzag {
			step := int(b[1+k])
			if size == 2 {
				step = number(b[1+2*k:])
			}
			d.quantisers[b[0]&15][at] = int32(step)
		}
		b = b[1+64*size:]
	}
	return nil
}

func (d *decoder) readHuffman(b []byte) error {
	for len(b) > 0 {
		if len(b) < 17 || b[0]>>4 > 1 || b[0]&15 > 3 {
			return errDamaged
		}
		n, ok := d.tables[b[0]>>4][b[0]&15].define(b[1:17], b[17:])
		if !ok {
			return errDamaged
		}
		b = b[17+n:]
	}
	return nil
}

// decodeScans decodes an open file into the pixels of its components.
func (d *decoder) decodeScans() error {
	for i := range d.components {
		p := &d.components[i]
		p.pixels = resize.Sized(p.pixels, p.rows.blocks*p.side*p.stride())
		if d.progressive {
			p.coefficients = resize.Sized(p.coefficients, p.rows.blocks*p.columns.blocks)
			clear(p.coefficients)
		}
	}
	for range maxScans {
		from := d.rest
		if err := d.decodeScan(); err != nil {
			return err
		}
		d.kept = append(d.kept, from[:len(from)-len(d.rest)])
		if marker, err := d.readTables(); err != nil {
			return err
		} else if marker == markEnd {
			return d.finish()
		}
	}
	return errUnusual
}

// finish computes the pixels of a progressive file.
func (d *decoder) finish() error {
	for i := range d.components {
		p := &d.components[i]
		if !p.seen {
			return ErrShort
		}
		if !d.progressive {
			continue
		}
		for n := range p.coefficients {
			var b block
			for k, v := range &p.coefficients[n] {
				b[k] = int32(v) * p.steps[k]
			}
			p.draw(&b, n/p.columns.blocks, n%p.columns.blocks)
		}
	}
	return nil
}

// essential returns the length of what has been read, without metadata and with an end.
func (d *decoder) essential() int {
	n := 2
	for _, part := range d.kept {
		n += len(part)
	}
	return n
}

// stripped returns a decoded file without its metadata.
func (d *decoder) stripped() []byte {
	file := make([]byte, 0, d.essential())
	for _, part := range d.kept {
		file = append(file, part...)
	}
	return append(file, 0xff, markEnd)
}

// DecodeJPEG decodes a file at its full size, to grey or RGB.
func (d *decoder) DecodeJPEG(dst *resize.Planes, file []byte) error {
	if err := d.open(file); err != nil {
		return err
	}
	if err := d.decodeScans(); err != nil {
		return err
	}
	dst.Reshape(d.channels, d.height, d.width)
	d.paint(*dst)
	return nil
}
