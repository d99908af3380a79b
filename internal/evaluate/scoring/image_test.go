package scoring

import (
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/infer"
	"convoy/internal/data/core"
)

// save writes an image of the size w×h whose pixels f gives.
func save(t *testing.T, name string, w, h int, f func(x, y int) color.Color) string {
	t.Helper()
	img := image.NewNRGBA(image.Rect(0, 0, w, h))
	for y := range h {
		for x := range w {
			img.Set(x, y, f(x, y))
		}
	}
	path := filepath.Join(t.TempDir(), name)
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if strings.HasSuffix(name, ".jpg") {
		err = jpeg.Encode(file, img, &jpeg.Options{Quality: 100})
	} else {
		err = png.Encode(file, img)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

// A predicted image has the network's input and answer.
type predicted struct {
	infer.ImageInfo
	infer.Answer
	Input []float32
}

func prepared(t *testing.T, tr *Network, path string, o infer.Options) (predicted, error) {
	m, err := tr.Model(o)
	if err != nil {
		return predicted{}, err
	}
	a, err := m.PredictFile(t.Context(), path)
	if err != nil {
		return predicted{}, err
	}
	in, err := m.Prepare(t.Context(), infer.File(path))
	if err != nil {
		return predicted{}, err
	}
	return predicted{in.Image(), a, in.Values()}, nil
}

// TestImageIsTheExample: a digit of the set, saved as a file, is the very input
// that training sees.
func TestImageIsTheExample(t *testing.T) {
	set := core.Digits()
	tr := mustOpen(t, write(t, "lenet-relu", set.Manifest))
	pixels := make([]byte, 28*28)
	set.Test.Example(4*set.Test.Len()/5, pixels)
	path := save(t, "four.png", 28, 28, func(x, y int) color.Color { return color.Gray{pixels[28*y+x]} })
	want := batchOf(t, tr, set, 5).Images[4*28*28:]
	for _, invert := range []bool{false, true} {
		p, err := prepared(t, tr, path, infer.Options{Invert: invert, AsIs: invert})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(p.Input, want) || p.Light != invert || p.Height != 28 || len(p.Input) != 28*28 {
			t.Errorf("invert %v: the image is not the example: %+v", invert, p)
		}
		for i := range want {
			want[i] = float32(255-pixels[i]) / 255
		}
	}
	if !tr.TrainedOnDark() {
		t.Error("digits are light on a dark ground")
	}
}

// TestInputOfTheRecipe: images and examples are resized, bordered and normalised
// as the recipe says, and never changed at random.
func TestInputOfTheRecipe(t *testing.T) {
	set := colourful(t)
	tr := mustOpen(t, write(t, "lenet-relu", set.Manifest, "input.resize=20x24", "input.pad=2", "input.normalize=dataset", "augment.flip=true", "augment.crop=3"))
	file := save(t, "a.png", 50, 40, func(x, y int) color.Color { return color.NRGBA{uint8(5 * x), uint8(6 * y), 7, 255} })
	for _, ask := range []func() error{
		func() error { _, err := prepared(t, tr, file, infer.Options{}); return err },
		func() error { _, err := tr.Evaluate(t.Context(), pool(t, 1), set, EvalOptions{}); return err },
	} {
		if err := ask(); err == nil || !strings.Contains(err.Error(), "normalised by the mean and deviation of data set colours") || !strings.Contains(err.Error(), "name it with --data") {
			t.Errorf("without the set: %v", err)
		}
	}
	if err := tr.SetManifest(set.Manifest); err != nil {
		t.Fatal(err)
	}
	b := batchOf(t, tr, set, 20)
	want := tr.Net.NewPass(pool(t, 1)).Evaluate(tr.Params, b)
	if e, err := tr.Evaluate(t.Context(), pool(t, 2), set, EvalOptions{}); err != nil || e.LossSum != want.Loss || e.Correct != want.Correct {
		t.Errorf("%+v, %v; training has %+v", e, err, want)
	}
	pixels := make([]byte, 3*32*32)
	set.Test.Example(3, pixels)
	example := save(t, "b.png", 32, 32, func(x, y int) color.Color {
		return color.NRGBA{pixels[32*y+x], pixels[1024+32*y+x], pixels[2048+32*y+x], 255}
	})
	p, err := prepared(t, tr, example, infer.Options{})
	if err != nil || len(p.Input) != 3*24*28 {
		t.Fatalf("%v: %+v", err, p)
	}
	if size := 3 * 24 * 28; !slices.Equal(p.Input, b.Images[3*size:4*size]) {
		t.Error("an example's image is not what the network is trained on")
	}
}

// TestImageModes: grey of colours by BT.601, colours of grey three times.
func TestImageModes(t *testing.T) {
	grey := mustOpen(t, write(t, "lenet-relu", core.Digits().Manifest))
	rgb := mustOpen(t, write(t, "lenet-relu", colourful(t).Manifest))
	colour := color.NRGBA{200, 100, 50, 255}
	coloured := save(t, "coloured.png", 28, 28, func(int, int) color.Color { return colour })
	p, err := prepared(t, grey, coloured, infer.Options{})
	if want := float32(124) / 255; err != nil || p.Input[0] != want || p.Input[783] != want {
		t.Errorf("a colour as grey is %v, %v; want %v", p.Input[0]*255, err, want*255)
	}
	p, err = prepared(t, rgb, coloured, infer.Options{}) // 28×28 grows to 32×32
	if err != nil {
		t.Fatal(err)
	}
	for channel, want := range []float32{200, 100, 50} {
		if got := p.Input[channel*32*32+17]; got != want/255 {
			t.Errorf("channel %d is %v, want %v", channel, got*255, want)
		}
	}
	p, err = prepared(t, rgb, save(t, "grey.jpg", 64, 48, func(int, int) color.Color { return color.Gray{99} }), infer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if v := p.Input; p.Height != 48 || p.Width != 64 || slices.Min(v) != float32(99)/255 || slices.Max(v) != float32(99)/255 {
		t.Errorf("a grey image has values from %v to %v", slices.Min(v)*255, slices.Max(v)*255)
	}
}

func TestImageRefuses(t *testing.T) {
	tr := mustOpen(t, write(t, "lenet-relu", core.Digits().Manifest))
	broken := filepath.Join(t.TempDir(), "broken.png")
	whole, err := os.ReadFile(save(t, "whole.png", 28, 28, func(x, y int) color.Color { return color.Gray{uint8(x * y)} }))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(broken, whole[:len(whole)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	text := filepath.Join(t.TempDir(), "text.png")
	if err := os.WriteFile(text, []byte("no picture"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"nowhere.png": "image nowhere.png: no such file",
		broken:        "damaged (png: invalid format: not enough pixel data): copy or download it again",
		text:          "a text file, not an image",
		t.TempDir():   "name an image file",
		save(t, "long.png", 1, 1<<14+1, func(int, int) color.Color { return color.Gray{1} }): "1×16385 pixels",
	} {
		if _, err := prepared(t, tr, path, infer.Options{}); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "image "+path) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}

func TestPredict(t *testing.T) {
	set := colourful(t)
	tr := mustOpen(t, write(t, "lenet-relu", set.Manifest))
	if err := tr.SetManifest(set.Manifest); err != nil {
		t.Fatal(err)
	}
	a, err := prepared(t, tr, save(t, "a.png", 32, 32, func(x, y int) color.Color { return color.NRGBA{uint8(8 * x), uint8(8 * y), 100, 255} }), infer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	b, err := prepared(t, tr, save(t, "b.png", 32, 32, func(int, int) color.Color { return color.White }), infer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	all := [][]infer.Class{a.Answer.Leading(10), b.Answer.Leading(10)}
	for i, p := range []predicted{a, b} {
		_, v, err := tr.Net.Observe(pool(t, 1), tr.Params, p.Input, "11")
		if err != nil {
			t.Fatal(err)
		}
		sum := 0.0
		for k, c := range all[i] {
			sum += c.Probability
			if k > 0 && c.Probability > all[i][k-1].Probability {
				t.Errorf("image %d: %v after %v", i, c, all[i][k-1])
			}
			if c.Name != set.Manifest.ClassNames[c.Index] {
				t.Errorf("image %d: class %d is named %q", i, c.Index, c.Name)
			}
			// Probabilities stand to each other as the exponentials of the logits.
			want := math.Exp(float64(v[c.Index] - v[all[i][0].Index]))
			if got := c.Probability / all[i][0].Probability; math.Abs(got-want) > 1e-5 {
				t.Errorf("image %d, class %d: %v of the first's probability, want %v", i, c.Index, got, want)
			}
		}
		if math.Abs(sum-1) > 1e-12 || len(all[i]) != 10 {
			t.Errorf("image %d: %d classes, probabilities of %v together", i, len(all[i]), sum)
		}
	}
}
