//go:build unix

package manual

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// samples are the images that the pages' commands read, by the name under which a page finds them.
// Pixels are computed in integers, so that the pages' figures hold on every processor.
var samples = map[string]func(t *testing.T, path string){
	"pets":      drawPets,
	"seven.png": drawSeven,
	"shapes":    drawShapes,
	"unsorted":  drawUnsorted,
	"cells":     drawCells,
	"arrived":   drawArrived,
	"clinic":    drawClinic,
	"dishes":    drawDishes,
}

// drawSamples writes the samples that the steps name into a folder.
func drawSamples(t *testing.T, dir string, steps []step) {
	t.Helper()
	for name, draw := range samples {
		if mentions(steps, name) {
			draw(t, filepath.Join(dir, name))
		}
	}
}

func mentions(steps []step, text string) bool {
	return slices.ContainsFunc(steps, func(s step) bool { return strings.Contains(s.command, text) })
}

// drawPets makes two classes of 30 grey images, which any network tells apart.
func drawPets(t *testing.T, dir string) {
	random := rand.NewPCG(7, 0)
	for class, name := range []string{"cat", "dog"} {
		for i := range 30 {
			cells := random.Uint64() // 8 × 8 of them, so that no image is a copy of another
			lit := func(x, y int) bool { return min(x, y) >= 4 && max(x, y) < 36 && cells>>(8*(y/4-1)+x/4-1)&1 == 1 }
			save(t, filepath.Join(dir, name, fmt.Sprintf("%d.png", i)), onBlack(40, lit, uint8(60+130*class)))
		}
	}
}

func drawSeven(t *testing.T, path string) {
	save(t, path, onBlack(28, func(x, y int) bool {
		down := x - 20 + (y-5)/2 // from the line's foot
		return x > 6 && x < 21 && (y == 5 || y == 6) || y > 6 && y < 23 && (down == 0 || down == -1)
	}, 255))
}

func onBlack(side int, lit func(x, y int) bool, shade uint8) image.Image {
	img := image.NewGray(image.Rect(0, 0, side, side))
	for i := range img.Pix {
		if lit(i%side, i/side) {
			img.Pix[i] = shade
		}
	}
	return img
}

// shape says whether a point lies in a figure of radius r around the origin.
type shape struct {
	name string
	has  func(x, y, r int) bool
}

var shapes = []shape{
	{"circle", func(x, y, r int) bool { return x*x+y*y < r*r }},
	{"square", func(x, y, r int) bool { return max(x, -x, y, -y) < r }},
	{"triangle", func(x, y, r int) bool { return y < r && 2*max(x, -x) < y+r }},
}

// drawShapes makes three classes of 40 colour images. Image 7 of each class has a wrong label.
func drawShapes(t *testing.T, dir string) {
	random := rand.NewPCG(1, 0)
	for class, s := range shapes {
		for i := range 40 {
			drawn := s
			if i == 7 {
				drawn = shapes[(class+1)%len(shapes)]
			}
			save(t, filepath.Join(dir, s.name, fmt.Sprintf("%d.png", i)), drawn.draw(random))
		}
	}
}

// drawClinic makes a folder of three shapes for each of 20 patients, and a table with a row for each.
func drawClinic(t *testing.T, dir string) {
	random, table := rand.NewPCG(5, 0), "patient,sex,diagnosis\n"
	for p := range 20 {
		for i := range 3 {
			save(t, filepath.Join(dir, fmt.Sprintf("P%02d", p+1), fmt.Sprintf("%d.png", i+1)), shapes[p%2].draw(random))
		}
		table += fmt.Sprintf("%d,%s,%s\n", p+1, []string{"f", "m"}[p/3%2], []string{"benign", "malignant"}[p%2])
	}
	if err := os.WriteFile(filepath.Join(dir, "labels.csv"), []byte(table), 0o644); err != nil {
		t.Fatal(err)
	}
}

// drawUnsorted makes 90 more shapes, without labels.
func drawUnsorted(t *testing.T, dir string) {
	random := rand.NewPCG(2, 0)
	for i := range 90 {
		save(t, filepath.Join(dir, fmt.Sprintf("%d.png", i)), shapes[i%len(shapes)].draw(random))
	}
}

// drawArrived makes 30 more images of each shape, and 70 of a new one. Only their names tell the shape.
func drawArrived(t *testing.T, dir string) {
	random := rand.NewPCG(4, 0)
	ring := shape{"ring", func(x, y, r int) bool { return x*x+y*y < r*r && 2*(x*x+y*y) > r*r }}
	for class, s := range append(slices.Clip(shapes), ring) {
		n := 30
		if s.name == ring.name {
			n = 70
		}
		for i := range n {
			save(t, filepath.Join(dir, fmt.Sprintf("%s-%d.png", s.name, 100*(class+1)+i)), s.draw(random))
		}
	}
}

// draw puts the shape in a random light colour at a random place on a dark, noisy ground.
func (s shape) draw(random *rand.PCG) image.Image {
	const side = 64
	tint := func(low int) [3]int {
		return [3]int{low + below(random, 100), low + below(random, 100), low + below(random, 100)}
	}
	ground, figure := tint(0), tint(130)
	x0, y0, r := 24+below(random, 16), 24+below(random, 16), 12+below(random, 8)
	img := image.NewRGBA(image.Rect(0, 0, side, side))
	for i := range side * side {
		c, noise := ground, below(random, 16)
		if s.has(i%side-x0, i/side-y0, r) {
			c = figure
		}
		img.SetRGBA(i%side, i/side, color.RGBA{uint8(c[0] + noise), uint8(c[1] + noise), uint8(c[2] + noise), math.MaxUint8})
	}
	return img
}

// drawCells makes three classes of 50 images with 16 bits, which differ only in brightness.
func drawCells(t *testing.T, dir string) {
	const side = 28
	random := rand.NewPCG(3, 0)
	for class, name := range []string{"dim", "medium", "bright"} {
		for i := range 50 {
			x0, y0, glow := 10+below(random, 8), 10+below(random, 8), 150+250*class+below(random, 100)
			img := image.NewGray16(image.Rect(0, 0, side, side))
			for p := range side * side {
				value := 100 + below(random, 50)
				if shapes[0].has(p%side-x0, p/side-y0, 8) {
					value += glow
				}
				img.SetGray16(p%side, p/side, color.Gray16{uint16(value)})
			}
			save(t, filepath.Join(dir, name, fmt.Sprintf("%d.png", i)), img)
		}
	}
}

// drawDishes makes 400 images of up to 24 colonies, and a table of their counts.
func drawDishes(t *testing.T, dir string) {
	const side = 28
	random, table := rand.NewPCG(6, 0), "file,colonies\n"
	for i := range 400 {
		img, count := image.NewGray(image.Rect(0, 0, side, side)), 1+below(random, 24)
		for range count {
			at := side*below(random, side-1) + below(random, side-1)
			for _, p := range []int{at, at + 1, at + side, at + side + 1} {
				img.Pix[p] = uint8(200 + below(random, 56))
			}
		}
		save(t, filepath.Join(dir, fmt.Sprintf("%d.png", i)), img)
		table += fmt.Sprintf("%d.png,%d\n", i, count)
	}
	if err := os.WriteFile(filepath.Join(dir, "counts.csv"), []byte(table), 0o644); err != nil {
		t.Fatal(err)
	}
}

// below returns a number from 0 to n-1. It uses only the generator, whose values no release of Go changes.
func below(random *rand.PCG, n int) int { return int(random.Uint64() % uint64(n)) }

func save(t *testing.T, path string, img image.Image) {
	t.Helper()
	var file bytes.Buffer
	if err := errors.Join(png.Encode(&file, img), os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, file.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
}
