// Package digitphotos makes pictures of digits as users bring them, for tests:
// printed and drawn ones, on paper, on slates and on nothing, of all sizes and
// lights. A seed gives the same pictures everywhere.
package digitphotos

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"math"
	"math/rand/v2"
	"slices"
)

// Photo is a file that shows a digit.
type Photo struct {
	Kind  string
	Digit int
	File  []byte // PNG or JPEG
}

// scene says how a digit is shown.
type scene struct {
	width, height int
	size          float64 // of the digit, as a part of the picture's shorter side
	x, y          float64 // its centre, as parts of the sides
	ink, paper    color.NRGBA
	fall          float64 // how much of the light is lost from one corner to the other
	noise         float64 // the deviation of pixels
	turned        int     // Exif's orientation
	clear         bool    // the paper is transparent
	around        float64 // how wide a table is seen along one side, as a part of the picture's width
	framed        bool    // in a box of the ink's colour
}

// plain is a digit that fills most of a white picture.
func plain() scene {
	return scene{width: 280, height: 280, size: 0.7, x: 0.5, y: 0.5, ink: grey(20), paper: grey(250)}
}

func grey(v uint8) color.NRGBA { return color.NRGBA{v, v, v, 255} }

// kinds are ways to show a digit, each drawn by chance within its bounds.
var kinds = []struct {
	name string
	set  func(s *scene, r *rand.Rand)
}{
	{"plain", func(*scene, *rand.Rand) {}},
	{"off-centre", func(s *scene, r *rand.Rand) {
		s.width, s.height, s.size = 400, 400, 0.35+0.1*r.Float64()
		s.x, s.y = 0.28+0.44*r.Float64(), 0.28+0.44*r.Float64()
	}},
	{"small", func(s *scene, r *rand.Rand) {
		s.width, s.height, s.size = 900, 700, 0.08+0.08*r.Float64()
		s.x, s.y = 0.2+0.6*r.Float64(), 0.2+0.6*r.Float64()
	}},
	{"dim", func(s *scene, r *rand.Rand) {
		s.paper = grey(uint8(80 + r.IntN(50)))
		s.ink = grey(uint8(15 + r.IntN(20)))
		s.noise = 3
	}},
	{"coloured", func(s *scene, r *rand.Rand) {
		pairs := [][2]color.NRGBA{
			{{20, 40, 160, 255}, {250, 245, 225, 255}},
			{{190, 20, 30, 255}, {255, 255, 255, 255}},
			{{20, 110, 40, 255}, {255, 240, 120, 255}},
			{{230, 200, 30, 255}, {40, 60, 110, 255}},
			{{200, 60, 60, 255}, {90, 120, 90, 255}},
			{{240, 160, 20, 255}, {252, 252, 252, 255}},
		}
		p := pairs[r.IntN(len(pairs))]
		s.ink, s.paper = p[0], p[1]
	}},
	{"shade", func(s *scene, r *rand.Rand) {
		s.width, s.height, s.size = 640, 480, 0.45
		s.x, s.y = 0.4+0.2*r.Float64(), 0.4+0.2*r.Float64()
		s.paper, s.ink, s.fall, s.noise = grey(225), grey(50), 0.35+0.25*r.Float64(), 4
	}},
	{"portrait", func(s *scene, r *rand.Rand) {
		s.width, s.height, s.size = 300, 600, 0.6
		s.y = 0.35 + 0.3*r.Float64()
	}},
	{"phone", func(s *scene, r *rand.Rand) {
		s.width, s.height, s.size, s.turned = 480, 640, 0.5, []int{3, 6, 8}[r.IntN(3)]
		s.paper, s.ink, s.fall, s.noise = grey(200), grey(45), 0.2, 3
	}},
	{"slate", func(s *scene, _ *rand.Rand) { s.ink, s.paper, s.noise = grey(235), grey(45), 4 }},
	{"transparent", func(s *scene, r *rand.Rand) { s.clear, s.ink = true, grey(uint8(255*r.IntN(2))) }},
	{"table", func(s *scene, r *rand.Rand) {
		s.size, s.around, s.fall, s.noise = 0.4+0.2*r.Float64(), 0.06+0.08*r.Float64(), 0.2, 3
		s.paper, s.ink = grey(215), grey(40)
	}},
	{"frame", func(s *scene, r *rand.Rand) { s.size, s.framed, s.noise = 0.35+0.2*r.Float64(), true, 3 }},
	{"large", func(s *scene, _ *rand.Rand) { s.size = 0.94 }},
}

// Kinds are the names of all kinds.
func Kinds() (names []string) {
	for _, k := range kinds {
		names = append(names, k.name)
	}
	return names
}

// Make returns n pictures of each kind, by turns printed, drawn with a thin pen and
// drawn with a thick one.
func Make(seed uint64, n int) []Photo {
	r := rand.New(rand.NewPCG(seed, 1))
	var photos []Photo
	for _, k := range kinds {
		for i := range n {
			s, digit := plain(), r.IntN(10)
			k.set(&s, r)
			var m mask
			switch i % 3 {
			case 0:
				m = printed(r, digit)
			case 1:
				m = drawn(r, digit, 0.035+0.03*r.Float64())
			default:
				m = drawn(r, digit, 0.11+0.07*r.Float64())
			}
			photos = append(photos, Photo{k.name + []string{" printed", " thin", " thick"}[i%3], digit, s.file(m, r)})
		}
	}
	return photos
}

// On returns a digit that comes as pixels, light on black, shown as a kind says.
func On(kind string, r *rand.Rand, digit int, pixels []byte, side int) Photo {
	s := plain()
	i := slices.Index(Kinds(), kind)
	kinds[i].set(&s, r)
	return Photo{kind, digit, s.file(scanned(pixels, side), r)}
}

// mask tells how much ink is at a place in the square from 0 to 1 around a digit, of
// which one pixel of the picture covers the given width.
type mask func(x, y, pixel float64) float64

// file draws the scene.
func (s scene) file(m mask, r *rand.Rand) []byte {
	size := s.size * float64(min(s.width, s.height))
	left, top := s.x*float64(s.width)-size/2, s.y*float64(s.height)-size/2
	img := image.NewNRGBA(image.Rect(0, 0, s.width, s.height))
	for y := range s.height {
		for x := range s.width {
			ink := m((float64(x)+0.5-left)/size, (float64(y)+0.5-top)/size, 1/size)
			if s.framed && s.onFrame(x, y) {
				ink = 1
			}
			paper := s.paper
			if x < int(s.around*float64(s.width)) {
				paper = color.NRGBA{90, 60, 40, 255} // of wood
			}
			light := 1 - s.fall*(float64(x)/float64(s.width)+float64(y)/float64(s.height))/2
			noise := s.noise * r.NormFloat64()
			mix := func(a, b uint8) uint8 {
				v := (float64(a)*ink+float64(b)*(1-ink))*light + noise
				return uint8(math.Round(min(max(v, 0), 255)))
			}
			c := color.NRGBA{mix(s.ink.R, paper.R), mix(s.ink.G, paper.G), mix(s.ink.B, paper.B), 255}
			if s.clear {
				c = color.NRGBA{s.ink.R, s.ink.G, s.ink.B, uint8(math.Round(255 * ink))}
			}
			img.SetNRGBA(x, y, c)
		}
	}
	var b bytes.Buffer
	if s.turned == 0 {
		if err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&b, img); err != nil {
			panic(err) // into memory
		}
		return b.Bytes()
	}
	if err := jpeg.Encode(&b, held(img, s.turned), &jpeg.Options{Quality: 90}); err != nil {
		panic(err)
	}
	return slices.Concat(b.Bytes()[:2], exif(s.turned), b.Bytes()[2:])
}

// onFrame reports whether a pixel is on the lines of the box.
func (s scene) onFrame(x, y int) bool {
	edge := min(x, y, s.width-1-x, s.height-1-y)
	return edge >= s.width/16 && edge < s.width/16+4
}

// held returns a picture as a camera stores it that is held so.
func held(m *image.NRGBA, orientation int) image.Image {
	w, h := m.Rect.Dx(), m.Rect.Dy()
	t := image.NewNRGBA(image.Rect(0, 0, h, w))
	if orientation == 3 {
		t = image.NewNRGBA(m.Rect)
	}
	for y := range h {
		for x := range w {
			switch c := m.NRGBAAt(x, y); orientation {
			case 3:
				t.SetNRGBA(w-1-x, h-1-y, c)
			case 6: // shown after a quarter turn to the right
				t.SetNRGBA(y, w-1-x, c)
			default:
				t.SetNRGBA(h-1-y, x, c)
			}
		}
	}
	return t
}

// exif is a JPEG segment with nothing but an orientation.
func exif(orientation int) []byte {
	b := append([]byte("\xff\xe1\x00\x00Exif\x00\x00II*\x00\x08\x00\x00\x00\x01\x00\x12\x01\x03\x00\x01\x00\x00\x00"), byte(orientation), 0, 0, 0, 0, 0, 0, 0)
	binary.BigEndian.PutUint16(b[2:], uint16(len(b)-2))
	return b
}
