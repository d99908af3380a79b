package data_test

import (
	"strings"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
)

func TestOfferedBands(t *testing.T) {
	for bands, want := range map[int]string{
		0: "three with --bands", 2: "with `--bands 1,2`", 3: "with `--bands 1,2,3`", 5: "with `--bands 1,2,3` or `--bands 3,4,5`", 900: "7,8,9` or `--bands 10,11,12`",
	} {
		if got := (dataset.Loss{Kind: imagefile.LostBands, Bands: bands}).String(); !strings.HasSuffix(got, want) {
			t.Errorf("%d bands: %s", bands, got)
		}
	}
}
