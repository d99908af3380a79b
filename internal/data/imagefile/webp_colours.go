package imagefile

import "image"

// lossyColours converts the planes of a lossy WebP to RGB as libwebp does. The
// colour planes have half the resolution and are interpolated, and luma ranges
// from 16 to 235. The YCbCr conversion of package image is for JPEG, with luma
// from 0 to 255.
func lossyColours(m *image.YCbCr, alpha []byte, alphaStride int) *image.NRGBA {
	width, height := m.Rect.Dx(), m.Rect.Dy()
	to := image.NewNRGBA(image.Rect(0, 0, width, height))
	cb, cr := make([]uint8, width), make([]uint8, width)
	for y := range height {
		// A row of pixels lies between two rows of colours, and the nearer one
		// has more weight. The first and the last row of pixels have only one.
		near := y / 2
		far := near - 1 + 2*(y%2)
		far = min(max(far, 0), (height+1)/2-1)
		interpolate(cb, m.Cb[near*m.CStride:], m.Cb[far*m.CStride:])
		interpolate(cr, m.Cr[near*m.CStride:], m.Cr[far*m.CStride:])
		for x := range width {
			p := to.Pix[y*to.Stride+4*x:][:4]
			p[0], p[1], p[2] = videoRGB(m.Y[y*m.YStride+x], cb[x], cr[x])
			p[3] = 0xff
			if alpha != nil {
				p[3] = alpha[y*alphaStride+x]
			}
		}
	}
	return to
}

// interpolate computes a row of colours at full width. Each pixel is the
// weighted mean of four samples: weight 9 for the nearest, 3 for the next one
// in its row and for the nearest in the other row, and 1 for the remaining one.
// It rounds in the same steps as libwebp.
func interpolate(row, near, far []uint8) {
	last := (len(row)+1)/2 - 1
	for x := range row {
		a := x / 2
		b := a - 1 + 2*(x%2)
		if b < 0 || b > last {
			row[x] = uint8((3*int(near[a]) + int(far[a]) + 2) >> 2)
			continue
		}
		n, side, other, corner := int(near[a]), int(near[b]), int(far[a]), int(far[b])
		diagonal := (n + side + other + corner + 8 + 2*(side+other)) >> 3
		row[x] = uint8((diagonal + n) >> 1)
	}
}

// videoRGB converts by ITU-R BT.601 with luma from 16 to 235. It uses libwebp's
// 14-bit integers, 6 bits of which are a fraction.
func videoRGB(y, cb, cr uint8) (r, g, b uint8) {
	part := func(v uint8, factor int) int { return int(v) * factor >> 8 }
	clip := func(v int) uint8 { return uint8(min(max(v>>6, 0), 255)) }
	luma := part(y, 19077)
	return clip(luma + part(cr, 26149) - 14234),
		clip(luma - part(cb, 6419) - part(cr, 13320) + 8708),
		clip(luma + part(cb, 33050) - 17685)
}
