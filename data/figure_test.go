package data_test

import (
	"fmt"
	"hash/crc32"
	"image"
	"math"
	"math/rand/v2"
	"testing"

	"convoy/internal/data/figure"
	"convoy/internal/test/skip"
)

// page is an image of one colour on which rectangles are painted one after the other.
type page struct{ figure.Image }

func newPage(width, height int, colour ...byte) page {
	p := page{figure.Image{Pixels: make([]byte, len(colour)*width*height), Channels: len(colour), Height: height, Width: width}}
	p.paint(image.Rect(0, 0, width, height), colour...)
	return p
}

func (p page) paint(at image.Rectangle, colour ...byte) {
	for c, v := range colour {
		for y := at.Min.Y; y < at.Max.Y; y++ {
			for x := at.Min.X; x < at.Max.X; x++ {
				p.Pixels[(c*p.Height+y)*p.Width+x] = v
			}
		}
	}
}

// four paints a figure into a rectangle of 60×100: a 4 of three lines.
func (p page) four(x, y int, ink ...byte) image.Rectangle {
	p.paint(image.Rect(x, y, x+10, y+60), ink...)
	p.paint(image.Rect(x, y+50, x+60, y+60), ink...)
	p.paint(image.Rect(x+40, y+20, x+50, y+100), ink...)
	return image.Rect(x, y, x+60, y+100)
}

// shaded darkens an image from left to right.
func (p page) shaded(by float64) {
	for i, v := range p.Pixels {
		p.Pixels[i] = byte(float64(v) * (1 - by*float64(i%p.Width)/float64(p.Width)))
	}
}

// scenes are images with a four, and where it is.
var scenes = map[string]func() (page, image.Rectangle){
	"on paper": func() (page, image.Rectangle) {
		p := newPage(300, 300, 250)
		return p, p.four(40, 150, 10)
	},
	"of another colour as bright": func() (page, image.Rectangle) {
		p := newPage(300, 300, 200, 80, 80)
		return p, p.four(100, 100, 60, 150, 90)
	},
	"small": func() (page, image.Rectangle) {
		p := newPage(2000, 1500, 250)
		return p, p.four(1700, 300, 10)
	},
	"in a shade": func() (page, image.Rectangle) {
		p := newPage(400, 300, 230)
		at := p.four(250, 100, 40)
		p.shaded(0.6)
		return p, at
	},
	"beside a table": func() (page, image.Rectangle) {
		p := newPage(400, 300, 230)
		p.paint(image.Rect(0, 0, 50, 300), 70)
		return p, p.four(80, 100, 40)
	},
	"on a sheet on a table": func() (page, image.Rectangle) {
		p := newPage(500, 400, 70, 50, 30)
		p.paint(image.Rect(100, 60, 350, 360), 230, 230, 220)
		return p, p.four(200, 150, 30, 30, 30)
	},
	"in a box": func() (page, image.Rectangle) {
		p := newPage(300, 300, 250)
		p.paint(image.Rect(20, 20, 280, 280), 10)
		p.paint(image.Rect(25, 25, 275, 275), 250)
		return p, p.four(100, 100, 10)
	},
}

func TestFigureFind(t *testing.T) {
	skip.Under(t, skip.Emulation, "pins no bits")
	for name, make := range scenes {
		t.Run(name, func(t *testing.T) {
			p, want := make()
			f, found := figure.Find(p.Image)
			if !found {
				t.Fatal("nothing was found")
			}
			const off = 6 // pixels: the figure is measured in a small copy
			if !f.At.In(want.Inset(-off)) || !want.Inset(off).In(f.At) {
				t.Errorf("at %v, want %v", f.At, want)
			}
			form := figure.Form{Height: 28, Width: 28, Box: 20}
			example := f.Draw(form)
			if side, own := form.Shows(example); !own || side < 19 || side > 20 {
				t.Errorf("drawn %d pixels high, in the form: %v", side, own)
			}
			if down, right := centre(example, 28); math.Abs(down-14) > 0.5 || math.Abs(right-14) > 0.5 {
				t.Errorf("its centre of mass is at %.2f, %.2f, want 14, 14", down, right)
			}
		})
	}
}

func centre(pixels []byte, width int) (down, right float64) {
	mass := 0.0
	for i, v := range pixels {
		mass += float64(v)
		down += float64(v) * (float64(i/width) + 0.5)
		right += float64(v) * (float64(i%width) + 0.5)
	}
	return down / mass, right / mass
}

// TestFindWhole: a thick 0 is not a sheet with something on it, whatever the light is.
func TestFindWhole(t *testing.T) {
	for _, ink := range []byte{20, 250} {
		p := newPage(300, 300, 140)
		p.paint(image.Rect(60, 30, 240, 270), ink)
		p.paint(image.Rect(120, 90, 180, 210), 140)
		p.shaded(0.3)
		f, found := figure.Find(p.Image)
		if !found || f.Dark != (ink < 140) || f.At.Dx() < 170 || f.At.Dy() < 230 {
			t.Errorf("ink %d: %v at %v, dark: %v", ink, found, f.At, f.Dark)
		}
	}
}

func TestFindNothing(t *testing.T) {
	shade := newPage(300, 200, 200)
	shade.shaded(0.5)
	noise := newPage(300, 200, 100)
	for i := range noise.Pixels {
		noise.Pixels[i] += byte(i * i % 7)
	}
	for name, p := range map[string]page{"empty": newPage(300, 200, 9, 9, 9), "shade": shade, "noise": noise, "dot": newPage(1, 1, 200)} {
		if f, found := figure.Find(p.Image); found {
			t.Errorf("%s: found something at %v", name, f.At)
		}
	}
}

// scribble returns a small, noisy scan with some lines of any width.
func scribble(seed uint64) figure.Image {
	random := rand.New(rand.NewPCG(seed, 0))
	next := func(n int) int { return int(random.Uint64() % uint64(n)) }
	channels := 1 + 2*(next(4)/3)
	colour := func() []byte { return []byte{byte(next(230)), byte(next(230)), byte(next(230))}[:channels] }
	p, ink := newPage(8+next(90), 8+next(90), colour()...), colour()
	for i, stroke := 0, 1+next(12); i < 4; i++ {
		line := [...]image.Rectangle{image.Rect(0, 0, stroke, p.Height/2), image.Rect(0, 0, p.Width/2, stroke)}[i%2]
		p.paint(line.Add(image.Pt(next(p.Width/2), next(p.Height/2))).Intersect(image.Rect(0, 0, p.Width, p.Height)), ink...)
	}
	noise := 1 + next(16)
	for i := range p.Pixels {
		p.Pixels[i] += byte(next(noise) + i%p.Width/10)
	}
	return p.Image
}

// Released models must keep their answers, so the drawings must keep their bytes.
func TestFiguresKeepTheirPixels(t *testing.T) {
	var all []byte
	for seed := range uint64(24) {
		if f, found := figure.Find(scribble(seed)); found {
			all = fmt.Appendln(all, f.At, f.Dark, f.Draw(figure.Form{Height: 28, Width: 28, Box: 20}))
		}
	}
	if got, want := crc32.ChecksumIEEE(all), uint32(0xe828c334); got != want {
		t.Errorf("the drawings have the checksum %#x, want %#x", got, want)
	}
}
