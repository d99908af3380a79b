package job

import (
	"strings"
	"testing"
)

func withInput(input string) (File, error) {
	return Parse([]byte("model: lenet\ndata: digits\ninput: {"+input+"}"), "job.yaml")
}

func TestFitIsWrittenAndRead(t *testing.T) {
	f, err := withInput("resize: 224, fit: crop, filter: bicubic, crop_pct: 0.8, order: bgr, normalize: custom, mean: [0.1, 0.2, 0.3], std: 0.5")
	want := Input{
		Height: 224, Width: 224, Fit: FitCrop, Filter: FilterBicubic, CropPct: 0.8, Order: OrderBGR,
		Normalize: NormalizeCustom, Mean: [3]float32{0.1, 0.2, 0.3}, Std: [3]float32{0.5, 0.5, 0.5},
	}
	if err != nil || f.Input != want {
		t.Fatalf("%+v, %v", f.Input, err)
	}
	if again, err := Parse(f.YAML(), "job.yaml"); err != nil || again.Input != want {
		t.Errorf("read back as %+v, %v", again.Input, err)
	}
	if h, w := f.Input.Scaled(Data{}); h != 280 || w != 280 {
		t.Errorf("scaled to %d×%d, want 280×280", h, w)
	}
}

func TestFitIsChecked(t *testing.T) {
	for input, want := range map[string]string{
		"fit: cover":                        "want crop, pad or squash",
		"filter: bicubic":                   "needs input.fit",
		"crop_pct: 0.9":                     "needs input.fit",
		"fit: crop, crop_pct: 87.5":         "from 0.25 to 1",
		"mean: 0.5":                         "only for input.normalize custom",
		"normalize: custom":                 "needs input.std",
		"normalize: custom, std: [1, 1]":    "has 2 numbers",
		"normalize: custom, std: [1, 0, 1]": "want numbers from 0.0001 to 1",
		"normalize: custom, std: 1, mean: [104, 117, 123]": "by 255",
	} {
		if _, err := withInput(input); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", input, err, want)
		}
	}
}
