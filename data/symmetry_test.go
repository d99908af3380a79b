package data

import (
	"math/rand/v2"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/data/symmetry"
	"convoy/job"
)

// arrows are 32×32 images of two classes, with an arrowhead at a random place in noise. It is brighter or
// darker than the background. side returns −1 if it points left, and 1 if it points right.
type arrows struct {
	n    int
	side func(class int, r *rand.Rand) int
}

func (a arrows) Len() int { return a.n }

func (a arrows) Example(i int, pixels []byte) int {
	r := rand.New(rand.NewPCG(uint64(i), 1))
	for p := range pixels {
		pixels[p] = byte(110 + r.IntN(36))
	}
	x, y, ink, side := 8+r.IntN(16), 8+r.IntN(16), byte(255*r.IntN(2)), a.side(i%2, r)
	for d := range 14 {
		column := x + side*(3-(d+1)/2)
		pixels[32*(y-d/2)+column], pixels[32*(y+d/2)+column] = ink, ink
	}
	return i % 2
}

func TestSymmetry(t *testing.T) {
	either := func(_ int, r *rand.Rand) int { return 2*r.IntN(2) - 1 }
	secondPointsRight := func(class int, r *rand.Rand) int { return max(either(class, r), 2*class-1) }
	for name, c := range map[string]struct {
		arrows
		want symmetry.Verdict
	}{
		"both ways":   {arrows{200, either}, symmetry.Verdict{Symmetric: true, Class: -1}},
		"one way":     {arrows{60, secondPointsRight}, symmetry.Verdict{Class: 1}},
		"few to tell": {arrows{24, either}, symmetry.Verdict{Class: -1}},
	} {
		set, err := core.Import(Manifest{Name: "arrows", Classes: 2, Channels: 1, Height: 32, Width: 32}, c.arrows, c.arrows)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := symmetry.Test(t.Context(), set); err != nil || got != c.want {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, c.want)
		}
	}
}

// dots has a small dot on noise in each image. Label i stands for dotAt(i).
type dots struct{}

func dotAt(i int) (x, y int) {
	r := rand.New(rand.NewPCG(uint64(i), 2))
	return 1 + r.IntN(28), 1 + r.IntN(28)
}

func (dots) Len() int { return 120 }

func (dots) Example(i int, pixels []byte) int {
	r := rand.New(rand.NewPCG(uint64(i), 1))
	for p := range pixels {
		pixels[p] = byte(r.IntN(100))
	}
	x, y := dotAt(i)
	for p := range 9 {
		pixels[32*(y+p/3)+x+p%3] = 255
	}
	return i
}

func TestMirroringChangesOnlyHorizontalPositions(t *testing.T) {
	for targets, want := range map[int]symmetry.Verdict{1: {Symmetric: true, Class: -1}, 2: {Class: 1}} {
		about := Manifest{Name: "dots", Classes: targets, Channels: 1, Height: 32, Width: 32, Target: job.TargetNumbers}
		for i := range (dots{}).Len() {
			x, y := dotAt(i)
			about.Numbers = append(about.Numbers, []float64{float64(y), float64(x)}[:targets]...)
		}
		set, err := core.Import(about, dots{}, dots{})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := symmetry.Test(t.Context(), set); err != nil || got != want {
			t.Errorf("%d targets: %+v, %v; want %+v", targets, got, err, want)
		}
	}
}
