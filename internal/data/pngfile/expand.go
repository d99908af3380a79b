package pngfile

import "bytes"

// expand completes an image whose planes hold the stored pixels: it applies the palette or the
// transparent colour, and widens grey.
func (f *file) expand(m *Image, stored [][]byte) {
	if f.colourType == paletted {
		f.applyPalette(m)
		return
	}
	if scale := f.scale(); scale > 1 {
		plane := stored[0]
		for i := range plane {
			plane[i] *= scale
		}
	}
	if f.transparency != nil {
		f.applyTransparentColour(m, stored)
	}
	if f.isGrey() && m.Channels == 3 {
		bands := m.Bands()
		copy(bands[1], bands[0])
		copy(bands[2], bands[0])
	}
}

// scale returns the factor that widens a sample of fewer than 8 bits.
func (f *file) scale() byte { return byte(255 / (int(1)<<min(f.depth, 8) - 1)) }

// applyPalette replaces the indices in the first plane. Indices beyond the palette are black. If no
// pixel uses a transparent entry, the image has no opacity.
func (f *file) applyPalette(m *Image) {
	var colours [3 * 256]byte
	copy(colours[:], f.palette)
	bands := m.Bands()
	red := bands[0]
	if m.Opacity != nil {
		alphas := [256]byte(bytes.Repeat([]byte{0xff}, 256))
		copy(alphas[:], f.transparency)
		opacity, common := m.Opacity[:len(red)], byte(0xff)
		for i, index := range red {
			opacity[i] = alphas[index]
			common &= alphas[index]
		}
		if common == 0xff {
			m.Opacity = nil
		}
	}
	green, blue := bands[1][:len(red)], bands[2][:len(red)]
	for i, index := range red {
		at := 3 * int(index)
		red[i], green[i], blue[i] = colours[at], colours[at+1], colours[at+2]
	}
}

// applyTransparentColour makes all pixels opaque that differ from the colour in tRNS.
func (f *file) applyTransparentColour(m *Image, stored [][]byte) {
	opacity := m.Opacity[:m.Height*m.Width]
	for k, plane := range stored {
		key := f.transparency[k]
		if m.SampleBytes == 1 { // the chunk always has 16 bits a sample
			key = f.transparency[2*k+1] * f.scale()
		}
		for i, v := range plane {
			if v != key {
				opacity[i] = 0xff
			}
		}
	}
	copy(m.Opacity[len(opacity):], opacity)
}
