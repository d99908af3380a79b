package imagefile

import (
	"fmt"
	"image"
	"image/color"
)

// Background is the colour behind transparent pixels.
type Background string

// None rejects images with transparent pixels, since their look depends on
// the background.
const (
	None  Background = ""
	White Background = "white"
	Black Background = "black"
)

// ErrTransparent is the error for transparent pixels without a background.
var ErrTransparent error = unsupported{"the image has transparent pixels: choose white or black as their background"}

func (b Background) valid() bool { return b == None || b == White || b == Black }

// fill copies the pixels of m, channel by channel.
func (p *Image) fill(m image.Image, on Background) error {
	at := m.Bounds()
	width, area := at.Dx(), at.Dx()*at.Dy()
	if grey, ok := m.(*image.Gray); ok {
		p.Channels, p.Pixels = 1, make([]byte, 0, area)
		for y := at.Min.Y; y < at.Max.Y; y++ {
			from := grey.PixOffset(at.Min.X, y)
			p.Pixels = append(p.Pixels, grey.Pix[from:from+width]...)
		}
		return nil
	}
	colour, err := colours(m)
	if err != nil {
		return err
	}
	ground := uint32(0)
	if on == White {
		ground = 255
	}
	p.Channels, p.Pixels = 3, make([]byte, 3*area)
	i := 0
	for y := at.Min.Y; y < at.Max.Y; y++ {
		for x := at.Min.X; x < at.Max.X; x++ {
			c := colour(x, y)
			if c.A != 0xff {
				if on == None {
					return ErrTransparent
				}
				p.Transparent = true
				c.R, c.G, c.B = over(c.R, c.A, ground), over(c.G, c.A, ground), over(c.B, c.A, ground)
			}
			p.Pixels[i], p.Pixels[area+i], p.Pixels[2*area+i] = c.R, c.G, c.B
			i++
		}
	}
	return nil
}

// over blends the value v with opacity a over a background, rounded.
func over(v, a uint8, ground uint32) uint8 {
	return uint8((uint32(v)*uint32(a) + ground*(255-uint32(a)) + 127) / 255)
}

// moreBits returns the error for images with more than 8 bits a channel, in
// any format.
func moreBits(bits int) error {
	return unsupported{fmt.Sprintf("the image has %d bits a channel, and 8 are read: convert it, for example with ImageMagick: magick OLD -depth 8 NEW.png", bits)}
}

// colours returns a function that reads the pixels of an image with 8 bits a
// channel.
func colours(m image.Image) (at func(x, y int) color.NRGBA, err error) {
	switch m := m.(type) {
	case *image.NRGBA:
		return m.NRGBAAt, nil
	case *image.RGBA: // has no alpha, or only 255
		return func(x, y int) color.NRGBA { return color.NRGBA(m.RGBAAt(x, y)) }, nil
	case *image.YCbCr:
		return func(x, y int) color.NRGBA {
			c := m.YCbCrAt(x, y)
			r, g, b := color.YCbCrToRGB(c.Y, c.Cb, c.Cr)
			return color.NRGBA{r, g, b, 0xff}
		}, nil
	case *image.Paletted:
		table := make([]color.NRGBA, 256) // indices beyond the palette are black
		for i := range table {
			table[i].A = 0xff
		}
		for i, c := range m.Palette {
			table[i] = color.NRGBAModel.Convert(c).(color.NRGBA)
		}
		return func(x, y int) color.NRGBA { return table[m.ColorIndexAt(x, y)] }, nil
	case *image.CMYK:
		return func(x, y int) color.NRGBA { return cmykToRGB(m.CMYKAt(x, y)) }, nil
	}
	return nil, moreBits(16) // the decoders return no other type with 8 bits
}

// cmykToRGB converts without a colour profile, as Pillow does: (1 − C)(1 − K).
func cmykToRGB(c color.CMYK) color.NRGBA {
	light := 255 - uint32(c.K)
	mix := func(ink uint8) uint8 {
		covered := (uint32(ink)*light + 127) / 255
		return uint8(light - covered)
	}
	return color.NRGBA{mix(c.C), mix(c.M), mix(c.Y), 0xff}
}

// grey converts a paletted image to a grey one if the palette has only opaque
// greys. BMP and GIF have no other way to store a grey image.
func grey(m *image.Paletted) image.Image {
	var table [256]uint8
	for i, c := range m.Palette {
		v := color.NRGBAModel.Convert(c).(color.NRGBA)
		if v.R != v.G || v.G != v.B || v.A != 0xff {
			return m
		}
		table[i] = v.R
	}
	g := &image.Gray{Pix: m.Pix, Stride: m.Stride, Rect: m.Rect}
	for i, v := range g.Pix {
		g.Pix[i] = table[v]
	}
	return g
}
