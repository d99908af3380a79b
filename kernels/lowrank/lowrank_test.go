package lowrank

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
	"convoy/kernels/internal/test/kerneltest"
)

// Package optim compares whole steps with a reference in float64, and package nn compares sketches
// with the dense gradient.

func newState(s Shape) State {
	return State{Shape: s, Bases: make([]float32, s.Len()), Momentum: make([]float32, s.Columns*s.Rank)}
}

// sketchOf multiplies the gradient g by the state's bases.
func (s State) sketchOf(g []float32) []float32 {
	sketch := make([]float32, s.Len())
	p, q := s.split(s.CurrentBases(s.Bases))
	y, z := s.split(sketch)
	for i, v := range g {
		row, column := i/s.Columns, i%s.Columns
		for k := range s.Rank {
			y[row*s.Rank+k] += float32(v * q[k*s.Columns+column])
			z[k*s.Columns+column] += float32(v * p[row*s.Rank+k])
		}
	}
	return sketch
}

// step applies the gradient g to the weights, and returns the number of directions that moved.
func (s State) step(weights, g []float32) (directions int) {
	hasMomentum := make([]bool, s.Rank)
	s.Advance(s.sketchOf(g), 1, 0.5, hasMomentum)
	s.Descend(weights, 0, kernels.Scalars{LR: 1, Scale: 1}, hasMomentum)
	return len(slices.DeleteFunc(hasMomentum, func(moves bool) bool { return !moves }))
}

func (s State) checkOrthonormal(t *testing.T) {
	t.Helper()
	p, q := s.split(s.Bases)
	for j := range s.Rank {
		for k := range s.Rank {
			var ofP, ofQ float64
			if j == k {
				ofP, ofQ = -1, -1
			}
			for row := range s.Rows {
				ofP += float64(p[row*s.Rank+j]) * float64(p[row*s.Rank+k])
			}
			for column := range s.Columns {
				ofQ += float64(q[j*s.Columns+column]) * float64(q[k*s.Columns+column])
			}
			if !(math.Hypot(ofP, ofQ) < 1e-5) {
				t.Fatalf("%+v: the inner products of directions %d and %d are off by %g in P and %g in Q", s.Shape, j, k, ofP, ofQ)
			}
		}
	}
}

func TestEveryInstructionSetGivesTheSameBits(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		var all []float32
		for _, shape := range []Shape{{3, 5, 1}, {130, 17, 4}, {40, 270, 17}} {
			noise, s := kerneltest.Noise(1), newState(shape)
			weights := noise.Floats(s.Rows * s.Columns)
			for range 3 {
				s.step(weights, noise.Floats(len(weights)))
			}
			s.checkOrthonormal(t)
			all = slices.Concat(all, weights, s.Bases, s.Momentum)
		}
		if got := digest.Tensors("lowrank", digest.Vector{Floats: all}).String()[:16]; got != "c24a5c0021130f02" {
			t.Errorf("digest %s", got)
		}
	})
}

func TestTheDivisionOfRowsChangesNothing(t *testing.T) {
	noise, s := kerneltest.Noise(2), newState(Shape{300, 200, 8})
	hasMomentum, scalars := make([]bool, s.Rank), kernels.Scalars{LR: 0.5, Scale: 3, Decay: 0.25}
	s.Advance(noise.Floats(s.Len()), 1, 0.5, hasMomentum)
	whole := noise.Floats(s.Rows * s.Columns)
	inParts := slices.Clone(whole)
	s.Descend(whole, 0, scalars, hasMomentum)
	s.Descend(inParts[:7*s.Columns], 0, scalars, hasMomentum)
	s.Descend(inParts[7*s.Columns:], 7, scalars, hasMomentum)
	if !slices.Equal(whole, inParts) {
		t.Error("two calls move the weights differently from one")
	}
}

// A batch of one example gives a fully connected layer a gradient of rank 1. The other directions must
// not move the weights by amplified rounding errors, and must be usable again later.
func TestAGradientOfLowerRankMovesOnlyItsOwnDirections(t *testing.T) {
	noise, s := kerneltest.Noise(3), newState(Shape{30, 50, 6})
	u, v := noise.Floats(s.Rows), noise.Floats(s.Columns)
	g, weights := make([]float32, s.Rows*s.Columns), make([]float32, s.Rows*s.Columns)
	for i := range g {
		g[i] = u[i/s.Columns] * v[i%s.Columns]
	}
	directions := 0
	for range 40 { // the first, random bases see the gradient as two directions, of which one decays
		clear(weights)
		directions = s.step(weights, g)
		s.checkOrthonormal(t)
	}
	norm := math.Sqrt(kernels.SumOfSquares(g))
	for i, w := range weights {
		if want := -float64(g[i]) / norm; directions != 1 || math.Abs(float64(w)-want) > 1e-5 {
			t.Fatalf("%d directions move weight %d by %g, want one to move it by %g", directions, i, w, want)
		}
	}
	if directions := s.step(weights, noise.Floats(len(g))); directions != s.Rank {
		t.Errorf("a gradient of full rank then moves %d directions, want %d", directions, s.Rank)
	}
}

func TestExtremeGradientsLeaveAUsableState(t *testing.T) {
	for _, size := range []float32{0, 1e-42, 1e30} {
		noise, s := kerneltest.Noise(4), newState(Shape{20, 24, 3})
		weights := make([]float32, s.Rows*s.Columns)
		directions := s.step(weights, slices.Repeat([]float32{size}, len(weights)))
		if directions != 0 || kernels.SumOfSquares(weights) != 0 || !floats.Finite(s.Momentum) {
			t.Errorf("gradients of %g: %d directions, first weight %g, first momentum %g", size, directions, weights[0], s.Momentum[0])
		}
		s.checkOrthonormal(t)
		if directions := s.step(weights, noise.Floats(len(weights))); directions != s.Rank {
			t.Errorf("after gradients of %g, %d directions move", size, directions)
		}
	}
}

func BenchmarkUpdate(b *testing.B) {
	for _, shape := range []Shape{{128, 1152, 32}, {512, 4608, 32}} {
		noise, s := kerneltest.Noise(1), newState(shape)
		weights, sketch, hasMomentum := noise.Floats(s.Rows*s.Columns), noise.Floats(s.Len()), make([]bool, s.Rank)
		b.Run(fmt.Sprint("Advance", shape), func(b *testing.B) {
			for b.Loop() {
				s.Advance(sketch, 1, 0.5, hasMomentum)
			}
		})
		b.Run(fmt.Sprint("Descend", shape), func(b *testing.B) {
			for b.Loop() {
				s.Descend(weights, 0, kernels.Scalars{LR: 0.01, Scale: 1}, hasMomentum)
			}
		})
	}
}
