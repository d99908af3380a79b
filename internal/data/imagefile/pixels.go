package imagefile

import (
	"bytes"
	"fmt"
	"image"
	"image/color"

	"convoy/job"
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

// Of converts an image of any type. The result is that of Decode for a PNG file of the same pixels.
// Without an intensity window, an image of 16 bits keeps the upper 8.
func Of(m image.Image, o Options) (*Image, error) {
	p := &Image{Header: Header{Height: m.Bounds().Dy(), Width: m.Bounds().Dx(), Depth: depthOf(m)}}
	if o.Values.Bands == (job.Bands{}) && (p.Depth == Plain || o.Values.Intensity == job.Intensity{}) {
		return p, p.fill(m, o.Background)
	}
	s, err := samplesOf(m, o.Values.Bands)
	if err != nil {
		return nil, err
	}
	return p, p.window(s, o)
}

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
	var opacity []byte // nil while all pixels are opaque
	p.Channels, p.Pixels = 3, make([]byte, 3*area)
	read, buffer := rows(m), make([]byte, 4*width)
	for y := range at.Dy() {
		row := read(at.Min.Y+y, buffer)
		red, green, blue := p.Pixels[y*width:][:width], p.Pixels[area+y*width:][:width], p.Pixels[2*area+y*width:][:width]
		for x := range red {
			c := [4]byte(row[4*x:])
			if a := c[3]; a != 0xff {
				if opacity == nil {
					opacity = bytes.Repeat([]byte{0xff}, area)
				}
				opacity[y*width+x] = a
			}
			red[x], green[x], blue[x] = c[0], c[1], c[2]
		}
	}
	if err := p.blend(opacity, on); err != nil {
		return err
	}
	if model := m.ColorModel(); model == color.GrayModel || model == color.Gray16Model {
		p.Channels, p.Pixels = 1, p.Pixels[:area]
	}
	return nil
}

// moreBands returns the error for multispectral images.
func moreBands(n int) error {
	return otherBands{unsupported{fmt.Sprintf("the image has %d bands, and grey or RGB is read: %s, such as --bands 4,3,2", n, chooseBands)}}
}

// rows returns a function that gives a row of an image as image.NRGBA has it. It may use the buffer.
func rows(m image.Image) func(y int, buffer []byte) []byte {
	left := m.Bounds().Min.X
	switch m := m.(type) {
	case *image.NRGBA:
		return func(y int, _ []byte) []byte { return m.Pix[m.PixOffset(left, y):] }
	case *image.RGBA:
		if m.Opaque() {
			return func(y int, _ []byte) []byte { return m.Pix[m.PixOffset(left, y):] }
		}
	}
	colour := colours(m)
	return func(y int, buffer []byte) []byte {
		for x := range len(buffer) / 4 {
			c := colour(left+x, y)
			*(*[4]byte)(buffer[4*x:]) = [4]byte{c.R, c.G, c.B, c.A}
		}
		return buffer
	}
}

// colours returns a function that reads the pixels of an image.
func colours(m image.Image) func(x, y int) color.NRGBA {
	switch m := m.(type) {
	case *image.YCbCr:
		return func(x, y int) color.NRGBA {
			r, g, b := jfifToRGB(m.YCbCrAt(x, y))
			return color.NRGBA{r, g, b, 0xff}
		}
	case *image.Paletted:
		table := make([]color.NRGBA, 256) // indices beyond the palette are black
		for i := range table {
			table[i].A = 0xff
			if i < len(m.Palette) {
				table[i] = color.NRGBAModel.Convert(m.Palette[i]).(color.NRGBA)
			}
		}
		return func(x, y int) color.NRGBA { return table[m.ColorIndexAt(x, y)] }
	case *image.CMYK:
		return func(x, y int) color.NRGBA { return cmykToRGB(m.CMYKAt(x, y)) }
	}
	return func(x, y int) color.NRGBA { return color.NRGBAModel.Convert(m.At(x, y)).(color.NRGBA) }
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
