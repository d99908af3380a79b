package data

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
)

func TestDecodeImage(t *testing.T) {
	grey16 := image.NewGray16(image.Rect(0, 0, 1, 1))
	rgb16 := image.NewNRGBA64(image.Rect(0, 0, 1, 1))
	palette := image.NewPaletted(image.Rect(0, 0, 2, 1), color.Palette{color.NRGBA{1, 2, 3, 255}, color.NRGBA{4, 5, 6, 255}})
	palette.Pix[1] = 1
	clear := image.NewPaletted(image.Rect(0, 0, 1, 1), color.Palette{color.NRGBA{1, 2, 3, 128}})
	whole := datafiles.Colour(t, color.NRGBA{7, 8, 9, 255})
	for name, c := range map[string]struct {
		file []byte
		want string // the pixels, or the error
	}{
		"grey":        {datafiles.Grey(t, 1, 2, 9), "1×2 grey [9 9]"},
		"RGB":         {whole, "1×1 RGB [7 8 9]"},
		"palette":     {datafiles.PNG(t, palette), "1×2 RGB [1 4 2 5 3 6]"},
		"alpha":       {datafiles.Colour(t, color.NRGBA{7, 8, 9, 254}), "transparent pixels"},
		"clear":       {datafiles.PNG(t, clear), "transparent pixels"},
		"16-bit grey": {datafiles.PNG(t, grey16), "16-bit values"},
		"16-bit RGB":  {datafiles.PNG(t, rgb16), "16-bit values"},
		"text":        {[]byte("a note"), "text file"},
		"empty":       {nil, "empty"},
		"truncated":   {whole[:len(whole)-20], "ends too early"},
		"damaged":     {bytes.Replace(whole, []byte("IDAT"), []byte("IDAU"), 1), "checksum"},
		"huge":        {datafiles.PNG(t, image.NewGray(image.Rect(0, 0, 1, imagefile.MaxSide+1))), "make it smaller"},
		"CMYK":        {cmykFile(), "8×8 RGB " + fmt.Sprint(bytes.Repeat([]byte{64}, 3*64))},
	} {
		t.Run(name, func(t *testing.T) {
			pixels, channels, height, width, err := DecodeImage(c.file)
			if err != nil {
				datafiles.CheckError(t, err, []string{c.want})
			} else if got := fmt.Sprint(dataset.Shape{Channels: channels, Height: height, Width: width}, " ", pixels); got != c.want {
				t.Errorf("decoded as %s, want %s", got, c.want)
			}
		})
	}
}

// cmykFile is a JPEG of one block in four components, all of them in the middle
// of the range. The encoder of image/jpeg writes none.
func cmykFile() []byte {
	segment := func(marker byte, body ...byte) []byte {
		return append([]byte{0xff, marker, 0, byte(len(body) + 2)}, body...)
	}
	return slices.Concat([]byte{0xff, 0xd8},
		segment(0xee, append([]byte("Adobe"), 0, 100, 0, 0, 0, 0, 0)...),
		segment(0xdb, append([]byte{0}, bytes.Repeat([]byte{1}, 64)...)...),
		segment(0xc0, 8, 0, 8, 0, 8, 4, 1, 0x11, 0, 2, 0x11, 0, 3, 0x11, 0, 4, 0x11, 0),
		segment(0xc4, 0x00, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0), // DC: one code of one bit, difference 0
		segment(0xc4, 0x10, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0), // AC: one code of one bit, end of block
		segment(0xda, 4, 1, 0, 2, 0, 3, 0, 4, 0, 0, 63, 0), []byte{0x00, 0xff, 0xd9})
}

func readTestdata(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestDecodePhoto pins the pixels of a JPEG file, which decoders may round
// differently: they are the same on every kind of processor.
func TestDecodePhoto(t *testing.T) {
	pixels, channels, height, width, err := DecodeImage(readTestdata(t, "photo.jpg"))
	if err != nil || channels != 3 || height != 32 || width != 32 {
		t.Fatalf("%d×%d×%d, %v", channels, height, width, err)
	}
	const want = "dc3b9a049b78388b6f64a0169788b646ee3b8d92384ff6e31859ee34082c3cb4"
	if got := digest.Of(pixels).String(); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

// FuzzDecodeImage checks that no input makes the decoder fail otherwise than by
// an error, and that it returns as many bytes as it says.
func FuzzDecodeImage(f *testing.F) {
	f.Add(datafiles.Grey(f, 2, 3, 1))
	f.Add(datafiles.Colour(f, color.NRGBA{1, 2, 3, 255}))
	var b bytes.Buffer
	if err := jpeg.Encode(&b, image.NewGray(image.Rect(0, 0, 9, 9)), nil); err != nil {
		f.Fatal(err)
	}
	f.Add(b.Bytes())
	f.Add(readTestdata(f, "photo.jpg"))
	f.Fuzz(func(t *testing.T, file []byte) {
		pixels, channels, height, width, err := DecodeImage(file)
		if err == nil && (len(pixels) != channels*height*width || len(pixels) == 0) {
			t.Errorf("%d pixels of %d×%d×%d", len(pixels), channels, height, width)
		}
	})
}
