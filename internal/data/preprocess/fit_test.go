package preprocess

import (
	"bytes"
	"testing"

	"convoy/internal/data/resize"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func TestGreyIsFittedLikeThreeEqualChannels(t *testing.T) {
	for _, fit := range []string{job.FitCrop, job.FitSquash, job.FitPad, job.FitBorder} {
		f := newFitter(job.Input{Height: 16, Width: 16, Fit: fit}, job.Data{Channels: 3}, []float64{0.2, 0.5, 0.8})
		for _, height := range []int{20, 45} {
			grey := resize.Planes{Pixels: datafiles.Noise(900), Channels: 1, Height: height, Width: 900 / height}
			got, want := make([]byte, 3*16*16), make([]byte, 3*16*16)
			f.whole(new(resize.Scaler), got, grey)
			f.whole(new(resize.Scaler), want, inChannels(grey, 3))
			if !bytes.Equal(got, want) {
				t.Errorf("%s, height %d: the pixels differ", fit, height)
			}
		}
	}
}
