package client_test

import (
	"slices"
	"testing"

	"convoy/api"
	"convoy/internal/numeric/measure"
)

// twoClassScores returns the evaluation with these numbers of examples and right answers.
func twoClassScores(sizes, correct [2]int) *api.Scores {
	var answers []float32
	for class := range 2 {
		answers = append(answers, slices.Repeat([]float32{float32(class), float32(class)}, correct[class])...)
		answers = append(answers, slices.Repeat([]float32{float32(class), float32(1 - class)}, sizes[class]-correct[class])...)
	}
	accuracy := float64(correct[0]+correct[1]) / float64(sizes[0]+sizes[1])
	return &api.Scores{Accuracy: accuracy, Measured: api.NewMeasured(measure.Form{Classes: 2}.Of(answers, nil))}
}

func TestTwoClassCounts(t *testing.T) {
	check := func(sizes, correct [2]int) {
		s := twoClassScores(sizes, correct)
		if got, ok := s.Measured.TwoClassSizes(); !ok || got != sizes {
			t.Fatalf("sizes %v, want %v", got, sizes)
		}
		if got, ok := s.TwoClassCorrect(sizes); !ok || got != correct {
			t.Fatalf("sizes %v: %v are right, want %v", sizes, got, correct)
		}
		s.Measured.CorrectByClass = nil // as an earlier release has recorded it
		if got, ok := s.TwoClassCorrect(sizes); ok && got != correct || !ok && sizes[0] != sizes[1] {
			t.Fatalf("sizes %v: derived %v (%t), want %v", sizes, got, ok, correct)
		}
	}
	for _, sizes := range [][2]int{{0, 5}, {5, 0}, {1, 1}, {6, 6}, {7, 6}, {3, 20}} {
		for first := range sizes[0] + 1 {
			for second := range sizes[1] + 1 {
				check(sizes, [2]int{first, second})
			}
		}
	}
	check([2]int{200_000, 200_001}, [2]int{123_457, 199_999})
}
