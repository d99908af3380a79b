package data_test

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/internal/data/codec"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
)

// byPillow has the digests of the pixels that Pillow 13 reads from the files in testdata/photos.
var byPillow = map[string]string{
	"full":        "a56e995584b49304136c5f74f772805766c37660609304e42c9b69ee21dd1467",
	"half-width":  "112062f75b7cf55ab6679bcda4b9869b55a0109993da818635023efa172ebb0b",
	"half":        "e059b8b5735134ee1f49df53e8ccf12fb2bf5d1cf8b7d68a8791e6168fa893f6",
	"progressive": "e059b8b5735134ee1f49df53e8ccf12fb2bf5d1cf8b7d68a8791e6168fa893f6",
	"grey":        "427b5b7a14bcf6e78675bce974dab676f1b21413745626998e3aafc23464d667",
}

func sample(t testing.TB, name string) []byte {
	t.Helper()
	file, err := os.ReadFile(filepath.Join("testdata", "photos", name+".jpg"))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func encoded(t testing.TB, file []byte, side int) []byte {
	t.Helper()
	stored, err := photo.Encode(file, side, imagefile.None)
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

func decoded(t testing.TB, stored []byte) (m resize.Planes) {
	t.Helper()
	channels, height, width, err := photo.Shape(stored)
	if err == nil {
		err = photo.Decode(&m, stored, channels)
	}
	if err != nil || m.Height != height || m.Width != width {
		t.Fatalf("%d×%d pixels for the shape %d×%d: %v", m.Height, m.Width, height, width, err)
	}
	return m
}

// hills is a smooth image without symmetry.
func hills(channels, height, width int) (m resize.Planes) {
	m.Reshape(channels, height, width)
	new(resize.Scaler).Box(m, resize.Planes{Pixels: datafiles.Noise(3 * 7 * 9), Channels: 3, Height: 7, Width: 9}, resize.Box{Height: 7, Width: 9}, resize.Bicubic)
	return m
}

// fileOf returns a JPEG file of any size, with an orientation.
func fileOf(m resize.Planes, o imagefile.Orientation) []byte {
	file := new(codec.Codec).Compress(m, min(m.Height, m.Width))
	exif := fmt.Sprintf("\xff\xe1\x00\x22Exif\x00\x00MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00%c\x00\x00\x00\x00\x00\x00", o)
	return slices.Concat(file[:2], []byte(exif), file[2:])
}

// distance returns the root of the mean squared difference.
func distance(a, b []byte) float64 {
	sum := 0
	for i := range a {
		sum += (int(a[i]) - int(b[i])) * (int(a[i]) - int(b[i]))
	}
	return math.Sqrt(float64(sum) / float64(len(b)))
}

func TestSmallJPEGsKeepPillowsPixels(t *testing.T) {
	for name, want := range byPillow {
		file := sample(t, name)
		stored := encoded(t, append(file, "a video"...), 27)
		if got := digest.Of(decoded(t, stored).Pixels).String(); got != want {
			t.Errorf("%s: digest %s, want %s", name, got, want)
		}
		if len(stored) >= len(file) || bytes.Contains(stored, []byte("JFIF")) {
			t.Errorf("%s: %d bytes are stored of %d, want no metadata", name, len(stored), len(file))
		}
	}
}

func TestOtherSmallImagesLoseNothing(t *testing.T) {
	for _, m := range []resize.Planes{
		hills(3, 1, 1), hills(1, 1, 40), hills(3, 40, 1), hills(3, 200, 150),
		{Pixels: datafiles.Noise(3 * 64 * 64), Channels: 3, Height: 64, Width: 64},
	} {
		if got := decoded(t, photo.EncodePixels(m, 256)); !bytes.Equal(got.Pixels, m.Pixels) {
			t.Errorf("%d×%d×%d changed", m.Channels, m.Height, m.Width)
		}
	}
	for _, file := range [][]byte{sample(t, "cmyk"), fileOf(hills(3, 30, 50), 6), datafiles.Grey(t, 5, 9, 77)} {
		var want, got resize.Planes
		if err := photo.Read(&want, file, 3, imagefile.None); err != nil {
			t.Fatal(err)
		}
		if err := photo.Decode(&got, encoded(t, file, 256), 3); err != nil || got.Height != want.Height || !bytes.Equal(got.Pixels, want.Pixels) {
			t.Errorf("%d×%d changed: %v", want.Height, want.Width, err)
		}
	}
}

// The sides make the decoder use blocks of 8, 4, 2 and 1 pixels. imagefile is the reference.
func TestReducedPhotosAreUpright(t *testing.T) {
	var all []byte
	for o, side := range []int{1: 161, 100, 80, 40, 39, 20, 19, 10} {
		if o == 0 {
			continue
		}
		file := fileOf(hills(3-o/7*2, 171, 229), imagefile.Orientation(o))
		full, err := imagefile.Decode(file, imagefile.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var want resize.Planes
		height, width := codec.Size(full.Height, full.Width, side)
		want.Reshape(full.Channels, height, width)
		source := resize.Planes{Pixels: full.Pixels, Channels: full.Channels, Height: full.Height, Width: full.Width}
		new(resize.Scaler).Box(want, source, resize.Box{Height: full.Height, Width: full.Width}, resize.Bicubic)
		stored := encoded(t, file, side)
		got := decoded(t, stored)
		if min(got.Height, got.Width) != side || got.Height != height || distance(got.Pixels, want.Pixels) > 5 {
			t.Errorf("orientation %d, side %d: %d×%d, off by %.1f", o, side, got.Height, got.Width, distance(got.Pixels, want.Pixels))
		}
		if _, err := jpeg.Decode(bytes.NewReader(stored)); err != nil {
			t.Errorf("side %d: %v", side, err)
		}
		all = slices.Concat(all, stored, got.Pixels)
	}
	rings := resize.Planes{Pixels: datafiles.Rings(3, 170, 190), Channels: 3, Height: 170, Width: 190}
	all = slices.Concat(all, photo.EncodePixels(rings, 165), photo.EncodePixels(rings, 50), photo.EncodePixels(hills(3, 20, 30), 20))
	const golden = "67087ca6dc4a74f29f14fe0094028c25d1860268c141b35a28f42dd13cb1502e"
	if got := digest.Of(all).String(); got != golden {
		t.Errorf("digest %s, want %s", got, golden)
	}
}

func TestNoiseStaysWithinTheLimit(t *testing.T) {
	m := resize.Planes{Pixels: datafiles.Noise(3 * 256 * 512), Channels: 3, Height: 256, Width: 512}
	if stored := photo.EncodePixels(m, 256); len(stored) > 50_000 || len(stored) < 30_000 || decoded(t, stored).Width != 512 {
		t.Errorf("%d bytes, want nearly 50,000", len(stored))
	}
}

func TestBrokenFilesAreExplained(t *testing.T) {
	file := sample(t, "half")
	if _, err := photo.Encode(file[:len(file)-40], 16, imagefile.None); err == nil || !strings.Contains(err.Error(), "download it again") {
		t.Errorf("a cut file: %v", err)
	}
	if _, err := photo.Encode(datafiles.PNG(t, image.NewNRGBA(image.Rect(0, 0, 2, 2))), 16, imagefile.None); err == nil || !strings.Contains(err.Error(), "transparent") {
		t.Errorf("a transparent file: %v", err)
	}
}

// checkDamaged: the result must not depend on what a codec has decoded before.
func checkDamaged(t *testing.T, used *codec.Codec, stored []byte) {
	var got, want resize.Planes
	if err := used.Decode(&got, stored); err == nil {
		if err := new(codec.Codec).Decode(&want, stored); err != nil || !bytes.Equal(got.Pixels, want.Pixels) {
			t.Fatalf("%q gives other pixels in a new codec: %v", stored, err)
		}
	}
	if len(got.Pixels) > 3*8*64*len(stored) {
		t.Fatalf("%d bytes took %d of pixels", len(stored), len(got.Pixels))
	}
}

func storedSamples(t testing.TB) [][]byte {
	return [][]byte{encoded(t, sample(t, "half-width"), 27), encoded(t, sample(t, "progressive"), 27), photo.EncodePixels(hills(3, 9, 12), 9)}
}

func TestDamagedBytes(t *testing.T) {
	used := new(codec.Codec)
	for _, stored := range storedSamples(t) {
		for i, v := range stored {
			if i > 200 && i%5 != 0 { // behind the tables
				continue
			}
			if err := used.Decode(new(resize.Planes), stored[:i]); err == nil {
				t.Fatalf("%d of %d bytes are decoded", i, len(stored))
			}
			for _, stored[i] = range []byte{0, 0x3f, v ^ 1, 0xff} {
				checkDamaged(t, used, stored)
			}
			stored[i] = v
		}
	}
}

func FuzzPhotoDecode(f *testing.F) {
	for _, stored := range storedSamples(f) {
		f.Add(stored)
	}
	used := new(codec.Codec)
	f.Fuzz(func(t *testing.T, file []byte) {
		checkDamaged(t, used, file)
		if stored, err := photo.Encode(file, 6, imagefile.White); err == nil {
			decoded(t, stored)
		}
	})
}

func TestDecodingReusesMemory(t *testing.T) {
	c, m := new(codec.Codec), new(resize.Planes)
	for _, stored := range storedSamples(t) {
		if n := testenv.SteadyAllocs(func() { _ = c.Decode(m, stored) }); n > 0 {
			t.Errorf("%v allocations", n)
		}
	}
}

func BenchmarkPhoto(b *testing.B) {
	m := hills(3, 333, 500)
	for i, v := range datafiles.Noise(len(m.Pixels)) {
		m.Pixels[i] = m.Pixels[i]/8*7 + v/8
	}
	file := fileOf(m, 1)
	stored := encoded(b, file, 256)
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			encoded(b, file, 256)
		}
	})
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			decoded(b, stored)
		}
	})
}

// The sides make the decoder use blocks of 8, 4, 2 and 1 pixels.
func TestDraftsAreUpright(t *testing.T) {
	for i, side := range []int{100, 80, 43, 40, 22, 20, 10, 1} {
		file := fileOf(hills(3-i/7*2, 176, 232), imagefile.Orientation(i+1))
		h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
		var full, got, want resize.Planes
		if err := errors.Join(err, photo.Read(&full, file, 3, imagefile.None), photo.Draft(&got, file, h, side)); err != nil {
			t.Fatal(err)
		}
		shrunk := []int{1, 2, 4, 4, 8, 8, 8, 8}[i]
		want.Reshape(3, full.Height/shrunk, full.Width/shrunk)
		new(resize.Scaler).Box(want, full, resize.Box{Height: full.Height, Width: full.Width}, resize.Bicubic)
		if got.Height != want.Height || got.Width != want.Width || distance(got.Pixels, want.Pixels) > 5 {
			t.Errorf("orientation %d, side %d: %d×%d pixels, want %d×%d close to the whole photo's", i+1, side, got.Height, got.Width, want.Height, want.Width)
		}
	}
}

func TestPhotoPairs(t *testing.T) {
	m := resize.Planes{Pixels: datafiles.Noise(3 * 9 * 7), Channels: 3, Height: 9, Width: 7}
	reduced, fitted := photo.EncodePixels(hills(3, 60, 80), 20), photo.EncodeFitted(m)
	pair := photo.Join(reduced, fitted)
	first, second := photo.Parts(pair)
	if !bytes.Equal(first, reduced) || !bytes.Equal(decoded(t, second).Pixels, m.Pixels) || len(pair) != photo.JoinedSize(len(reduced), len(fitted)) {
		t.Error("a pair does not give its parts back")
	}
	if !bytes.Equal(decoded(t, pair).Pixels, decoded(t, reduced).Pixels) {
		t.Error("a pair is not decoded as its reduced photo")
	}
	if photo.CheckFitted(pair, 3, 9, 7) != nil || photo.CheckFitted(pair, 3, 7, 9) == nil || photo.CheckFitted(pair, 1, 9, 7) == nil {
		t.Error("the shape of the fitted photo is not checked")
	}
	const pairHead = 5 // the mark, and the length of the first photo
	for n := range pairHead + len(reduced) + 1 {
		if _, _, _, err := photo.Shape(pair[:n]); err == nil {
			t.Errorf("the first %d bytes of a pair are accepted", n)
		}
	}
}
