package augment

import (
	"math"
	"os"
	"slices"
	"testing"

	"convoy/internal/data/resize"
	"convoy/internal/numeric/rng"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// testdata/trivial.bin has what torchvision's TrivialAugmentWide makes of this image as a Pillow
// image, with bilinear interpolation: each operation at strength 8, negative. Pillow rounds down
// where we round to the nearest.
func TestTrivialIsTorchvisions(t *testing.T) {
	const size = 3 * 16 * 18
	want, err := os.ReadFile("testdata/trivial.bin")
	if err != nil {
		t.Fatal(err)
	}
	g := New(job.Augment{}, 3, 16, 18, 1, nil)
	for op := range operations {
		w := &Work{Image: make([]byte, size), Other: make([]byte, size)}
		for i := range w.Image {
			w.Image[i] = byte(30 + (i*i/7+i*3)%200)
		}
		g.operate(w, change{op, 8, true}, wide(strongest), sampling{})
		for i, v := range want[int(op)*size:][:size] {
			if d := int(w.Image[i]) - int(v); d < -1 || d > 1 {
				t.Fatalf("operation %d: pixel %d is %d, want %d", op, i, w.Image[i], v)
			}
		}
	}
}

// Half a turn reverses each channel, however many there are.
func TestHalfTurn(t *testing.T) {
	for channels := 1; channels <= 5; channels++ {
		g := New(job.Augment{}, channels, 3, 4, 1, nil)
		w := &Work{Image: datafiles.Noise(channels * 12)}
		want := slices.Clone(w.Image)
		g.eachChannel(want, slices.Reverse)
		if g.warp(w, g.rotation(180), sampling{}); !slices.Equal(w.Image, want) {
			t.Errorf("%d channels: %v, want %v", channels, w.Image, want)
		}
	}
}

// The means are those of 5,000 boxes of torchvision's RandomResizedCrop.
func TestBoxes(t *testing.T) {
	const n, height, width = 5000, 250, 333
	g := New(job.Augment{ResizedCrop: 0.08}, 3, 8, 8, 1, nil)
	var mean [4]float64
	for i := range n {
		b := g.Box(i%3, i, height, width)
		if b.Top < 0 || b.Left < 0 || b.Top+b.Height > height || b.Left+b.Width > width || float64(b.Height*b.Width) < 0.078*height*width {
			t.Fatalf("box %+v", b)
		}
		for k, v := range []int{b.Top, b.Left, b.Height, b.Width} {
			mean[k] += float64(v) / n
		}
	}
	for k, want := range []float64{34.2, 73.0, 181.0, 188.0} {
		if math.Abs(mean[k]-want) > 3 {
			t.Errorf("mean top, left, height and width %.1f: want %v at %d", mean, want, k)
		}
	}
	if got, want := g.Box(0, 0, 30, 900), (resize.Box{Left: 430, Height: 30, Width: 40}); got != want {
		t.Errorf("box %+v of a panorama, want its centre %+v", got, want)
	}
}

// Beta(α, α) has the mean 1/2 and the variance 1 ÷ (8α + 4).
func TestBeta(t *testing.T) {
	const n = 10000
	for _, alpha := range []float64{1e-40, 0.2, 1, 8} {
		s := rng.At(1, rng.Pair, 0, 0)
		var mean, variance float64
		for range n {
			v := beta(&s, alpha) - 0.5
			mean, variance = mean+v/n, variance+v*v/n
		}
		if !(math.Abs(mean) < 0.015 && math.Abs(variance*(8*alpha+4)-1) < 0.04) {
			t.Errorf("α = %v: mean %v, variance %v", alpha, mean+0.5, variance)
		}
	}
}
