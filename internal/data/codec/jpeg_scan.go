package codec

import "slices"

// zigzag gives the place in a block of each coefficient, in the order of a file: along the
// diagonals, in alternating directions.
var zigzag = func() (order [64]uint8) {
	k := 0
	for diagonal := range 15 {
		for i := max(0, diagonal-7); i <= min(diagonal, 7); i, k = i+1, k+1 {
			row := i
			if diagonal%2 == 0 {
				row = diagonal - i
			}
			order[k] = uint8(8*row + diagonal - row)
		}
	}
	return order
}()

// scan is a pass over the blocks of some components.
type scan struct {
	components  [maxComponents]*component
	count       int
	first, last int  // coefficients, in a progressive file
	refines     bool // it adds one bit to coefficients
	shift       uint // of the bits that it gives
	empty       int  // following blocks that have no new coefficient
}

func (d *decoder) readScan() (s scan, err error) {
	_, whole, rest, err := segment(d.rest)
	if err != nil {
		return s, err
	}
	b := whole[4:]
	if len(b) < 6 || int(b[0]) > d.channels || len(b) != 4+2*int(b[0]) {
		return s, errDamaged
	}
	d.rest, s.count, s.last = rest, int(b[0]), 63
	end := b[len(b)-3:]
	if d.progressive {
		s.first, s.last, s.refines, s.shift = int(end[0]), int(end[1]), end[2]>>4 > 0, uint(end[2]&15)
		if s.first > s.last || s.last > 63 || s.first == 0 && s.last > 0 || s.first > 0 && s.count > 1 {
			return s, errDamaged
		}
	}
	for k := range s.count {
		i := slices.IndexFunc(d.components, func(p component) bool { return p.id == b[1+2*k] })
		if i < 0 {
			return s, errDamaged
		}
		p := &d.components[i]
		p.dc, p.ac = &d.tables[0][b[2+2*k]>>4&3], &d.tables[1][b[2+2*k]&3]
		if !p.seen {
			p.seen, p.steps = true, d.quantisers[p.quantiser]
		}
		if s.first == 0 && !s.refines && !p.dc.defined || s.last > 0 && !p.ac.defined || p.steps[0] == 0 {
			return s, errDamaged
		}
		s.components[k] = p
	}
	return s, nil
}

func (d *decoder) decodeScan() error {
	s, err := d.readScan()
	if err != nil {
		return err
	}
	p := s.components[0]
	down, across := p.rows.blocks/p.rows.unit, p.columns.blocks/p.columns.unit
	if s.count == 1 { // a unit is one block, and none lies outside the image
		down, across = p.rows.pixels(1), p.columns.pixels(1)
		d.restartsInOneComponent = d.restartsInOneComponent || d.interval > 0 && p.rows.unit*p.columns.unit > 1
	}
	for n := range down * across {
		if n == 0 || d.interval > 0 && n%d.interval == 0 {
			if err := d.restart(&s, n); err != nil {
				return err
			}
		}
		ok := d.decodeUnit(&s, n/across, n%across)
		if d.bits.overrun() {
			return ErrShort
		} else if !ok {
			return errDamaged
		}
	}
	return nil
}

// restart begins to read the coded data that starts with unit n.
func (d *decoder) restart(s *scan, n int) (err error) {
	if n > 0 {
		var marker byte
		if marker, _, d.rest, err = segment(d.rest); err != nil {
			return err
		}
		if int(marker) != markRestart+(n/d.interval-1)%8 {
			return errDamaged
		}
	}
	d.rest, s.empty = d.bits.startStuffed(d.rest), 0
	for _, p := range s.components[:s.count] {
		p.last = 0
	}
	return nil
}

func (d *decoder) decodeUnit(s *scan, y, x int) bool {
	if s.count == 1 {
		return d.decodeBlock(s, s.components[0], y, x)
	}
	for _, p := range s.components[:s.count] {
		for i := range p.rows.unit {
			for j := range p.columns.unit {
				if !d.decodeBlock(s, p, y*p.rows.unit+i, x*p.columns.unit+j) {
					return false
				}
			}
		}
	}
	return true
}

// decodeBlock reports whether the block's codes are valid.
func (d *decoder) decodeBlock(s *scan, p *component, y, x int) bool {
	r := &d.bits
	if s.first == 0 && !s.refines {
		size := r.symbol(p.dc)
		if size > 15 {
			return false
		}
		p.last += r.signed(size)
	}
	if !d.progressive {
		b := block{p.last * p.steps[0]}
		ok := r.sequential(&b, p.ac, &p.steps)
		p.draw(&b, y, x)
		return ok
	}
	switch b := &p.coefficients[y*p.columns.blocks+x]; {
	case s.first > 0 && s.refines:
		return r.refine(b, p.ac, s)
	case s.first > 0:
		return r.band(b, p.ac, s)
	case s.refines:
		b[0] |= int16(r.read(1) << s.shift)
	default:
		b[0] = int16(p.last << s.shift)
	}
	return true
}

// An AC symbol holds a number of zeros, and the size of the coefficient after them. Without a size
// it ends the block, unless it is this one.
const sixteenZeros = 0xf0

// sequential reads a block's AC coefficients. This is most of the decoder's time, so it keeps the
// reader's window in registers.
func (r *reader) sequential(b *block, t *table, steps *[64]int32) bool {
	window, have := r.window, r.have
	k := uint(1)
	for ; k < 64; k++ {
		if have < 32 {
			r.window, r.have = window, have
			r.fill()
			window, have = r.window, r.have
		}
		e := t.short[window>>(64-shortBits)]
		if e == 0 {
			if e = t.long(window); e == invalid {
				return false
			}
		}
		length, size := uint(e>>8), uint(e&15)
		value := window << (length & 63)
		window, have = value<<size, have-length-size
		if size == 0 && byte(e) != sixteenZeros {
			break
		}
		k += uint(e >> 4 & 15)
		at := zigzag[k&63] & 63
		b[at] = (int32(value>>1>>(63-size)) + int32(^int64(value)>>63)&(1-1<<size)) * steps[at]
	}
	r.window, r.have = window, have
	return k <= 64
}

// band reads the first bits of some AC coefficients of a progressive file.
func (r *reader) band(b *[64]int16, t *table, s *scan) bool {
	for k := s.first; k <= s.last && s.empty == 0; k++ {
		symbol := r.symbol(t)
		if symbol > 255 {
			return false
		}
		zeros, size := symbol>>4, symbol&15
		if size == 0 && symbol != sixteenZeros {
			s.empty = 1<<zeros + int(r.take(zeros))
			break
		}
		if k += int(zeros); k > s.last {
			return false
		}
		b[zigzag[k]] = int16(r.signed(size) << s.shift)
	}
	s.empty = max(0, s.empty-1)
	return true
}

// refine reads one more bit of some AC coefficients (T.81, G.1.2.3).
func (r *reader) refine(b *[64]int16, t *table, s *scan) bool {
	k := s.first
	for ; k <= s.last && s.empty == 0; k++ {
		symbol := r.symbol(t)
		zeros, size := symbol>>4, symbol&15
		if symbol > 255 || size > 1 {
			return false
		}
		if size == 0 && symbol != sixteenZeros {
			s.empty = 1<<zeros + int(r.take(zeros))
			break
		}
		value := int16(r.signed(size) << s.shift)
		if k = r.correct(b, s, k, int(zeros)); k > s.last {
			return false
		}
		b[zigzag[k]] = value
	}
	if s.empty > 0 {
		r.correct(b, s, k, 64)
		s.empty--
	}
	return true
}

// correct skips some zeros from coefficient k on, and returns the place of the next zero. It reads
// a bit for each other coefficient on its way.
func (r *reader) correct(b *[64]int16, s *scan, k, zeros int) int {
	for ; k <= s.last; k++ {
		if v := &b[zigzag[k]]; *v != 0 {
			*v += int16(r.read(1)<<s.shift) * (*v>>15 | 1)
		} else if zeros--; zeros < 0 {
			break
		}
	}
	return k
}
