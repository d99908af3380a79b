package imagefile

import (
	"bytes"
	"fmt"
	"image"
	"math"
	"math/bits"
	"strconv"
	"strings"

	"convoy/job"
)

// PNM stands for Netpbm's simple formats: PBM, PGM and PPM as text (P1 to P3)
// or as bytes (P4 to P6), and PAM (P7).
// https://netpbm.sourceforge.net/doc/pnm.html

func isPNM(head []byte) bool {
	return len(head) > 2 && head[0] == 'P' && head[1] >= '1' && head[1] <= '7' && (isSpace(head[2]) || head[2] == '#')
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

// pnm holds a file's header and the bytes after it.
type pnm struct {
	kind          byte // '1' to '7'
	width, height int
	depth         int // channels: 1 for grey, 3 for RGB, one more with transparency
	greatest      int // the value of white; in PBM, 1 means black
	rest          []byte
}

// maxPNMHeader is the maximum size of a header with its comments, in bytes.
const maxPNMHeader = 1 << 16

func pnmHeader(f file) (Header, error) {
	head, err := f.upTo(0, maxPNMHeader)
	if err != nil {
		return Header{}, err
	}
	p, err := parsePNM(head)
	return Header{Height: p.height, Width: p.width, Depth: p.numbers(), PixelBytes: p.depth * p.valueBytes(), ManyBands: p.depth > 4}, err
}

func (p *pnm) numbers() Depth { return Integers(bits.Len(uint(p.greatest)), false) }

func (p *pnm) valueBytes() int {
	if p.greatest > math.MaxUint8 {
		return 2
	}
	return 1
}

func parsePNM(content []byte) (p pnm, err error) {
	p = pnm{kind: content[1], depth: 1, greatest: 1, rest: content[2:]}
	if p.kind == '7' {
		err = p.pam()
	} else {
		into := []*int{&p.width, &p.height, &p.greatest}
		if p.kind == '1' || p.kind == '4' {
			into = into[:2]
		}
		if p.kind == '3' || p.kind == '6' {
			p.depth = 3
		}
		for _, v := range into {
			if *v, err = strconv.Atoi(p.word()); err != nil {
				return p, errHeader
			}
		}
		if len(p.rest) > 0 {
			p.rest = p.rest[1:] // one space, then the pixels
		}
	}
	switch {
	case err != nil:
		return p, err
	case min(p.greatest, p.depth) < 1 || max(p.greatest, p.depth) > math.MaxUint16:
		return p, fmt.Errorf("%d channels up to the value %d", p.depth, p.greatest)
	}
	return p, nil
}

// skip skips spaces and comments, which go from # to the end of the line.
func (p *pnm) skip() {
	for len(p.rest) > 0 && (isSpace(p.rest[0]) || p.rest[0] == '#') {
		if p.rest[0] == '#' {
			_, p.rest, _ = bytes.Cut(p.rest, []byte("\n"))
		} else {
			p.rest = p.rest[1:]
		}
	}
}

// word reads the next word.
func (p *pnm) word() string {
	p.skip()
	n := 0
	for n < len(p.rest) && !isSpace(p.rest[n]) && p.rest[n] != '#' {
		n++
	}
	word := string(p.rest[:n])
	p.rest = p.rest[n:]
	return word
}

// pam reads PAM's header, which has a key and its value on each line.
func (p *pnm) pam() error {
	numbers := map[string]*int{"WIDTH": &p.width, "HEIGHT": &p.height, "DEPTH": &p.depth, "MAXVAL": &p.greatest}
	for {
		line, rest, more := bytes.Cut(p.rest, []byte("\n"))
		if !more {
			return errHeader
		}
		p.rest = rest
		key, value, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
		if key == "ENDHDR" {
			return nil
		}
		if key == "TUPLTYPE" && strings.Contains(value, "CMYK") { // black would be taken for opacity
			return convert("PAM with colours as CMYK")
		}
		if into := numbers[key]; into != nil {
			v, err := strconv.Atoi(strings.TrimSpace(value))
			if err != nil {
				return fmt.Errorf("%s is %.20q", key, value)
			}
			*into = v
		}
	}
}

func decodePNM(content []byte) (image.Image, error) {
	p, err := parsePNM(content)
	if err != nil {
		return nil, err
	}
	if p.depth > 4 {
		return nil, moreBands(p.depth)
	}
	if p.truncated() {
		return nil, errRows
	}
	samples := make([]byte, p.width*p.height*p.depth)
	if err := p.each(func(i, v int) { samples[i] = byte(v) }); err != nil {
		return nil, err
	}
	p.widen(samples)
	at := image.Rect(0, 0, p.width, p.height)
	if p.depth == 1 {
		return &image.Gray{Pix: samples, Stride: p.width, Rect: at}, nil
	}
	m := image.NewNRGBA(at)
	for i := range p.width * p.height {
		from, to := samples[i*p.depth:(i+1)*p.depth], m.Pix[4*i:4*i+4]
		to[3] = 255
		if p.depth == 2 {
			to[0], to[1], to[2], to[3] = from[0], from[0], from[0], from[1]
		} else {
			copy(to, from)
		}
	}
	return m, nil
}

// pnmSamples keeps the values as they are stored, like those of a TIFF file from the same camera.
func pnmSamples(content []byte, chosen job.Bands) (*Samples, error) {
	p, err := parsePNM(content)
	if err != nil {
		return nil, err
	}
	if p.truncated() {
		return nil, errRows
	}
	alpha := map[int]int{2: 1, 4: 3}[p.depth]
	s, planes, from, err := withOpacity(chosen, p.depth, alpha, image.Pt(p.width, p.height), p.numbers(), 0, float32(p.greatest))
	if err != nil {
		return nil, err
	}
	return s, p.each(func(i, v int) {
		for k, band := range from {
			switch {
			case i%p.depth != band:
			case s.bytes != nil:
				s.bytes[k*p.height*p.width+i/p.depth] = byte(v)
			default:
				planes[k][i/p.depth] = float32(v)
			}
		}
	})
}

// truncated reports whether the file is too short for its values.
func (p *pnm) truncated() bool {
	n := p.width * p.height * p.depth
	switch {
	case p.kind == '4':
		n = (p.width + 7) / 8 * p.height
	case p.kind > '4':
		n *= p.valueBytes()
	}
	return len(p.rest) < n
}

// each passes on the values of all pixels, from 0 to greatest.
func (p *pnm) each(use func(i, v int)) error {
	n, size := p.width*p.height*p.depth, p.valueBytes()
	if p.truncated() {
		return errRows
	}
	switch p.kind {
	case '1': // bits need not be separated by spaces
		for i := range n {
			if p.skip(); len(p.rest) == 0 {
				return errRows
			}
			use(i, int(1-p.rest[0]&1))
			p.rest = p.rest[1:]
		}
	case '2', '3':
		for i := range n {
			v, err := strconv.Atoi(p.word())
			if err != nil {
				return errRows
			}
			use(i, min(max(v, 0), p.greatest))
		}
	case '4':
		row := (p.width + 7) / 8
		for i := range n {
			y, x := i/p.width, i%p.width
			use(i, int(1-p.rest[y*row+x/8]>>(7-x%8)&1))
		}
		p.rest = p.rest[row*p.height:]
	default:
		for i := range n {
			v := int(p.rest[i*size])
			if size == 2 {
				v = v<<8 | int(p.rest[2*i+1])
			}
			use(i, min(v, p.greatest))
		}
		p.rest = p.rest[n*size:]
	}
	return nil
}

// widen scales values from 0…greatest to 0…255. It rounds halves to the even
// neighbour, as Pillow does.
func (p *pnm) widen(values []byte) {
	if p.greatest == 255 {
		return
	}
	var table [256]byte
	for v := range table {
		whole, rest := min(v, p.greatest)*255/p.greatest, min(v, p.greatest)*255%p.greatest
		if 2*rest > p.greatest || 2*rest == p.greatest && whole%2 == 1 {
			whole++
		}
		table[v] = byte(whole)
	}
	for i, v := range values {
		values[i] = table[v]
	}
}
