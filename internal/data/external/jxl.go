package external

import (
	"errors"
	"io"
	"slices"

	"convoy/internal/data/imagefile"
)

// jxlHeader reads the bundles SizeHeader and ImageMetadata of JPEG XL (ISO/IEC 18181-1), up to the colour space.
func jxlHeader(file *io.SectionReader) (h Header, _ error) {
	start, err := jxlStart(file)
	if err != nil {
		return h, err
	}
	r := &bits{bytes: start}
	if r.take(16) != 0x0aff && !r.ended {
		return h, damage("its image has no header")
	}
	height, width := r.size()
	h.bits = 8
	if turned := !r.flag() && r.metadata(&h); turned {
		height, width = width, height
	}
	if r.ended {
		return h, io.ErrUnexpectedEOF
	}
	if h.bits > 16 {
		return h, errors.New("this JPEG XL image has floating-point numbers or more than 16 bits, which converters do not keep: " +
			"convert it with libjxl and OpenImageIO, which keep the values: djxl OLD NEW.pfm && oiiotool NEW.pfm -d float -o NEW.tif")
	}
	h.Height, h.Width = int(height), int(width)
	return h, checkSize(height, width)
}

// jxlStart returns the first bytes of the codestream, which a container may divide among boxes.
func jxlStart(file *io.SectionReader) (start []byte, _ error) {
	const most = 16 << 10
	if start = fieldsOf(file, box{size: file.Size()}, most); len(start) > 0 && start[0] == 0xff {
		return start, nil
	}
	start = nil
	complete := false
	for _, b := range boxes(file, 0, file.Size()) {
		if b.kind != "jxlc" && b.kind != "jxlp" {
			continue
		}
		const lastPart = 1 << 31
		part := fieldsOf(file, b, int64(4+max(0, most-len(start))))
		last := b.kind == "jxlc" || part.number(4) >= lastPart
		start, complete = append(start, part...), last && !b.truncated
	}
	if !complete {
		return nil, io.ErrUnexpectedEOF
	}
	return start, nil
}

// bits reads numbers, the lowest bit first.
type bits struct {
	bytes []byte
	at    int
	ended bool // a number lay beyond the end, and was read as 0
}

func (r *bits) take(n int) (v int64) {
	if r.ended = r.ended || r.at+n > 8*len(r.bytes); r.ended {
		return 0
	}
	for i := range n {
		v |= int64(r.bytes[r.at/8]>>(r.at%8)&1) << i
		r.at++
	}
	return v
}

func (r *bits) flag() bool { return r.take(1) == 1 }

// A coding is the standard's U32: two bits choose one of four forms, each an offset and a number of further bits.
type coding [4][2]int

func (r *bits) number(c coding) int64 {
	form := c[r.take(2)]
	return int64(form[0]) + r.take(form[1])
}

func (r *bits) enum() int64 { return r.number(coding{{0}, {1}, {2, 4}, {18, 6}}) }

func (r *bits) size() (height, width int64) {
	side := func() int64 { return r.number(coding{{1, 9}, {1, 13}, {1, 18}, {1, 30}}) }
	if r.flag() {
		side = func() int64 { return 8 * (r.take(5) + 1) }
	}
	return r.sides(side)
}

func (r *bits) sides(side func() int64) (height, width int64) {
	height = side()
	ratios := [8][2]int64{1: {1, 1}, {12, 10}, {4, 3}, {3, 2}, {16, 9}, {5, 4}, {2, 1}}
	if ratio := ratios[r.take(3)]; ratio[0] > 0 {
		return height, height * ratio[0] / ratio[1]
	}
	return height, side()
}

// metadata reads ImageMetadata that is not the default, and reports whether the image is turned by a quarter.
func (r *bits) metadata(h *Header) (turned bool) {
	if r.flag() {
		turned = r.take(3) >= 4
		r.extraFields(h)
	}
	h.bits = r.depth()
	r.flag() // 16 bits suffice for the decoder's buffers
	const alpha = 0
	var extra []int64
	for range r.number(coding{{0}, {1}, {2, 4}, {1, 12}}) {
		extra = append(extra, r.extraChannel())
	}
	h.alpha = slices.Contains(extra, alpha)
	if len(extra) > 1 || len(extra) == 1 && !h.alpha {
		h.Lost |= imagefile.LostBands
	}
	if lossy, sRGB := r.flag(), r.flag(); !sRGB {
		const grey = 1
		profile := r.flag()
		h.linear, h.Grey = lossy && profile, r.enum() == grey
	}
	return turned
}

func (r *bits) extraFields(h *Header) {
	if r.flag() { // the size at which it is shown
		r.size()
	}
	if r.flag() { // a preview
		c := coding{{1, 6}, {65, 8}, {321, 10}, {1345, 12}}
		if r.flag() {
			c = coding{{16}, {32}, {1, 5}, {33, 9}}
		}
		r.sides(func() int64 { return r.number(c) })
	}
	if r.flag() { // an animation, with its speed, its loops and its time codes
		h.Lost = imagefile.LostFrames
		r.number(coding{{100}, {1000}, {1, 10}, {1, 30}})
		r.number(coding{{1}, {1001}, {1, 8}, {1, 10}})
		r.number(coding{{0}, {0, 3}, {0, 16}, {0, 32}})
		r.flag()
	}
}

// depth returns 32 for all floating-point numbers.
func (r *bits) depth() (bits int) {
	if !r.flag() {
		return int(r.number(coding{{8}, {10}, {12}, {1, 6}}))
	}
	r.number(coding{{32}, {16}, {24}, {1, 6}})
	r.take(4) // of the exponent
	return 32
}

// extraChannel reads ExtraChannelInfo, and returns the channel's type.
func (r *bits) extraChannel() (kind int64) {
	const alpha, spotColour, colourFilter = 0, 2, 5
	if r.flag() {
		return alpha
	}
	kind = r.enum()
	r.depth()
	r.number(coding{{0}, {3}, {4}, {1, 3}}) // its subsampling
	name := r.number(coding{{0}, {0, 4}, {16, 5}, {48, 10}})
	r.at += 8 * int(name)
	switch kind {
	case alpha:
		r.flag()
	case spotColour:
		r.at += 4 * 16
	case colourFilter:
		r.number(coding{{1}, {0, 2}, {3, 4}, {19, 8}})
	}
	return kind
}
