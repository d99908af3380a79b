package augment

import (
	"bytes"
	"math"

	"convoy/internal/numeric/fmath"
)

// blend returns factor·v + (1 − factor)·w, rounded to the nearest byte.
func blend(factor uint32, v, w int32) byte {
	sum := int32(factor)*v + (one-int32(factor))*w + one/2
	return byte(min(max(sum>>16, 0), 255))
}

// scale blends every pixel with the value w. w is black for brightness and the
// mean for contrast.
func scale(pixels []byte, factor uint32, w int32) {
	mapValues(pixels, func(v int) int { return int(blend(factor, int32(v), w)) })
}

// mapValues replaces every pixel v by f(v).
func mapValues(pixels []byte, f func(v int) int) {
	var table [256]byte
	for v := range table {
		table[v] = byte(f(v))
	}
	for i, v := range pixels {
		pixels[i] = table[v]
	}
}

// grey returns the luma of ITU-R BT.601, computed as in Pillow's convert("L").
func grey(r, g, b byte) int32 {
	return int32((19595*uint32(r) + 38470*uint32(g) + 7471*uint32(b) + 1<<15) >> 16)
}

// meanGrey returns the mean of the image's grey values, rounded to the nearest
// integer.
func (g shape) meanGrey(pixels []byte) int32 {
	area := g.height * g.width
	var sum int64
	if g.channels == 3 {
		red, green, blue := pixels[:area], pixels[area:2*area], pixels[2*area:3*area]
		for i, r := range red {
			sum += int64(grey(r, green[i], blue[i]))
		}
	} else {
		for _, v := range pixels {
			sum += int64(v)
		}
	}
	return int32((2*sum + int64(area)) / int64(2*area))
}

// saturate blends every pixel with its grey value.
func saturate(pixels []byte, factor uint32) {
	area := len(pixels) / 3
	red, green, blue := pixels[:area], pixels[area:2*area], pixels[2*area:3*area]
	for i, r := range red {
		y := grey(r, green[i], blue[i])
		red[i], green[i], blue[i] = blend(factor, int32(r), y), blend(factor, int32(green[i]), y), blend(factor, int32(blue[i]), y)
	}
}

func (g shape) eachChannel(pixels []byte, change func(channel []byte)) {
	area := g.height * g.width
	for c := range g.channels {
		change(pixels[c*area : (c+1)*area])
	}
}

// stretch maps the darkest value of a channel to 0 and the brightest to 255.
func stretch(channel []byte) {
	var seen [256]byte
	for _, v := range channel {
		seen[v] = 1
	}
	if low, high := bytes.IndexByte(seen[:], 1), bytes.LastIndexByte(seen[:], 1); low < high {
		mapValues(channel, func(v int) int { return (v - low) * 255 / (high - low) })
	}
}

// equalize flattens the histogram of a channel, as Pillow's ImageOps.equalize does.
func equalize(channel []byte) {
	var darker [257]int // the number of pixels below each value
	for _, v := range channel {
		darker[int(v)+1]++
	}
	step := 0
	for v := range 256 {
		if darker[v+1] > 0 {
			step = darker[v] / 255
		}
		darker[v+1] += darker[v]
	}
	if step > 0 {
		mapValues(channel, func(v int) int { return min((darker[v]+step/2)/step, 255) })
	}
}

func invert(pixels []byte) { solarize(pixels, 0) }

// solarize inverts the values from a threshold on.
func solarize(pixels []byte, threshold float64) {
	mapValues(pixels, func(v int) int {
		if float64(v) >= threshold {
			return 255 - v
		}
		return v
	})
}

// lighten adds to the values of the darker half.
func lighten(pixels []byte, by int) {
	mapValues(pixels, func(v int) int {
		if v < 128 {
			return v + by
		}
		return v
	})
}

// posterize clears the lowest bits.
func posterize(pixels []byte, dropped int) {
	mapValues(pixels, func(v int) int { return v >> dropped << dropped })
}

// level changes each value v, from 0 to 1, to gain·v^gamma + offset.
func level(pixels []byte, gain, gamma, offset float64) {
	mapValues(pixels, func(v int) int {
		x := float64(v) / 255
		if gamma != 1 && v > 0 {
			x = fmath.Exp(float64(gamma * fmath.Log(x)))
		}
		return int(math.Round(255 * min(max(float64(gain*x)+offset, 0), 1)))
	})
}

// turnHue moves every pixel by turn ÷ one of the colour circle, from 0 to 1. It measures the hue in units
// of which the circle has six times the pixel's chroma, and so needs no division.
func turnHue(pixels []byte, turn int32) {
	area := len(pixels) / 3
	red, green, blue := pixels[:area], pixels[area:2*area], pixels[2*area:3*area]
	for i := range red {
		r, g, b := int32(red[i]), int32(green[i]), int32(blue[i])
		low, high := min(r, g, b), max(r, g, b)
		chroma := high - low
		hue := 4*chroma + r - g
		if high == g {
			hue = 2*chroma + b - r
		}
		if high == r {
			hue = g - b
		}
		hue += (6*chroma*turn + one/2) >> 16
		if hue > 5*chroma {
			hue -= 6 * chroma
		}
		// A channel is highest within one chroma of its own hue, and lowest beyond two.
		value := func(own int32) byte {
			distance := max(hue-own, own-hue)
			return byte(min(max(high+chroma-min(distance, 6*chroma-distance), low), high))
		}
		red[i], green[i], blue[i] = value(0), value(2*chroma), value(4*chroma)
	}
}
