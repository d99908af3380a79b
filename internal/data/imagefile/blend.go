package imagefile

import (
	"bytes"
	"slices"
)

// blend mixes the background into the transparent pixels of p, and records what that loses. A grey
// image with such pixels becomes RGB. opacity has a byte for each pixel, or is nil.
func (p *Image) blend(opacity []byte, on Background) error {
	if allAre(opacity, 0xff) {
		return nil
	}
	if on == None {
		return ErrTransparent
	}
	if p.Channels == 1 {
		p.Channels, p.Pixels = 3, bytes.Repeat(p.Pixels, 3)
	}
	ground := byte(0)
	if on == White {
		ground = 255
	}
	coloured := false
	for plane := range slices.Chunk(p.Pixels, len(opacity)) {
		coloured = coloured || varies(plane)
		blendPlane(plane, opacity, ground)
	}
	p.Transparent = true
	switch {
	case coloured && allNear(opacity, 0):
		p.Lost |= LostUnderAlpha
	case allNear(p.Pixels, ground) && varies(opacity):
		p.Lost |= lossIf(on == White, LostOnWhite) | lossIf(on == Black, LostOnBlack)
	case coloured && mostlyTranslucent(opacity):
		p.Lost |= LostInBlend
	}
	return nil
}

// blendPlane blends one channel over a background, rounded. Screenshots and cut-outs consist mostly
// of runs that are opaque or invisible, which need no arithmetic.
func blendPlane(plane, opacity []byte, ground byte) {
	const run = 64
	opaque, invisible, background := bytes.Repeat([]byte{0xff}, run), make([]byte, run), bytes.Repeat([]byte{ground}, run)
	for at := 0; at < len(opacity); at += run {
		alphas := opacity[at:min(at+run, len(opacity))]
		switch values := plane[at:][:len(alphas)]; {
		case bytes.Equal(alphas, opaque):
		case bytes.Equal(alphas, invisible):
			copy(values, background)
		default:
			for i, a := range alphas {
				values[i] = byte((uint16(values[i])*uint16(a) + uint16(ground)*uint16(255-a) + 127) / 255)
			}
		}
	}
}

func allAre(values []byte, v byte) bool { return bytes.Count(values, []byte{v}) == len(values) }

// faint is the largest difference between values that is almost invisible.
const faint = 25

// allNear reports whether no value differs visibly from a shade.
func allNear(values []byte, shade byte) bool {
	return !slices.ContainsFunc(values, func(v byte) bool { return max(v, shade)-min(v, shade) > faint })
}

// varies reports whether any two values differ visibly.
func varies(values []byte) bool {
	low, high := values[0], values[0]
	for _, v := range values {
		if low, high = min(low, v), max(high, v); high-low > faint {
			return true
		}
	}
	return false
}

// mostlyTranslucent reports whether more than two thirds of the pixels are neither invisible nor almost opaque.
func mostlyTranslucent(opacity []byte) bool {
	others := 0
	for _, a := range opacity {
		if a > 0 && a < 255-faint {
			continue
		}
		if others++; 3*others >= len(opacity) {
			return false
		}
	}
	return true
}
