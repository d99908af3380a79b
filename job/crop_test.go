package job_test

import (
	"testing"

	"convoy/internal/job/coding"
	"convoy/internal/text"
	"convoy/job"
)

func TestInJob(t *testing.T) {
	square := job.Input{Fit: job.FitCrop, Height: 32, Width: 32}
	for name, c := range map[string]struct {
		input  job.Input
		photos []float32 // nil: all images have 32×128 pixels
		want   string
	}{
		"ordinary":       {square, []float32{4.0 / 3, 1.5, 2.0 / 3, 1}, ""},
		"one panorama":   {square, []float32{1, 1, 1, 1, 1, 6}, ""},
		"wide and tall":  {square, []float32{4, 0.25}, "75 % of the length of the images"},
		"half":           {square, []float32{1, 2}, "50 % of the length of about 50 % of the images"},
		"one size":       {square, nil, "75 % of the length of the images"},
		"with a margin":  {job.Input{Fit: job.FitCrop, Height: 32, Width: 32, CropPct: 0.8}, nil, "80 % of the length of the images"},
		"a long input":   {job.Input{Fit: job.FitCrop, Height: 16, Width: 64}, nil, ""},
		"squares for it": {job.Input{Fit: job.FitCrop, Height: 16, Width: 64}, []float32{1}, "75 % of the length of the images"},
		"padded":         {job.Input{Fit: job.FitPad, Height: 32, Width: 32}, []float32{4}, ""},
		"squashed":       {job.Input{Height: 32, Width: 32}, nil, ""},
		"imported":       {job.Input{}, []float32{4}, "75 % of the length of the images"},
	} {
		r := job.Recipe{Input: c.input, Data: job.Data{Height: 32, Width: 128}}
		if c.photos != nil {
			r.Data.Width, r.Data.Photos.Side = 32, 37
		}
		lost := coding.CropLossInJob(r, func() []float32 { return c.photos })
		if got := text.If(lost != coding.CropLoss{}, lost.String()); got != text.If(c.want != "", "cuts off "+c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
