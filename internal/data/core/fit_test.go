package core

import (
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
	"convoy/job"
)

// rings are photos of several proportions.
type rings struct{ photographs }

var ringSizes = [][2]int{{83, 131}, {131, 83}, {20, 21}, {50, 50}, {37, 200}, {61, 64}}

func (rings) Photo(i int, p *Photo) int {
	p.Height, p.Width = ringSizes[i][0], ringSizes[i][1]
	p.Pixels = datafiles.Rings(3, p.Height, p.Width)
	return i
}

// The digests are those of timm 1.0's transforms_imagenet_eval, with the crop modes center, border
// and squash.
func TestFitIsTimms(t *testing.T) {
	for fit, want := range map[string]string{
		job.FitCrop:   "4fea9d4180fe9dcd241ddf4cd71efa4b8948d816f83af0166a72b2575bbcef15",
		job.FitPad:    "8f6fdb1be9703d40a6ceaeb91cd5c1add80e91475fb95ae7540a5207e10f3442",
		job.FitSquash: "dec2fe543031926352bddbb20c72a53a584410fe20dababb370e2a41fca3c8c3",
	} {
		var all []byte
		for _, in := range []job.Input{
			{Height: 32, Width: 32, CropPct: 0.875, Filter: job.FilterBicubic},
			{Height: 28, Width: 28, CropPct: 0.8},
			{Height: 24, Width: 40, CropPct: 0.95, Filter: job.FilterBicubic},
			{Height: 40, Width: 24},
		} {
			in.Fit, in.Normalize = fit, job.NormalizeUnit
			p := prepared(t, Manifest{Channels: 3, Height: 9, Width: 9}, in, job.Augment{})
			images := make([]float32, len(ringSizes)*p.Len())
			p.Evaluate(rings{}, []int{0, 1, 2, 3, 4, 5}, images, make([]int32, len(ringSizes)))
			for _, v := range images {
				all = append(all, byte(math.Round(float64(v)*255)))
			}
		}
		if got := digest.Of(all).String(); got != want {
			t.Errorf("%s: digest %s, want %s", fit, got, want)
		}
	}
}

func TestFitImagesOfOneSize(t *testing.T) {
	var split Split = photographs{4, 8}
	p := prepared(t, photographs{4, 8}.manifest(), job.Input{Height: 4, Width: 4, Fit: job.FitCrop, Normalize: job.NormalizeUnit}, job.Augment{})
	pixels, got, labels := make([]byte, 3*4*8), make([]float32, p.Len()), make([]int32, 1)
	split.Example(3, pixels)
	indices := []int{3}
	if n := testenv.SteadyAllocs(func() { p.Evaluate(split, indices, got, labels) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
	for i, v := range got {
		if want := float32(pixels[i/4*8+2+i%4]) / 255; v != want {
			t.Fatalf("value %d is %v, want %v from the middle columns", i, v, want)
		}
	}
}

func TestCentreBetweenTwoPixels(t *testing.T) {
	for rounding, want := range map[string]float32{job.RoundEven: 2, job.RoundDown: 1} {
		in := job.Input{Height: 1, Width: 1, Fit: job.FitCrop, CropRounding: rounding, Normalize: job.NormalizeRange, High: 255}
		got := []float32{0}
		prepared(t, Manifest{Channels: 1, Height: 1, Width: 4}, in, job.Augment{}).Image([]byte{0, 1, 2, 3}, got)
		if got[0] != want {
			t.Errorf("%s takes pixel %v of four, want %v", rounding, got[0], want)
		}
	}
}

func TestBorderHasTheMeanColour(t *testing.T) {
	for _, order := range []string{job.OrderRGB, job.OrderBGR} {
		in := job.Input{Height: 2, Width: 1, Fit: job.FitBorder, Order: order, Normalize: job.NormalizeCustom}
		got := make([]float32, 6)
		EvaluationOf(job.Data{Channels: 3, Height: 1, Width: 1}, in, []float64{0.2, 0.4, 1}, []float64{1, 1, 1}).Image([]byte{0, 0, 0}, got)
		if want := [6]float32{-0.2, 0, -0.4, 0, -1, 0}; [6]float32(got) != want {
			t.Errorf("%s: a black pixel above a bar gives %v, want %v", order, got, want)
		}
	}
}

func TestOrderAndOwnMoments(t *testing.T) {
	caffe := job.Input{Normalize: job.NormalizeCustom, Mean: [3]float32{104. / 255, 117. / 255, 123. / 255}, Std: [3]float32{1. / 255, 1. / 255, 1. / 255}}
	for in, want := range map[job.Input][]float32{
		caffe:                              {10 - 104, 100 - 117, 200 - 123},
		{Normalize: job.NormalizeImageNet}: {(10./255 - 0.406) / 0.225, (100./255 - 0.456) / 0.224, (200./255 - 0.485) / 0.229},
	} {
		in.Height, in.Width, in.Fit, in.Order = 1, 1, job.FitCrop, job.OrderBGR
		got := make([]float32, 3)
		prepared(t, Manifest{Channels: 3, Height: 1, Width: 1}, in, job.Augment{}).Image([]byte{200, 100, 10}, got)
		if !slices.EqualFunc(got, want, func(a, b float32) bool { return math.Abs(float64(a-b)) < 1e-4 }) {
			t.Errorf("%s: %v, want %v", in.Normalize, got, want)
		}
	}
}
