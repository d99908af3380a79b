package numeric_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"convoy/internal/numeric/novelty"
)

// farthest is the distance of features that are not finite.
const farthest = 2

func TestNoveltyDistance(t *testing.T) {
	var s novelty.Summary
	for _, p := range [][]float32{{-1, 0, 0}, {2, 0, 0}, {0, -3, 0}, {5, 0, 0}} {
		s.Add(p)
	}
	for _, c := range []struct {
		features []float32
		want     float64
	}{
		{[]float32{4, 0, 0}, 1.0 / 3},
		{[]float32{1, -1, 0}, 1 - math.Sqrt(0.5)},
		{[]float32{0, 0, 2}, 1},
		{[]float32{0, 0, 0}, 1},
		{[]float32{1, float32(math.NaN()), 0}, farthest},
		{[]float32{1, float32(math.Inf(-1)), 0}, farthest},
	} {
		if got := s.Distance(c.features); !(math.Abs(float64(got)-c.want) < 1e-6) {
			t.Errorf("%v: %v, want %v", c.features, got, c.want)
		}
	}
}

func TestManyFeaturesAreHashed(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	a, b := make([]float32, 50_000), make([]float32, 50_000)
	for i := range a {
		a[i], b[i] = r.Float32(), r.Float32() // their cosine is 3/4
	}
	var s novelty.Summary
	s.Add(a)
	read, err := novelty.Parse(s.Bytes(), len(a))
	if err != nil || len(s.Bytes()) != novelty.MaxBytes/novelty.MaxPrototypes {
		t.Fatalf("%d bytes: %v", len(s.Bytes()), err)
	}
	if d := read.Distance(b); d != s.Distance(b) || d < 0.2 || d > 0.3 {
		t.Errorf("distance %v, before writing %v, want about 0.25", d, s.Distance(b))
	}
}

func TestParseRejects(t *testing.T) {
	for name, c := range map[string]struct {
		b        []byte
		features int
	}{
		"empty": {nil, 2}, "short": {make([]byte, 5), 2}, "no features": {make([]byte, 4), 0}, "too many": {make([]byte, novelty.MaxPrototypes+1), 1},
	} {
		if _, err := novelty.Parse(c.b, c.features); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestNoveltyThreshold(t *testing.T) {
	for _, c := range []struct {
		accept       float64
		fewest, n, k int
	}{{0.95, 19, 19, 19}, {0.95, 19, 300, 286}, {0.9, 9, 99, 90}, {0.99, 99, 150, 150}} {
		distances := make([]float32, c.n)
		for i := range distances {
			distances[i] = float32(c.n - i)
		}
		if got := novelty.Threshold(distances, c.accept); got != float32(c.k) || novelty.Fewest(c.accept) != c.fewest {
			t.Errorf("%+v: threshold %v, fewest %d", c, got, novelty.Fewest(c.accept))
		}
	}
}
