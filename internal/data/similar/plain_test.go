package similar

import (
	"bytes"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
)

// sea returns a tile with a faint swell and faint grain. The tiles have four mean brightnesses.
func sea(seed uint64) resize.Planes {
	random, swell := rand.New(rand.NewPCG(seed, 2)), resize.Planes{Pixels: make([]byte, 16*16), Channels: 1, Height: 16, Width: 16}
	for i := range swell.Pixels {
		swell.Pixels[i] = byte(60 + int(seed%4) + random.IntN(4))
	}
	m := resized(swell, 64, 64)
	for i := range m.Pixels {
		m.Pixels[i] += byte(random.IntN(3))
	}
	return m
}

func savedAgain(t *testing.T, m resize.Planes, quality int) (copied resize.Planes) {
	var file bytes.Buffer
	err := jpeg.Encode(&file, &image.Gray{Pix: m.Pixels, Stride: m.Width, Rect: image.Rect(0, 0, m.Width, m.Height)}, &jpeg.Options{Quality: quality})
	if err == nil {
		err = photo.Read(&copied, file.Bytes(), 1, "")
	}
	if err != nil {
		t.Fatal(err)
	}
	return copied
}

func named(images ...resize.Planes) (n Named) {
	for _, m := range images {
		n.Prints, n.Names = append(n.Prints, PrintOf(m)), append(n.Names, 0)
	}
	return n
}

func TestPlainCopiesAreFound(t *testing.T) {
	var images []resize.Planes
	var want []int32
	for i := range 40 {
		m := sea(uint64(i))
		images, want = append(images, m, savedAgain(t, allTurns[i%8].of(m), 92)), append(want, int32(2*i), int32(2*i))
	}
	if got := nearOf(t, images, make([]int32, len(images))...); !slices.Equal(got, want) {
		t.Errorf("groups %v", got)
	}
}

func TestErasedTexturesAreUndecided(t *testing.T) {
	images := []resize.Planes{sea(4), savedAgain(t, sea(4), 20), landscape(1)}
	groups, err := Find(t.Context(), named(images...).Prints, make([]int32, 3), func(i int) (resize.Planes, error) { return images[i], nil }, func(int) {})
	if err != nil || groups.Undecided != 2 || !slices.Equal(groups.Near, []int32{0, 1, 2}) {
		t.Errorf("%+v; %v", groups, err)
	}
}

func TestCopiesOfEarlierImagesAreRecognised(t *testing.T) {
	var earlier, copies, others []resize.Planes
	for i := range uint64(20) {
		earlier = append(earlier, sea(i), landscape(i))
		copies = append(copies, savedAgain(t, sea(i), 92), transpose.of(landscape(i)))
		others = append(others, sea(100+i), landscape(100+i))
	}
	matched := make([]bool, len(copies))
	err := RecogniseCopies(t.Context(), named(earlier...), named(slices.Concat(copies, others)...), func(was, is int, sure bool) {
		if sure && was != is {
			t.Errorf("image %d is taken for the earlier image %d", is, was)
		} else if was == is {
			matched[is] = true
		}
	})
	if err != nil || slices.Contains(matched, false) {
		t.Errorf("matched %v; %v", matched, err)
	}
}
