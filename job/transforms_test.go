package job

import (
	"strings"
	"testing"

	"convoy/internal/transform"
)

func withTransforms(list string) (File, error) {
	return Parse([]byte("model: lenet\ndata: digits\naugment:\n  transforms: "+list+"\n"), "job.yaml")
}

func TestTransformsAreCanonical(t *testing.T) {
	for given, want := range map[string]string{
		"none": "",
		"[]":   "",
		`[{"p": 0.50, "type": "horizontal_flip"}]`:                                 "[{type: horizontal_flip}]",
		"\n    - type: resize\n      size: [8, 8]":                                 "[{type: resize, size: [8, 8]}]",
		"[{padding: [4, 4], type: random_crop, size: [8, 8], fill: [0, 0, 0]}]":    "[{type: random_crop, size: 8, padding: 4}]",
		"[{type: color_jitter, brightness: 0.7, contrast: 2, hue: 1e-05}]":         "[{type: color_jitter, brightness: [0.3, 1.7], contrast: [0, 3], hue: [-0.00001, 0.00001]}]",
		"[{type: choice, weights: [2], steps: [{type: apply, p: -0, steps: []}]}]": "[{type: choice, weights: 2, steps: [{type: apply, p: 0, steps: []}]}]",
	} {
		f, err := withTransforms(given)
		if err != nil || f.Augment.Transforms != want {
			t.Errorf("%s: %q, %v, want %q", given, f.Augment.Transforms, err, want)
		}
		if again, err := Parse(f.YAML(), "again"); err != nil || again.Augment != f.Augment {
			t.Errorf("%s is read back as %+v, %v", given, again.Augment, err)
		}
	}
}

func TestTransformsAreChecked(t *testing.T) {
	for given, want := range map[string]string{
		"flip":                            "want a list",
		"[flip]":                          "write a step as",
		"[{type: flip}]":                  `unknown type "flip"`,
		"[{type: invert, size: 1}]":       `unknown key "size"`,
		"[{type: invert, p: 1, p: 1}]":    "given twice",
		"[{type: invert, p: null}]":       "is empty",
		"[{type: invert, p: nan}]":        "from 0 to 1",
		"[{type: invert, p: []}]":         "from 0 to 1",
		"[{type: resize}]":                "size is missing",
		"[{type: resize, size: 1.5}]":     "whole number",
		"[{type: affine, scale: [2, 1]}]": "[LOW, HIGH]",
		"[{type: pad, padding: [1,2,3]}]": "LEFT",
		"[{type: choice, steps: []}]":     "is empty",
		"[{type: erasing, fill: [1, 2]}]": "values for 2 channels",
		"[{type: grayscale}]":             "1 or 3 channels",
		"[{type: resize, size: 4000}]":    "too large",

		"[{type: gaussian_blur, kernel_size: [3, 4]}]":               "odd",
		"[{type: rand_augment, magnitude: 31}]":                      "at most 30",
		"[{type: pad, padding: 1, padding_mode: edge, fill: 1}]":     "only for padding_mode",
		"[{type: choice, weights: [1, 2], steps: [{type: invert}]}]": "2 weights",
		"[{type: pad, padding: 1}, {type: random_crop, size: 31}]":   "out of 30×30",
		"[{type: pad, padding: 999}, {type: pad, padding: 999}]":     "4024×4024",

		"[" + strings.Repeat("{type: invert}, ", 401) + "]":                          "401 steps",
		strings.Repeat("[{type: apply, steps: ", 8) + "[]" + strings.Repeat("}]", 8): "8 levels",
	} {
		f, err := withTransforms(given)
		if err == nil {
			err = f.Fits(Data{Channels: 5, Height: 28, Width: 28})
		}
		if err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "job.yaml:4:") {
			t.Errorf("%.80s: %v, want %q", given, err, want)
		}
	}
}

func TestTransformsOfAProgram(t *testing.T) {
	f, _ := withTransforms("none")
	for text, valid := range map[string]bool{transform.Example: true, "[{type: invert, p: 0.5}]": false, "[]": false, "[{": false} {
		f.Augment.Transforms = text
		if err := f.Check(); valid != (err == nil) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestEffortAddsNothingToTransforms(t *testing.T) {
	for _, list := range []string{"none", "[{type: apply, steps: [{type: horizontal_flip}]}]"} {
		f, _ := withTransforms(list)
		d := Data{Height: 32, Width: 32, Classes: 10}
		f.apply(Facts{Data: &d}, func(f *draft) { f.chooseAugment(d, cutoutEpochs) })
		if a := f.Augment; a != (Augment{Transforms: a.Transforms}) || a.Mirrors() != (list != "none") {
			t.Errorf("%s: %+v", list, a)
		}
	}
}
