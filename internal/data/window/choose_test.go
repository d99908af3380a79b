package window

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/data/imagefile"
	"convoy/internal/job/coding"
)

const side, files = 24, 40

// A pixel gives the value at a place of file i. picture runs from 0 to 1: noise with a bright bar.
type pixel func(r *rand.Rand, i, at int, picture float64) float64

// sampled returns the samples of a set. change may be nil.
func sampled(change func(i int, s *imagefile.Samples) imagefile.Depth, bands ...pixel) (images []Image) {
	r := rand.New(rand.NewPCG(1, 2))
	for i := range files {
		s, depth := imagefile.NewSamples(len(bands), side, side, 0, 1), imagefile.Floating
		for c, band := range s.Bands {
			for at := range band {
				picture := 0.4 * r.Float64()
				if at/side/6 == 1+i%2 {
					picture += 0.6
				}
				band[at] = float32(bands[c](r, i, at, picture))
			}
		}
		if change != nil {
			depth = change(i, s)
		}
		m := Sample(s, depth)
		m.Path, m.Label = fmt.Sprint(i), i%2
		images = append(images, m)
	}
	return images
}

func between(low, high float64) pixel {
	return func(_ *rand.Rand, _, _ int, picture float64) float64 { return low + picture*(high-low) }
}

// filled gives the first columns of every nth file a fill value.
func filled(p pixel, nth, columns int, fills ...float64) pixel {
	return func(r *rand.Rand, i, at int, picture float64) float64 {
		if i%nth == 0 && at%side < columns {
			return fills[i/nth%len(fills)]
		}
		return p(r, i, at, picture)
	}
}

// spots are bright pixels in one of a hundred places.
func spots(background, noise float64, bright func(r *rand.Rand) float64) pixel {
	return func(r *rand.Rand, _, _ int, _ float64) float64 {
		if r.IntN(100) == 0 {
			return bright(r)
		}
		return math.Round(background + noise*r.NormFloat64())
	}
}

// inverted marks every nth file as a 16-bit reader does. stored gives its stored values.
func inverted(nth int, dicom bool, stored func(v float32) float32) func(int, *imagefile.Samples) imagefile.Depth {
	return func(i int, s *imagefile.Samples) imagefile.Depth {
		if i%nth == 0 {
			s.Coding = coding.File{DICOM: dicom, Inverted: true, Mirror: math.MaxUint16}
			for at, v := range s.Bands[0] {
				s.Bands[0][at] = math.MaxUint16 - stored(v)
			}
		}
		return imagefile.Integers(16, false)
	}
}

func from(mirror float32) func(float32) float32 { return func(v float32) float32 { return mirror - v } }

func asCT(int, *imagefile.Samples) imagefile.Depth { return imagefile.Hounsfield }

func TestWhatDoesNotSetTheWindow(t *testing.T) {
	unit, twelve, same := between(0, 1), between(0, 4000), func(v float32) float32 { return v }
	masked := func(_ int, s *imagefile.Samples) imagefile.Depth {
		s.Masked = make([]bool, side*side)
		for at := range side {
			s.Masked[at], s.Bands[0][at] = true, float32(100*at)+s.Bands[0][at]
		}
		return imagefile.Floating
	}
	oneDeeper := func(r *rand.Rand, i, at int, picture float64) float64 {
		return map[bool]pixel{true: between(0, 65535), false: between(0, 1000)}[i == 7](r, i, at, picture)
	}
	for name, c := range map[string]struct {
		images []Image
		want   string
	}{
		"a fill in all files":   {sampled(nil, filled(unit, 1, 1, -9999)), "0:1 [-9999] [] "},
		"a fill in few files":   {sampled(nil, filled(unit, 20, 8, -3.4e38)), "0:1 [-3.4e+38] [] "},
		"mostly fill":           {sampled(nil, filled(twelve, 1, 22, 65535)), "0:4000 [65535] [] "},
		"two low fills":         {sampled(nil, filled(unit, 1, 2, -9999, -32768)), "0:1 [-32768 -9999] [] "},
		"a low and a high fill": {sampled(nil, filled(unit, 1, 2, -9999, 32767)), "0:1 [-9999 32767] [] "},
		"zero as a fill":        {sampled(nil, filled(between(280, 300), 2, 5, 0)), "280:300 [0] [] "},
		"a fill below air":      {sampled(asCT, filled(between(-1000, 1000), 4, 5, -2048)), "-1000:1000 [-2048] [] "},
		"a mask":                {sampled(masked, unit), "0:1 [] [] "},
		"three units":           {sampled(nil, twelve, between(280, 300), filled(unit, 1, 1, -9999)), "0:4000,280:300,0:1 [-9999] [] "},
		"one deeper file":       {sampled(nil, oneDeeper), "0:1000 [] [7] "},
		"MONOCHROME1":           {sampled(inverted(2, true, from(4095)), twelve), "0:4000,inverted=4095 [] [] "},
		"an inverted display":   {sampled(inverted(files, false, same), twelve), "0:4000,inverted=no [] [] 0:4000,inverted=4095"},
		"white is zero":         {sampled(inverted(2, false, from(4095)), twelve), "0:4000,inverted=4095 [] [] 0:4100,inverted=no"},
	} {
		if got := Choose(c.images); fmt.Sprint(got.Intensity, got.Fills, got.Odd, got.Other) != c.want {
			t.Errorf("%s: %q, want %q", name, fmt.Sprint(got.Intensity, got.Fills, got.Odd, got.Other), c.want)
		}
	}
}

func TestAGoodOutcomeKeepsThePercentiles(t *testing.T) {
	varied := func(r *rand.Rand) float64 { return 2000 + 38_000*r.Float64() }
	saturated := func(r *rand.Rand) float64 { return min(2*varied(r), math.MaxUint16) }
	twelve := between(0, 4000)
	brightClass := func(r *rand.Rand, i, _ int, picture float64) float64 {
		return map[bool]float64{true: 50_000, false: 100}[i == 7] + 100*picture
	}
	rareClass := sampled(nil, brightClass)
	rareClass[7].Label = 2
	for name, images := range map[string][]Image{
		"sparse":                 sampled(nil, spots(100, 5, varied)),
		"saturated spots":        sampled(nil, spots(100, 5, saturated)),
		"equal spots on noise":   sampled(nil, spots(100, 5, func(*rand.Rand) float64 { return 4000 })),
		"spots on zero":          sampled(nil, spots(0, 0, func(r *rand.Rand) float64 { return 30_000 + 1000*r.Float64() })),
		"an empty channel":       sampled(nil, between(0, 30_000), spots(100, 5, func(*rand.Rand) float64 { return 100 })),
		"a dimmer channel":       sampled(nil, between(0, 30_000), twelve),
		"a near fill":            sampled(nil, filled(twelve, 1, 2, -9999)),
		"constant air":           sampled(asCT, filled(between(-50, 100), 1, 8, -1000)),
		"metal":                  sampled(asCT, filled(between(-50, 100), 1, 1, 3071)),
		"only inverted files":    sampled(inverted(1, true, from(4095)), twelve),
		"rightly inverted files": sampled(inverted(2, false, from(math.MaxUint16)), twelve),
		"a rare bright class":    rareClass,
	} {
		got := Choose(images)
		if want := percentiles(pooled(images, allBands)); got.String() != want.String() || len(got.Fills)+len(got.Odd) > 0 || got.Other.Fixed() {
			t.Errorf("%s: %v with %v, %v and %v, want only %v", name, got.Intensity, got.Fills, got.Odd, got.Other, want)
		}
		if slices.Reverse(images); Choose(images).Intensity != got.Intensity {
			t.Errorf("%s: the order of the files changes the window", name)
		}
	}
}
