package similar

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/data/resize"
)

const partSide = 160

// part shows a striped part in front of a fixed camera, with this many levels of the sensor's noise.
// Its scratch is at a column, unless that is 0.
func part(exposure uint64, noise, scratch int) (m resize.Planes) {
	random := rand.New(rand.NewPCG(exposure, 1))
	m.Reshape(1, partSide, partSide)
	for i := range m.Pixels {
		y, x, level := i/partSide, i%partSide, 190
		if y%50 < 12 || x < 15 {
			level = 40
		} else if scratch > 0 && x == scratch && y > 70 && y < 82 {
			level = 110
		}
		m.Pixels[i] = byte(level + random.IntN(noise+1))
	}
	return m
}

func recompressed(t *testing.T, m resize.Planes) resize.Planes { return savedAgain(t, m, 60) }

func TestDifferentPartsAreNotDuplicates(t *testing.T) {
	brighter := func(by byte) resize.Planes {
		m := part(0, 0, 0)
		for i := range m.Pixels {
			m.Pixels[i] += by
		}
		return m
	}
	for name, c := range map[string]struct {
		images []resize.Planes
		want   []int32
	}{
		"scratches": {[]resize.Planes{part(0, 0, 0), part(0, 0, 60), part(0, 0, 90)}, []int32{0, 1, 2}},
		"exposures": {[]resize.Planes{part(1, 7, 0), part(2, 7, 0), part(3, 7, 0)}, []int32{0, 1, 2}},
		"copies": {
			[]resize.Planes{part(1, 7, 0), part(2, 7, 60), recompressed(t, part(2, 7, 60)), resized(part(1, 7, 0), 120, 120)},
			[]int32{0, 1, 1, 0},
		},
		"a copy without grain": {[]resize.Planes{recompressed(t, part(1, 7, 0)), part(1, 7, 0), part(2, 7, 0)}, []int32{0, 0, 2}},
		"a chain":              {[]resize.Planes{brighter(0), brighter(2), brighter(4), brighter(6), brighter(8)}, []int32{0, 0, 2, 2, 4}},
	} {
		var prints []Print
		for _, m := range c.images {
			prints = append(prints, PrintOf(m))
		}
		if _, ok := alike(&prints[0], &prints[1], uprightTurns); !ok {
			t.Errorf("%s: the thumbnails already differ", name)
		}
		groups, err := FindByFirstRules(t.Context(), prints, make([]int32, len(prints)), func(i int) (resize.Planes, error) { return c.images[i], nil })
		if err != nil || !slices.Equal(groups.Near, c.want) {
			t.Errorf("%s: groups %v by the first rules, want %v; %v", name, groups.Near, c.want, err)
		}
		if name == "a chain" || name == "a copy without grain" { // which could be that of either exposure
			c.want = make([]int32, len(prints))
		}
		if got := nearOf(t, c.images, make([]int32, len(prints))...); !slices.Equal(got, c.want) {
			t.Errorf("%s: groups %v, want %v", name, got, c.want)
		}
	}
}

func TestOtherPartsAreNotRecognised(t *testing.T) {
	var batches [2]Named
	for i := range 40 {
		b := &batches[i%2]
		b.Prints, b.Names = append(b.Prints, PrintOf(part(uint64(i), 7, 0))), append(b.Names, 0)
	}
	matches := map[bool]int{}
	err := Recognise(t.Context(), batches[0], batches[1], func(_, _ int, sure bool) { matches[sure]++ })
	if err != nil || matches[true] > 0 || matches[false] == 0 {
		t.Errorf("matches by whether they are sure: %v; %v", matches, err)
	}
}

func TestPlainImagesAreRecognisedAtAnotherSize(t *testing.T) {
	var sizes [2]Named
	for i := range 20 {
		n, side := &sizes[i%2], 30+i%2*10
		m := resize.Planes{Pixels: bytes.Repeat([]byte{byte(i / 2 * 5)}, side*side), Channels: 1, Height: side, Width: side}
		n.Prints, n.Names = append(n.Prints, PrintOf(m)), append(n.Names, 0)
	}
	right := make([]bool, 10)
	err := Recognise(t.Context(), sizes[0], sizes[1], func(was, is int, sure bool) { right[was] = sure && was == is })
	if err != nil || slices.Contains(right, false) {
		t.Errorf("recognised %v; %v", right, err)
	}
}
