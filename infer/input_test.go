package infer

import (
	"bytes"
	"errors"
	"image"
	"image/color"
	"image/color/palette"
	"image/draw"
	"image/png"
	"io/fs"
	"os"
	"slices"
	"testing"

	"convoy/internal/job/card"
	"convoy/internal/system/failure"
	"convoy/internal/test/datafiles"
)

// Each type of image, also a part of one, gets the input of a PNG file with its pixels.
func TestImagesOfAnyType(t *testing.T) {
	at, part := image.Rect(-3, 5, 47, 45), image.Rect(2, 8, 41, 43)
	noise := image.NewNRGBA(at)
	noise.Pix = datafiles.Noise(len(noise.Pix))
	luma := image.NewYCbCr(at, image.YCbCrSubsampleRatio420)
	luma.Y, luma.Cb, luma.Cr = noise.Pix, noise.Pix[1:], noise.Pix[2:]
	opaque := image.NewRGBA(at)
	draw.Draw(opaque, at, luma, at.Min, draw.Src)
	images := []image.Image{noise, noise.SubImage(part), luma.SubImage(part), opaque.SubImage(part), struct{ image.Image }{noise}}
	for _, m := range []draw.Image{
		image.NewRGBA(part), image.NewRGBA64(part), image.NewNRGBA64(part), image.NewGray(part), image.NewGray16(part), image.NewAlpha(part), image.NewPaletted(part, palette.WebSafe),
	} {
		draw.Draw(m, part, noise, part.Min, draw.Src)
		images = append(images, m)
	}
	m := patternsModel(Options{})
	for _, img := range images {
		bounds := img.Bounds()
		var eight draw.Image = image.NewNRGBA(bounds)
		switch img.(type) {
		case *image.Gray, *image.Gray16:
			eight = image.NewGray(bounds)
		}
		for i := range bounds.Dx() * bounds.Dy() {
			x, y := bounds.Min.X+i%bounds.Dx(), bounds.Min.Y+i/bounds.Dx()
			eight.Set(x, y, img.At(x, y))
		}
		a, want := got(m.Prepare(t.Context(), Image(img))), got(m.Prepare(t.Context(), Bytes(datafiles.PNG(t, eight))))
		if !slices.Equal(a.Values(), want.Values()) || a.Image() != want.Image() {
			t.Errorf("%T of %v is not its PNG file", img, bounds)
		}
	}
	file := got(os.ReadFile(patternImages[1]))
	if a, want := got(m.Predict(t.Context(), got(png.Decode(bytes.NewReader(file))))), got(m.PredictBytes(t.Context(), file)); !slices.Equal(a.Scores, want.Scores) {
		t.Errorf("scores %v, of the file %v", a.Scores, want.Scores)
	}
}

func TestBadImages(t *testing.T) {
	m, photo := patternsModel(Options{MaxPixels: 150 * 200}), got(os.ReadFile(patternImages[0]))
	for name, c := range map[string]struct {
		source Source
		want   error
	}{
		"nothing":             {Source{}, ErrNotImage},
		"nil":                 {Image(nil), ErrNotImage},
		"no pixels":           {Image(image.NewGray(image.Rectangle{})), ErrNotImage},
		"too few pixels":      {Image(&image.Gray{Stride: 9, Rect: image.Rect(0, 0, 9, 9)}), ErrNotImage},
		"text":                {Bytes([]byte("a cat")), ErrNotImage},
		"half a file":         {Bytes(photo[:len(photo)/2]), ErrNotImage},
		"a folder":            {File("testdata"), ErrNotImage},
		"no file":             {File("absent.png"), fs.ErrNotExist},
		"at the limit":        {Image(image.NewGray(image.Rect(0, 0, 150, 200))), nil},
		"above it":            {Image(image.NewGray(image.Rect(0, 0, 151, 200))), ErrTooLarge},
		"only a large header": {Bytes([]byte("P5 151 200 255\n")), ErrTooLarge},
		"a long side":         {Bytes([]byte("P5 20000 1 255\n")), ErrTooLarge},
		"endless":             {Image(image.White), ErrTooLarge},
	} {
		if _, err := m.Prepare(t.Context(), c.source); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestOptionsChangeImages(t *testing.T) {
	clearWith := func(c color.NRGBA) Source {
		m := image.NewNRGBA(image.Rect(0, 0, 9, 9))
		m.SetNRGBA(4, 4, c)
		return Image(m)
	}
	dark, light := clearWith(color.NRGBA{A: 255}), clearWith(color.NRGBA{255, 255, 255, 255})
	for _, c := range []struct {
		o       Options
		source  Source
		changes string
		white   bool
	}{
		{Options{}, dark, "put on white", true},
		{Options{}, light, "put on black", false},
		{Options{Background: "black"}, dark, "put on black", false},
		{Options{Background: "white", Invert: true}, light, "put on white", false},
	} {
		m := changedModel(c.o, func(c *card.Card) { c.Input.Background = card.BackgroundAuto })
		in := got(m.Prepare(t.Context(), c.source))
		if changes, corner := in.Image().Changes.String(), in.Values()[0]; changes != c.changes || corner > 0 != c.white {
			t.Errorf("%+v: %q, and the corner is %v", c.o, changes, corner)
		}
	}
}

func TestSeen(t *testing.T) {
	for want, change := range map[image.Rectangle]func(*card.Input){
		image.Rect(120, 0, 360, 240):   func(*card.Input) {},
		image.Rect(180, 60, 300, 180):  func(in *card.Input) { in.CropPct = 0.5 },
		image.Rect(0, -120, 480, 360):  func(in *card.Input) { in.Fit = "pad" },
		image.Rect(-48, -24, 528, 264): func(in *card.Input) { in.Fit, in.Height, in.Width, in.Pad = "squash", 20, 20, 2 },
		image.Rect(200, 0, 280, 240):   func(in *card.Input) { in.Centre = [2]int{30, 10} },
		image.Rect(160, 40, 320, 200):  func(in *card.Input) { in.Reduce, in.CropPct = card.Reduction{}, 0.666 },
		image.Rect(120, 60, 360, 180):  func(in *card.Input) { in.Reduce, in.Stored, in.CropPct = card.Reduction{}, [2]int{32, 32}, 0.5 },
	} {
		m := changedModel(Options{}, func(c *card.Card) {
			c.Input.CropPct, c.Input.Reduce = 1, card.ReductionTo(30)
			change(&c.Input)
		})
		if seen := got(m.Prepare(t.Context(), Image(image.NewGray(image.Rect(0, 0, 480, 240))))).Image().Seen; seen != want {
			t.Errorf("%v is seen, want %v", seen, want)
		}
	}
}

// Any file gets an answer or one of the two errors, with each way of preparing it.
func FuzzPrepare(f *testing.F) {
	for _, header := range []string{"P5 1 1 255\n", "P5 1 3000 255\n", "P6 1000 1 255\n", "P5 2 70 255\n"} {
		f.Add(append([]byte(header), datafiles.Noise(3000)...))
	}
	f.Add(got(os.ReadFile(patternImages[0])))
	f.Add(got(os.ReadFile(patternImages[1])))
	var models []*Model
	for _, change := range []func(*card.Input){
		func(*card.Input) {},
		func(in *card.Input) { in.Centre = [2]int{30, 10} },
		func(in *card.Input) { in.Reduce, in.Fit = card.Reduction{}, "pad" },
		func(in *card.Input) { in.Reduce, in.WidthFirst = card.Reduction{}, true },
	} {
		models = append(models, changedModel(Options{Threads: 1, MaxPixels: 1 << 16}, func(c *card.Card) { change(&c.Input) }))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		for i, m := range models {
			a, err := m.PredictBytes(t.Context(), file)
			_, panicked := errors.AsType[*failure.PanicError](err)
			if panicked || err == nil && a.Image.Seen.Empty() || err != nil && errors.Is(err, ErrNotImage) == errors.Is(err, ErrTooLarge) {
				t.Errorf("model %d: %+v, %v", i, a.Image, err)
			}
		}
	})
}
