package picture

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"image"
	"image/color"
	"math"
	"strings"

	"golang.org/x/image/vector"

	"convoy/internal/text/printable"
)

// Formats are the file endings in which charts can be written.
var Formats = []string{"png", "svg"}

// A canvas draws in one of Formats. Coordinates are in pixels from the top left corner, and a
// text's y is its baseline.
type canvas interface {
	line(Path, style)
	band(outline Path, c color.RGBA) // translucent
	write(f face, c color.RGBA, a anchor, x, y int, s string)
	upward(f face, c color.RGBA, x, y int, s string)
	encode() ([]byte, error)
}

// A style describes a line. Its ends and corners are round, so a line of no length is a dot.
type style struct {
	colour color.RGBA
	width  float64
	dashes []float64 // lengths of dashes and gaps in turn
}

const bandOpacity = 0.2

func newCanvas(format string, width, height int) (canvas, error) {
	switch format {
	case "png":
		return newPen(width, height)
	case "svg":
		return &svg{fmt.Appendf(nil, svgHead+svgRoot, width, height)}, nil
	}
	return nil, fmt.Errorf("a picture cannot be written as %q: want %s", format, strings.Join(Formats, " or "))
}

const (
	svgHead = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<!-- Drawn by Convoy -->\n<svg xmlns="
	svgRoot = `"http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d"
 font-family="Arial, Helvetica, sans-serif" stroke-linecap="round" stroke-linejoin="round">
<rect width="%[1]d" height="%[2]d" fill="#FFFFFF"/>
`
)

type svg struct{ b []byte }

func hex(c color.RGBA) string { return fmt.Sprintf("#%02X%02X%02X", c.R, c.G, c.B) }

func (v *svg) shape(element string, path Path, attributes string) {
	if len(path) < 2 {
		return
	}
	rounded := make(Path, len(path))
	for i, p := range path {
		rounded[i] = Point{math.Round(10*p.X) / 10, math.Round(10*p.Y) / 10}
	}
	v.b = fmt.Appendf(v.b, "<%s %s points=\"%s\"/>\n", element, attributes, rounded)
}

func (v *svg) line(path Path, s style) {
	attributes := fmt.Sprintf(`fill="none" stroke="%s" stroke-width="%g"`, hex(s.colour), s.width)
	if s.dashes != nil {
		attributes += fmt.Sprintf(` stroke-dasharray="%s"`, strings.Trim(fmt.Sprint(s.dashes), "[]"))
	}
	v.shape("polyline", path, attributes)
}

func (v *svg) band(outline Path, c color.RGBA) {
	v.shape("polygon", outline, fmt.Sprintf(`fill="%[1]s" stroke="%[1]s" opacity="%g"`, hex(c), bandOpacity))
}

func (v *svg) write(f face, c color.RGBA, a anchor, x, y int, s string) {
	var escaped bytes.Buffer
	_ = xml.EscapeText(&escaped, []byte(printable.Text(s))) // a buffer cannot fail
	v.b = fmt.Appendf(v.b, `<text x="%d" y="%d" fill="%s" font-size="%d" font-weight="%s" text-anchor="%s">%s</text>`+"\n",
		x, y, hex(c), f.size, f.weight, []string{"start", "middle", "end"}[a], &escaped)
}

func (v *svg) upward(f face, c color.RGBA, x, y int, s string) {
	v.b = fmt.Appendf(v.b, `<g transform="translate(%d %d) rotate(-90)">`, x, y)
	v.write(f, c, start, 0, 0, s)
	v.b = append(v.b, "</g>\n"...)
}

func (v *svg) encode() ([]byte, error) { return append(v.b, "</svg>\n"...), nil }

// line collects each pixel's coverage first, so that a line does not darken where it meets itself.
func (p *pen) line(path Path, s style) {
	cover := map[image.Point]float64{}
	reach, travelled := s.width/2+0.5, 0.0
	for i := 1; i < len(path); i++ {
		from, dx, dy := path[i-1], path[i].X-path[i-1].X, path[i].Y-path[i-1].Y
		steps := max(1, math.Ceil(2*math.Hypot(dx, dy)))
		for k := 0.0; k <= steps; k++ {
			if !s.drawsAt(travelled + math.Hypot(dx, dy)*k/steps) {
				continue
			}
			cx, cy := from.X+dx*k/steps, from.Y+dy*k/steps
			for y := int(cy - reach); y <= int(cy+reach); y++ {
				for x := int(cx - reach); x <= int(cx+reach); x++ {
					if share := reach - math.Hypot(float64(x)+0.5-cx, float64(y)+0.5-cy); share > cover[image.Pt(x, y)] {
						cover[image.Pt(x, y)] = min(share, 1)
					}
				}
			}
		}
		travelled += math.Hypot(dx, dy)
	}
	for at, share := range cover {
		p.img.SetRGBA(at.X, at.Y, mix(p.img.RGBAAt(at.X, at.Y), s.colour, share))
	}
}

// drawsAt reports whether a distance from the line's start lies in a dash.
func (s style) drawsAt(distance float64) bool {
	i := 0
	for ; s.dashes != nil && distance > s.dashes[i]; i = (i + 1) % len(s.dashes) {
		distance -= s.dashes[i]
	}
	return i%2 == 0
}

func (p *pen) band(outline Path, c color.RGBA) {
	if len(outline) == 0 {
		return
	}
	z := vector.NewRasterizer(p.img.Rect.Dx(), p.img.Rect.Dy())
	to := z.MoveTo
	for _, at := range outline {
		to(float32(at.X), float32(at.Y))
		to = z.LineTo
	}
	z.ClosePath()
	z.Draw(p.img, z.Bounds(), image.NewUniform(color.NRGBA{c.R, c.G, c.B, 255 * bandOpacity}), image.Point{})
}

func (p *pen) encode() ([]byte, error) { return PNG(p.img) }
