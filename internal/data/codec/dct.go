package codec

import "encoding/binary"

// block holds 8×8 coefficients or pixels, row by row.
type block [64]int32

// The transforms are those of Loeffler, Ligtenberg and Moschytz (1989), with libjpeg's precision:
// factors have 13 fractional bits, and values between the two passes have 2.
const (
	factorBits = 13
	passBits   = 2
)

// rotate returns √2 (a cos π/8 + b sin π/8) and √2 (a sin π/8 − b cos π/8), with factorBits.
func rotate(a, b int32) (int32, int32) {
	both := (a + b) * 4433
	return both + a*6270, both - b*15137
}

// odd multiplies four values by the matrix of the odd frequencies, √2 cos((2i+1)(2j+1)π/16), with
// factorBits. The matrix is symmetric, so it serves both directions.
func odd(a, b, c, d int32) (_, _, _, _ int32) {
	all := (a + b + c + d) * 9633
	ad, bc, ac, bd := (a+d)*-7373, (b+c)*-20995, all-(a+c)*3196, all-(b+d)*16069
	return a*12299 + ad + ac, b*25172 + bc + bd, c*16819 + bc + ac, d*2446 + ad + bd
}

// clip gives the nearest byte of a number from −384 to 639, by its low ten bits.
var clip = func() (t [1024]byte) {
	for v := -384; v < 640; v++ {
		t[v&1023] = byte(min(max(v, 0), 255))
	}
	return t
}()

// draw turns the coefficients of the block in row y and column x into side × side pixels. A
// reduced block comes from the lowest frequencies.
func (p *component) draw(b *block, y, x int) {
	stride := p.stride()
	out := p.pixels[(y*stride+x)*p.side:]
	if p.roundsLikeGo {
		inverseLikeGo(out, stride, b)
		return
	}
	b[0] += 128<<3 + 4 // every pixel gets an eighth of it: the middle grey, and a half for rounding
	switch p.side {
	case 8:
		inverse(out, stride, b)
	case 4:
		inverseHalf(out, stride, b)
	case 2:
		for i, row := range [2][2]int32{{b[0] + b[8], b[1] + b[9]}, {b[0] - b[8], b[1] - b[9]}} {
			out[i*stride], out[i*stride+1] = clip[(row[0]+row[1])>>3&1023], clip[(row[0]-row[1])>>3&1023]
		}
	default:
		out[0] = clip[b[0]>>3&1023]
	}
}

func inverse(out []byte, stride int, b *block) {
	for x := range 8 {
		v := (*[57]int32)(b[x:])
		if v[8]|v[16]|v[24]|v[32]|v[40]|v[48]|v[56] == 0 {
			flat := v[0] << passBits
			v[0], v[8], v[16], v[24], v[32], v[40], v[48], v[56] = flat, flat, flat, flat, flat, flat, flat, flat
			continue
		}
		const shift = factorBits - passBits
		sum, difference := (v[0]+v[32])<<factorBits+1<<(shift-1), (v[0]-v[32])<<factorBits+1<<(shift-1)
		r0, r1 := rotate(v[16], v[48])
		o0, o1, o2, o3 := odd(v[8], v[24], v[40], v[56])
		v[0], v[56] = (sum+r0+o0)>>shift, (sum+r0-o0)>>shift
		v[8], v[48] = (difference+r1+o1)>>shift, (difference+r1-o1)>>shift
		v[16], v[40] = (difference-r1+o2)>>shift, (difference-r1-o2)>>shift
		v[24], v[32] = (sum-r0+o3)>>shift, (sum-r0-o3)>>shift
	}
	for y := range 8 {
		const shift = factorBits + passBits + 3
		v, row := (*[8]int32)(b[8*y:]), (*[8]byte)(out[y*stride:])
		if v[1]|v[2]|v[3]|v[4]|v[5]|v[6]|v[7] == 0 {
			binary.LittleEndian.PutUint64(row[:], uint64(clip[v[0]>>(passBits+3)&1023])*0x0101_0101_0101_0101)
			continue
		}
		sum, difference := (v[0]+v[4])<<factorBits, (v[0]-v[4])<<factorBits
		r0, r1 := rotate(v[2], v[6])
		o0, o1, o2, o3 := odd(v[1], v[3], v[5], v[7])
		row[0], row[7] = clip[(sum+r0+o0)>>shift&1023], clip[(sum+r0-o0)>>shift&1023]
		row[1], row[6] = clip[(difference+r1+o1)>>shift&1023], clip[(difference+r1-o1)>>shift&1023]
		row[2], row[5] = clip[(difference-r1+o2)>>shift&1023], clip[(difference-r1-o2)>>shift&1023]
		row[3], row[4] = clip[(sum-r0+o3)>>shift&1023], clip[(sum-r0-o3)>>shift&1023]
	}
}

func inverseHalf(out []byte, stride int, b *block) {
	for x := range 4 {
		const shift = factorBits - passBits
		v := (*[25]int32)(b[x:])
		sum, difference := (v[0]+v[16])<<factorBits+1<<(shift-1), (v[0]-v[16])<<factorBits+1<<(shift-1)
		r0, r1 := rotate(v[8], v[24])
		v[0], v[8], v[16], v[24] = (sum+r0)>>shift, (difference+r1)>>shift, (difference-r1)>>shift, (sum-r0)>>shift
	}
	for y := range 4 {
		const shift = factorBits + passBits + 3
		v, row := (*[4]int32)(b[8*y:]), (*[4]byte)(out[y*stride:])
		sum, difference := (v[0]+v[2])<<factorBits, (v[0]-v[2])<<factorBits
		r0, r1 := rotate(v[1], v[3])
		row[0], row[3] = clip[(sum+r0)>>shift&1023], clip[(sum-r0)>>shift&1023]
		row[1], row[2] = clip[(difference+r1)>>shift&1023], clip[(difference-r1)>>shift&1023]
	}
}

// forward turns pixels around 0 into 8 times their coefficients.
func (b *block) forward() {
	var turned block
	forwardRows(&turned, b, factorBits-passBits)
	forwardRows(b, &turned, factorBits+passBits)
}

// forwardRows transforms each row of src, and writes it as a column of dst.
func forwardRows(dst, src *block, shift uint) {
	shift &= 31
	half := int32(1) << shift >> 1
	for y := range 8 {
		v, out := (*[8]int32)(src[8*y:]), (*[57]int32)(dst[y:])
		o0, o1, o2, o3 := odd(v[0]-v[7], v[1]-v[6], v[2]-v[5], v[3]-v[4])
		out[8], out[24], out[40], out[56] = (o0+half)>>shift, (o1+half)>>shift, (o2+half)>>shift, (o3+half)>>shift
		s0, s1, s2, s3 := v[0]+v[7], v[1]+v[6], v[2]+v[5], v[3]+v[4]
		r0, r1 := rotate(s0-s3, s1-s2)
		out[16], out[48] = (r0+half)>>shift, (r1+half)>>shift
		out[0], out[32] = ((s0+s3+s1+s2)<<factorBits+half)>>shift, ((s0+s3-s1-s2)<<factorBits+half)>>shift
	}
}
