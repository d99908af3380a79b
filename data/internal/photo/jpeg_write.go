package photo

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"convoy/data/internal/resize"
)

// halvesChroma reports whether a photo's chroma is stored at half resolution. In a small photo
// every pixel matters, and bytes are few.
func halvesChroma(height, width int) bool { return min(height, width) >= 160 }

// These are the quantiser's steps for the lowest frequency. The highest one's is 4½ times as large.
const (
	smallStep = 2 // for photos with full chroma
	usualStep = 5
	maxStep   = 255
)

// encoder writes baseline JPEG files, with Huffman codes that are made for each.
type encoder struct {
	steps       [64]byte  // in the order of the file
	inverses    [64]int32 // 2¹⁶ ÷ step
	tokens      []token
	frequencies [4][256]int // by table
	codes       [4]codes
	coded       []byte
	halved      resize.Planes
}

// token is a symbol and the bits after it. Tables 0 and 1 are for the luma's DC and AC
// coefficients, 2 and 3 for the chroma's.
type token struct {
	table, symbol byte
	bits          uint16
}

// compress returns an image in luma and chroma as a JPEG file within the limit.
func (e *encoder) compress(m resize.Planes) []byte {
	unit, step, chroma := 1, smallStep, m
	if halvesChroma(m.Height, m.Width) {
		step = usualStep
		if m.Channels == 3 {
			e.halve(m)
			unit, chroma = 2, e.halved
		}
	}
	for ; ; step += (step + 2) / 3 {
		e.setSteps(step)
		e.tokenise(m, chroma, unit)
		if file := e.write(m, unit); len(file) <= limit(m.Height, m.Width) || step >= maxStep {
			return file
		}
	}
}

// halve leaves the means of each 2×2 pixels of m's chroma in the same planes of e.halved.
func (e *encoder) halve(m resize.Planes) {
	e.halved.Reshape(3, ceil(m.Height, 2), ceil(m.Width, 2))
	for c := 1; c < 3; c++ {
		for y := range e.halved.Height {
			upper, lower := m.Plane(c)[2*y*m.Width:][:m.Width], m.Plane(c)[min(2*y+1, m.Height-1)*m.Width:][:m.Width]
			out := e.halved.Plane(c)[y*e.halved.Width:][:e.halved.Width]
			for x := range out {
				left, right := 2*x, min(2*x+1, m.Width-1)
				out[x] = byte((int(upper[left]) + int(upper[right]) + int(lower[left]) + int(lower[right]) + 1 + x&1) >> 2)
			}
		}
	}
}

// setSteps chooses a flatter quantiser than the standard's example, which saves on the fine detail
// that eyes miss and networks use.
func (e *encoder) setSteps(lowest int) {
	for k, at := range zigzag {
		step := min(lowest*int(4+at/8+at%8)/4, maxStep)
		e.steps[k], e.inverses[k] = byte(step), int32(1<<16/step)
	}
}

// tokenise codes all blocks. A unit has unit × unit of the luma in m, and one of each chroma.
func (e *encoder) tokenise(m, chroma resize.Planes, unit int) {
	e.tokens, e.frequencies = e.tokens[:0], [4][256]int{}
	var last [3]int32
	var b block
	for y := range ceil(m.Height, 8*unit) {
		for x := range ceil(m.Width, 8*unit) {
			for i := range unit * unit {
				b.load(m, 0, y*unit+i/unit, x*unit+i%unit)
				e.code(&b, 0, &last[0])
			}
			for c := 1; c < m.Channels; c++ {
				b.load(chroma, c, y, x)
				e.code(&b, 2, &last[c])
			}
		}
	}
}

// load reads the block in row y and column x of a channel. Beyond the image it repeats the edge.
func (b *block) load(m resize.Planes, c, y, x int) {
	plane := m.Plane(c)
	for i := range 8 {
		row, out := plane[min(8*y+i, m.Height-1)*m.Width:][:m.Width], (*[8]int32)(b[8*i:])
		if 8*x+8 <= len(row) {
			for j, v := range (*[8]byte)(row[8*x:]) {
				out[j] = int32(v) - 128
			}
			continue
		}
		for j := range out {
			out[j] = int32(row[min(8*x+j, len(row)-1)]) - 128
		}
	}
}

// code appends the tokens of a block of pixels. last is the DC coefficient of the block before.
func (e *encoder) code(b *block, table byte, last *int32) {
	const (
		shift = 16 + 3
		// Rounding AC coefficients slightly towards 0 saves more than it loses.
		roundAC = 1 << shift * 13 / 32
	)
	b.forward()
	dc := (b[0]*e.inverses[0] + 1<<(shift-1)) >> shift
	e.add(table, 0, dc-*last)
	*last = dc
	var values [64]int32
	var present uint64 // bit k is set if coefficient k is not 0
	for k := 63; k > 0; k-- {
		v := b[zigzag[k]&63]
		sign := v >> 31
		size := ((v^sign-sign)*e.inverses[k] + roundAC) >> shift
		values[k], present = size^sign-sign, present<<1|uint64(uint32(-size)>>31)
	}
	k := 0
	for present != 0 {
		zeros := bits.TrailingZeros64(present)
		k, present = k+zeros+1, present>>zeros>>1
		for ; zeros > 15; zeros -= 16 {
			e.add(table+1, 15, 0)
		}
		e.add(table+1, zeros, values[k&63])
	}
	if k < 63 {
		e.add(table+1, 0, 0)
	}
}

func (e *encoder) add(table byte, zeros int, v int32) {
	sign := v >> 31
	size := bits.Len32(uint32(v ^ sign - sign))
	t := token{table, byte(zeros<<4 | size), uint16((v + sign) & (1<<size - 1))}
	e.tokens = append(e.tokens, t)
	e.frequencies[table&3][t.symbol]++
}

// write returns the file for the tokens.
func (e *encoder) write(m resize.Planes, unit int) []byte {
	frame := binary.BigEndian.AppendUint16([]byte{8}, uint16(m.Height))
	frame = append(binary.BigEndian.AppendUint16(frame, uint16(m.Width)), byte(m.Channels), 1, byte(unit*0x11), 0)
	scan, tables := []byte{byte(m.Channels), 1, 0}, 2
	if m.Channels == 3 {
		frame, scan, tables = append(frame, 2, 0x11, 0, 3, 0x11, 0), append(scan, 2, 0x11, 3, 0x11), 4
	}
	var huffman []byte
	for t := range tables {
		huffman = e.codes[t].define(append(huffman, byte(t%2<<4|t/2)), &e.frequencies[t])
	}
	w := writer{data: e.coded[:0]}
	for _, t := range e.tokens {
		c, size := e.codes[t.table&3][t.symbol], uint(t.symbol&15)
		w.put(uint32(c.bits)<<size|uint32(t.bits), uint(c.length)+size)
	}
	e.coded = w.finish()

	head := []byte{0xff, markStart}
	put := func(marker byte, content []byte) {
		head = append(binary.BigEndian.AppendUint16(append(head, 0xff, marker), uint16(2+len(content))), content...)
	}
	put(markQuantiser, append([]byte{0}, e.steps[:]...))
	put(markBaseline, frame)
	put(markHuffman, huffman)
	put(markScan, append(scan, 0, 63, 0))
	return bytes.Join([][]byte{head, bytes.ReplaceAll(e.coded, []byte{0xff}, []byte{0xff, 0}), {0xff, markEnd}}, nil)
}
