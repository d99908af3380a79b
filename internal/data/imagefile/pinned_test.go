package imagefile

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// TestPixelsArePinned fails if a new Go, or a new library, changes pixels that reach the digests of sets.
func TestPixelsArePinned(t *testing.T) {
	for name, want := range map[string]string{
		"420.jpg":         "262dcacf",
		"422.jpg":         "6af5070d",
		"444.jpg":         "0c6ea4ca",
		"cmyk.jpg":        "7040c68e",
		"grey.jpg":        "c212e2bd",
		"jpeg.tif":        "44b3979a",
		"lossy.webp":      "6156e516",
		"palette.gif":     "70660cbc",
		"palette.png":     "c702333f",
		"progressive.jpg": "262dcacf",
		"rgb.jpg":         "7040c68e",
	} {
		content, err := os.ReadFile(filepath.Join("testdata", "pinned", name))
		if err != nil {
			t.Fatal(err)
		}
		m, err := Decode(content, Options{Background: White})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := fmt.Sprintf("%08x", crc32.ChecksumIEEE(m.Pixels)); got != want {
			t.Errorf("%s has the checksum %s, want %s", name, got, want)
		}
	}
}

// The sets and models of releases 1 to 8 have the pixels of image/jpeg. If a later Go changes those, only this test may go.
func TestStandardFilesHaveThePixelsOfGo127(t *testing.T) {
	files := map[string][]byte{}
	paths, _ := filepath.Glob(filepath.Join("testdata", "pinned", "*.jpg")) // the pattern is valid
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files[path] = content
	}
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 100 {
		noise := image.NewNRGBA(image.Rect(0, 0, 1+r.IntN(40), 1+r.IntN(40)))
		for at := range noise.Pix {
			noise.Pix[at] = byte(r.IntN(2)*255) | byte(r.IntN(256)*(i%2)) // black and white overshoot most
		}
		var content bytes.Buffer
		if err := jpeg.Encode(&content, noise, &jpeg.Options{Quality: 1 + i}); err != nil {
			t.Fatal(err)
		}
		files[fmt.Sprint("noise ", i)] = content.Bytes()
	}
	for name, content := range files {
		got, errOwn := decodeStandard(content)
		want, errGo := jpeg.Decode(bytes.NewReader(content))
		if errOwn != nil || errGo != nil {
			t.Fatalf("%s: %v, %v", name, errOwn, errGo)
		}
		a, _ := Of(got, Options{}) // both are opaque
		b, _ := Of(want, Options{})
		if !bytes.Equal(a.Pixels, b.Pixels) {
			t.Errorf("%s has other pixels", name)
		}
	}
}
