package similar

import (
	"math/rand/v2"
	"testing"

	"convoy/internal/data/resize"
	"convoy/internal/test/skip"
)

func TestManyImagesAlike(t *testing.T) {
	skip.Long(t)
	const each = 500
	random := rand.New(rand.NewPCG(1, 2))
	var images []resize.Planes
	image := func(pixel func(i int) int) Print {
		m := resize.Planes{Pixels: make([]byte, 16*16), Channels: 1, Height: 16, Width: 16}
		for i := range m.Pixels {
			m.Pixels[i] = byte(pixel(i))
		}
		images = append(images, m)
		return PrintOf(m)
	}
	var prints []Print
	for k := range each {
		prints = append(prints,
			image(func(i int) int { return i*i%200 + random.IntN(3) }), // one image with noise
			image(func(int) int { return k % 2 }),                      // two blank ones
			image(func(int) int { return random.IntN(256) }))
	}
	groups, err := Find(t.Context(), prints, make([]int32, len(prints)), func(i int) (resize.Planes, error) { return images[i], nil }, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	for i, first := range groups.Near {
		near, equal := []int{0, i % 6, i}[i%3], []int{i, i % 6, i}[i%3]
		if int(first) != near || int(groups.Equal[i]) != equal {
			t.Fatalf("image %d is near %d and equal to %d, want %d and %d", i, first, groups.Equal[i], near, equal)
		}
	}
}
