package codec

import "convoy/internal/data/resize"

// Sets of raw pixels, and the models that were trained on them, have the pixels of Go 1.27's image/jpeg. That package
// repeats the samples of a smaller component, and rounds otherwise than libjpeg. Its results change with the
// toolchain, so this file lets the package's own decoder give them.

// Colours says what the components of a JPEG file mean.
type Colours int

// These are the meanings. The four components of CMYK and YCCK are inverted, as Adobe stores them.
const (
	Grey Colours = iota
	YCbCr
	RGB
	CMYK
	YCCK
)

// DecodeComponents decodes a file that follows the standard into one plane for each component, at the image's size.
func (c *Codec) DecodeComponents(dst *resize.Planes, file []byte) (Colours, error) {
	c.anyFrame = true
	defer func() { c.anyFrame = false }()
	if err := c.open(file); err != nil {
		return 0, err
	}
	for i := range c.components {
		c.components[i].roundsLikeGo = true
	}
	if err := c.decodeScans(); err != nil {
		return 0, err
	}
	colours, known := c.colours()
	if !known || c.restartsInOneComponent {
		return 0, errUnusual
	}
	dst.Reshape(c.channels, c.height, c.width)
	for i := range c.components {
		c.components[i].repeatInto(dst.Plane(i))
	}
	return colours, nil
}

// colours follows Adobe's segment, or else the names of the components. JFIF's segment always means YCbCr.
func (d *decoder) colours() (_ Colours, known bool) {
	untransformed := d.adobe && d.adobeTransform == 0
	switch p := d.components; {
	case d.channels == 1:
		return Grey, true
	case d.channels == 3 && !d.jfif && (untransformed || p[0].id == 'R' && p[1].id == 'G' && p[2].id == 'B'):
		return RGB, true
	case d.channels == 3:
		return YCbCr, true
	case untransformed:
		return CMYK, d.channels == 4
	}
	return YCCK, d.channels == 4 && d.adobe
}

// repeatInto fills a plane of the image's size with the component's samples.
func (p *component) repeatInto(plane []byte) {
	width, across := p.columns.image, p.columns.factor
	for y := range p.rows.image {
		row, samples := plane[y*width:][:width], p.pixels[y/p.rows.factor*p.stride():]
		if across == 1 {
			copy(row, samples)
			continue
		}
		for x := range row {
			row[x] = samples[x/across]
		}
	}
}

// inverseLikeGo is inverse with another precision. Each factor is a sine or cosine of a multiple of π/16, some divided
// by √2, with as many fractional bits as fit into 32.
func inverseLikeGo(out []byte, stride int, b *block) {
	for y := range 8 {
		v := (*[8]int32)(b[8*y:])
		r0, r1 := turn(v[2], v[6], 70936, 171254)
		*v = combine((v[0]+v[4])<<17, (v[0]-v[4])<<17, r0, r1, (v[1]+v[7])<<7, (v[1]-v[7])<<7, v[3]*181, v[5]*181, 2)
	}
	for x := range 8 {
		v := (*[57]int32)(b[x:])
		mean := v[0] + 1<<19 // with a half for rounding
		r0, r1 := turn(v[16]>>13, v[48]>>13, 1108, 2676)
		column := combine((mean+v[32])>>2, (mean-v[32])>>2, r0, r1, v[8]+v[56], v[8]-v[56], v[24]>>13*11585, v[40]>>13*11585, 14)
		for y, value := range column {
			out[y*stride+x] = byte(min(max(value>>18+128, 0), 255))
		}
	}
}

// turn rotates the point (a, b) by an angle with this cosine and sine.
func turn(a, b, cosine, sine int32) (int32, int32) { return a*cosine - b*sine, a*sine + b*cosine }

// combine returns eight samples from their frequencies: the sum and difference of 0 and 4, the rotation of 2 and 6, the
// sum and difference of 1 and 7, and 3 and 5 divided by √2. The odd ones lose some bits before they are rotated.
func combine(sum, difference, r0, r1, oddSum, oddDifference, third, fifth int32, lost uint) [8]int32 {
	o3, o0 := turn((oddDifference+fifth)>>lost, (oddSum+third)>>lost, 3406, 2276)
	o2, o1 := turn((oddSum-third)>>lost, (oddDifference-fifth)>>lost, 4017, 799)
	e0, e1, e2, e3 := sum+r1, difference+r0, difference-r0, sum-r1
	return [8]int32{e0 + o0, e1 + o1, e2 + o2, e3 + o3, e3 - o3, e2 - o2, e1 - o1, e0 - o0}
}
