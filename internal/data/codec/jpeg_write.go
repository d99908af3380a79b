package codec

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"convoy/internal/data/resize"
)

// These are the quantiser's steps for the lowest frequency. The highest one's is 4½ times as large.
const (
	smallStep = 2 // for photos below smallSide, where every pixel matters and bytes are few
	usualStep = 5
	maxStep   = 255
)

const smallSide = 160

// encoder writes baseline JPEG files, with Huffman codes that are made for each.
type encoder struct {
	steps       [64]byte  // in the order of the file
	inverses    [64]int32 // 2¹⁶ ÷ step
	tokens      []token
	frequencies [4][256]int // by table
	codes       [4]codes
	coded       []byte
}

// token is a symbol and the bits after it. Tables 0 and 1 are for the luma's DC and AC
// coefficients, 2 and 3 for the chroma's.
type token struct {
	table, symbol byte
	bits          uint16
}

// compress returns an image in luma and chroma as a JPEG file within the limit. The chroma keeps its
// resolution: halving it doubles the change of ResNet-18's logits.
func (e *encoder) compress(m resize.Planes) []byte {
	step := usualStep
	if min(m.Height, m.Width) < smallSide {
		step = smallStep
	}
	for ; ; step += (step + 2) / 3 {
		e.setSteps(step)
		e.tokenise(m)
		if file := e.write(m); len(file) <= Limit(m.Height, m.Width) || step >= maxStep {
			return file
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

// tokenise codes all blocks.
func (e *encoder) tokenise(m resize.Planes) {
	e.tokens, e.frequencies = e.tokens[:0], [4][256]int{}
	var last [3]int32
	var b block
	for y := range ceil(m.Height, 8) {
		for x := range ceil(m.Width, 8) {
			for c := range m.Channels {
				b.load(m, c, y, x)
				e.code(&b, byte(2*min(c, 1)), &last[c])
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
func (e *encoder) write(m resize.Planes) []byte {
	frame := binary.BigEndian.AppendUint16([]byte{8}, uint16(m.Height))
	frame = append(binary.BigEndian.AppendUint16(frame, uint16(m.Width)), byte(m.Channels), 1, 0x11, 0)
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
