// Package picture draws grids of labelled tiles (feature maps, kernels, examples), confusion
// matrices, and curves of training runs.
//
// Nothing overlaps and every label is readable, with 6 tiles or 512, and a picture has at most
// maxPixels. The package only knows numbers and images, and nothing that it computes enters a
// model. All charts have one layout, Chart, which the web UI shares with PNG and SVG files.
package picture

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/gobold"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/math/fixed"

	"convoy/internal/system/host"
	"convoy/internal/text/printable"
)

// The colours of all pictures.
var (
	paper = color.RGBA{255, 255, 255, 255}
	ink   = color.RGBA{33, 37, 41, 255}
	pale  = color.RGBA{110, 117, 124, 255} // secondary text
	hair  = color.RGBA{222, 226, 230, 255} // thin lines
)

// Sizes in pixels.
const (
	margin     = 16
	titleSize  = 15
	textSize   = 12
	labelSize  = 10
	lineHeight = textSize + 6 // from baseline to baseline
	maxPixels  = 100 << 20    // of one picture
)

// A pen draws on an image.
type pen struct {
	img                *image.RGBA
	title, text, label face
}

// A face is a font of one size in pixels.
type face struct {
	font.Face
	size   int
	weight string // as in CSS
}

// An anchor is a text's horizontal alignment: the number of half-widths to the left of its
// position.
type anchor int

const (
	start anchor = iota
	middle
	end
)

// newPen returns a pen on an empty image.
func newPen(width, height int) (*pen, error) {
	if width < 1 || height < 1 || width > maxPixels/height {
		return nil, fmt.Errorf("a picture of %d×%d pixels is too large: at most %d pixels", width, height, maxPixels)
	}
	const perPixel = 8 // bytes, with what is drawn into it and its file
	if err := host.Afford(fmt.Sprintf("a picture of %d×%d pixels", width, height), perPixel*int64(width*height), "draw less"); err != nil {
		return nil, err
	}
	p := tools()
	p.img = image.NewRGBA(image.Rect(0, 0, width, height))
	draw.Draw(p.img, p.img.Bounds(), image.NewUniform(paper), image.Point{}, draw.Src)
	return p, nil
}

// tools returns a pen without an image, to measure text.
func tools() *pen {
	return &pen{title: newFace(gobold.TTF, titleSize, "bold"), text: newFace(goregular.TTF, textSize, "normal"), label: newFace(goregular.TTF, labelSize, "normal")}
}

func newFace(ttf []byte, size int, weight string) face {
	parsed, err := opentype.Parse(ttf)
	if err != nil {
		panic(err) // part of the program
	}
	f, err := opentype.NewFace(parsed, &opentype.FaceOptions{Size: float64(size), DPI: 72, Hinting: font.HintingFull})
	if err != nil {
		panic(err)
	}
	return face{f, size, weight}
}

// width returns the width of the widest line in pixels.
func width(f face, lines ...string) (w int) {
	for _, s := range lines {
		w = max(w, font.MeasureString(f, printable.Text(s)).Ceil())
	}
	return w
}

// write draws s with its baseline at y.
func (p *pen) write(f face, c color.RGBA, a anchor, x, y int, s string) {
	d := font.Drawer{Dst: p.img, Src: image.NewUniform(c), Face: f, Dot: fixed.P(x-int(a)*width(f, s)/2, y)}
	d.DrawString(printable.Text(s))
}

// heading draws a title and smaller lines under it.
func (p *pen) heading(title string, lines []string) {
	p.write(p.title, ink, start, margin, margin+titleSize, title)
	for i, line := range lines {
		p.write(p.text, pale, start, margin, margin+titleSize+(i+1)*lineHeight, line)
	}
}

// headingSize returns the width of a heading, and the row at which the picture continues.
func (p *pen) headingSize(title string, lines []string) (w, bottom int) {
	return max(width(p.title, title), width(p.text, lines...)), 2*margin + titleSize + len(lines)*lineHeight
}

// upward draws s vertically, to be read upwards, with its start at y and its baseline at x.
func (p *pen) upward(f face, c color.RGBA, x, y int, s string) {
	w, height, ascent := width(f, s)+2, f.Metrics().Height.Ceil()+2, f.Metrics().Ascent.Ceil()
	line := &pen{img: image.NewRGBA(image.Rect(0, 0, w, height))}
	line.write(f, c, start, 0, ascent, s)
	turned := image.NewRGBA(image.Rect(0, 0, height, w))
	for i := range w {
		for j := range height {
			turned.SetRGBA(j, w-1-i, line.img.RGBAAt(i, j))
		}
	}
	at := image.Rect(x-ascent, y-w, x-ascent+height, y)
	draw.Draw(p.img, at, turned, image.Point{}, draw.Over)
}

// fill paints a rectangle.
func (p *pen) fill(r image.Rectangle, c color.Color) {
	draw.Draw(p.img, r, image.NewUniform(c), image.Point{}, draw.Src)
}

// fit shortens s to a width in pixels, with an ellipsis.
func fit(f face, s string, most int) string {
	if width(f, s) <= most {
		return s
	}
	runes := []rune(printable.Text(s))
	for len(runes) > 0 && width(f, string(runes)+"…") > most {
		runes = runes[:len(runes)-1]
	}
	return string(runes) + "…"
}

// PNG encodes a picture, with a palette if it has few colours.
func PNG(img image.Image) ([]byte, error) {
	var b bytes.Buffer
	e := png.Encoder{CompressionLevel: png.BestCompression}
	err := e.Encode(&b, paletted(img))
	return b.Bytes(), err
}

// paletted converts img to a palette if it has at most 256 colours, which takes a third of the
// bytes.
func paletted(img image.Image) image.Image {
	rgba, ok := img.(*image.RGBA)
	if !ok {
		return img
	}
	index, palette := map[color.RGBA]uint8{}, color.Palette{}
	small := image.NewPaletted(rgba.Bounds(), nil)
	for i := 0; i < len(rgba.Pix); i += 4 {
		c := color.RGBA{rgba.Pix[i], rgba.Pix[i+1], rgba.Pix[i+2], rgba.Pix[i+3]}
		n, known := index[c]
		if !known {
			if len(palette) == 256 {
				return img
			}
			n = uint8(len(palette))
			index[c] = n
			palette = append(palette, c)
		}
		small.Pix[i/4] = n
	}
	small.Palette = palette
	return small
}
