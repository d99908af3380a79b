package core

import (
	"testing"

	"convoy/internal/data/dataset"
)

func TestWhichEqualImagesAreReduced(t *testing.T) {
	plain := Options{FitHeight: 64, FitWidth: 64, HugeBytes: 256 << 20}
	for _, c := range []struct {
		o             Options
		height, width int
		n             int
		want          bool
	}{
		{plain, 1080, 1920, 1500, true},
		{plain, 1080, 1920, 20, false},
		{plain, 256, 256, 10_000, false},
		{plain, 256, 256, 100_000, true},
		{plain, 64, 64, 1_000_000, false},
		{Options{HugeBytes: 1}, 1080, 1920, 1500, false},
		{Options{FitHeight: 64, FitWidth: 64, KeepAspect: true}, 74, 74, 2, false},
		{Options{FitHeight: 64, FitWidth: 64, KeepAspect: true}, 75, 75, 2, true},
		{Options{FitHeight: 64, FitWidth: 64, KeepAspect: true, CropPct: 0.5}, 128, 128, 2, false},
		{Options{FitHeight: 224, FitWidth: 224, KeepAspect: true}, 224, 224, 2, true},
	} {
		if got := c.o.reduces(dataset.Shape{Channels: 3, Height: c.height, Width: c.width}, c.n); got != c.want {
			t.Errorf("%+v: reduced is %t", c, got)
		}
	}
}
