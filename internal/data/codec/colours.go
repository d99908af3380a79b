package codec

import "convoy/internal/data/resize"

// paint writes the decoded components into dst as grey or RGB.
func (d *decoder) paint(dst resize.Planes) {
	luma, w := &d.components[0], d.width
	d.chroma = resize.Sized(d.chroma, 2*(w+1))
	for y := range d.height {
		row := luma.pixels[y*luma.stride():][:w]
		if d.channels == 1 {
			copy(dst.Pixels[y*w:], row)
			continue
		}
		cb, cr := d.chromaRow(d.chroma[:w+1], &d.components[1], y), d.chromaRow(d.chroma[w+1:], &d.components[2], y)
		toRGB(dst.Plane(0)[y*w:], dst.Plane(1)[y*w:], dst.Plane(2)[y*w:], row, cb, cr)
	}
}

// chromaRow returns row y of a chroma at full width, in out if it must be computed. A sample at
// half resolution counts ¾, and its nearer neighbour ¼. Halves are rounded up and down in turn.
func (d *decoder) chromaRow(out []byte, p *component, y int) []byte {
	n, own := p.columns.pixels(8), y/p.rows.factor
	near := p.pixels[own*p.stride():][:n]
	far, left, right := near, uint16(4), uint16(8)
	if p.rows.factor == 2 {
		other := min(max(own+y%2*2-1, 0), p.rows.pixels(8)-1)
		far, left, right = p.pixels[other*p.stride():][:n], 8, 7
	}
	switch {
	case p.columns.factor == 1 && p.rows.factor == 1:
		return near
	case p.columns.factor == 1:
		for x, v := range near {
			out[x] = byte((3*int(v) + int(far[x]) + 1 + y%2) >> 2)
		}
	case n <= 2: // libjpeg repeats the samples of such narrow images
		for x := range 2 * n {
			out[x] = near[x/2]
		}
	default:
		double(out, near, far, left, right)
	}
	return out
}

// double interpolates between two rows and between their columns.
func double(out, near, far []byte, left, right uint16) {
	far = far[:len(near)]
	before := 3*uint16(near[0]) + uint16(far[0])
	out[0] = byte((4*before + left) >> 4)
	for x := 1; x < len(near); x++ {
		this, pair := 3*uint16(near[x])+uint16(far[x]), (*[2]byte)(out[2*x-1:])
		pair[0], pair[1] = byte((3*before+this+right)>>4), byte((3*this+before+left)>>4)
		before = this
	}
	out[2*len(near)-1] = byte((4*before + right) >> 4)
}

// toRGB converts a row as JFIF defines it, with factors of 16 fractional bits.
func toRGB(red, green, blue, luma, cb, cr []byte) {
	n := len(luma)
	red, green, blue, cb, cr = red[:n], green[:n], blue[:n], cb[:n], cr[:n]
	for x := toRGBVectors(red, green, blue, luma, cb, cr); x < n; x++ {
		y, b, r := int(luma[x])<<16+1<<15, int(cb[x])-128, int(cr[x])-128
		red[x] = clip[(y+91881*r)>>16&1023]
		green[x] = clip[(y-22554*b-46802*r)>>16&1023]
		blue[x] = clip[(y+116130*b)>>16&1023]
	}
}

// toLumaChroma is the inverse of toRGB, for an image in place.
func toLumaChroma(m resize.Planes) {
	const middle = 128<<16 + 1<<15 - 1
	red, green, blue := m.Plane(0), m.Plane(1), m.Plane(2)
	for i := range red {
		r, g, b := int(red[i]), int(green[i]), int(blue[i])
		red[i] = byte((19595*r + 38470*g + 7471*b + 1<<15) >> 16)
		green[i] = byte((32768*b - 11059*r - 21709*g + middle) >> 16)
		blue[i] = byte((32768*r - 27439*g - 5329*b + middle) >> 16)
	}
}
