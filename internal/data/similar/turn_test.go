package similar

import (
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/data/resize"
)

// landscape returns smooth random colours.
func landscape(seed uint64) resize.Planes {
	random, knots := rand.New(rand.NewPCG(seed, 1)), resize.Planes{Pixels: make([]byte, 3*6*6), Channels: 3, Height: 6, Width: 6}
	for i := range knots.Pixels {
		knots.Pixels[i] = byte(random.Uint32())
	}
	return resized(knots, 50, 75)
}

func nearOf(t *testing.T, images []resize.Planes, labels ...int32) []int32 {
	t.Helper()
	var prints []Print
	for _, m := range images {
		prints = append(prints, PrintOf(m))
	}
	groups, err := Find(t.Context(), prints, labels, func(i int) (resize.Planes, error) { return images[i], nil }, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	return groups.Near
}

func TestTurnsDiffer(t *testing.T) {
	var all []string
	for _, by := range allTurns {
		all = append(all, string(by.of(resize.Planes{Pixels: []byte("abcdef"), Channels: 1, Height: 2, Width: 3}).Pixels))
	}
	if want := []string{"abcdef", "cbafed", "defabc", "fedcba", "adbecf", "daebfc", "cfbead", "fcebda"}; !slices.Equal(all, want) {
		t.Errorf("turns %q, want %q", all, want)
	}
}

func TestTurnedCopiesNeedOneLabel(t *testing.T) {
	images := []resize.Planes{landscape(1), landscape(2)}
	for _, by := range allTurns[1:] {
		height, width := by.size(40, 60)
		for _, copied := range []resize.Planes{by.of(images[1]), resized(by.of(images[1]), height, width)} {
			all := []resize.Planes{images[0], images[1], copied}
			if got := nearOf(t, all, 0, 0, 0); !slices.Equal(got, []int32{0, 1, 1}) {
				t.Errorf("turn %d: groups %v", by, got)
			}
			if got := nearOf(t, all, 0, 0, 1); got[2] != 2 {
				t.Errorf("turn %d with another label: groups %v", by, got)
			}
			prints := []Print{PrintOf(all[0]), PrintOf(all[1]), PrintOf(copied)}
			stored, err := FindByFirstRules(t.Context(), prints, []int32{0, 0, 1}, func(i int) (resize.Planes, error) { return all[i], nil })
			if err != nil || (stored.Near[2] == 1) != (by == mirror) {
				t.Errorf("turn %d with another label: groups %v by the first rules; %v", by, stored.Near, err)
			}
		}
	}
}

func TestSymmetricFiguresAreNotTurnedCopies(t *testing.T) {
	for name, level := range map[string]func(y, x int) int{
		"disc":     func(y, x int) int { return 200 * min(1, 60/(1+(y-12)*(y-12)+(x-20)*(x-20))) },
		"gradient": func(y, _ int) int { return 5 * y },
		"stripes":  func(y, _ int) int { return y / 6 % 2 * 200 },
	} {
		m := resize.Planes{Pixels: make([]byte, 48*48), Channels: 1, Height: 48, Width: 48}
		for i := range m.Pixels {
			m.Pixels[i] = byte(level(i/48, i%48))
		}
		if got := nearOf(t, []resize.Planes{m, transpose.of(m)}, 0, 0); got[1] != 1 {
			t.Errorf("%s: groups %v", name, got)
		}
	}
}
