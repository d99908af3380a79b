package job

import (
	"encoding/json"
	"strings"
	"testing"
)

func jobWithLayer(layer string) []byte {
	return []byte("data: digits\nmodel: {layers: [{type: " + layer + "}]}\n")
}

func TestSidesInRecipesAndFiles(t *testing.T) {
	for _, c := range []struct {
		given, written, recipe string
	}{
		{
			"conv, out: 2, kernel: [3, 3], stride: [1, 1], padding: [0, 0], dilation: [1, 1]",
			"conv, out: 2, kernel: 3, stride: 1, padding: 0, groups: 1", `"conv","out":2,"kernel":3,"stride":1,"groups":1`,
		},
		{"avgpool, kernel: 2, ceil_mode: false, count_include_pad: true", "avgpool, kernel: 2, stride: 2, padding: 0", `"avgpool","kernel":2,"stride":2`},
		{"maxpool, kernel: [2, 3]", "maxpool, kernel: [2, 3], stride: [2, 3], padding: 0", `"maxpool","kernel":[2,3],"stride":[2,3]`},
		{"maxpool, kernel: 2, ceil_mode: true", "maxpool, kernel: 2, stride: 2, padding: 0, ceil_mode: true", `"maxpool","kernel":2,"stride":2,"ceil_mode":true`},
		{
			"conv, out: 2, kernel: 3, dilation: 2",
			"conv, out: 2, kernel: 3, stride: 1, padding: 0, groups: 1, dilation: 2", `"conv","out":2,"kernel":3,"stride":1,"groups":1,"dilation":2`,
		},
		{
			"block, layers: [{type: avgpool, kernel: 2, padding: [0, 1]}]",
			"block, layers: [{type: avgpool, kernel: 2, stride: 2, padding: [0, 1]}]", `"block","layers":[{"type":"avgpool","kernel":2,"stride":2,"padding":[0,1]}]`,
		},
		{"adaptive_maxpool, size: [1, 4]", "adaptive_maxpool, size: [1, 4]", `"adaptive_maxpool","size":[1,4]`},
		{"pad, left: -1, mode: reflect", "pad, top: 0, bottom: 0, left: -1, right: 0, mode: reflect", `"pad","left":-1,"mode":"reflect"`},
	} {
		layers := mustParse(t, jobWithLayer(c.given)).Layers
		if got := layers[0].String(); got != "{type: "+c.written+"}" {
			t.Errorf("%s is written as %s", c.given, got)
		}
		if got, err := json.Marshal(layers[0]); err != nil || string(got) != `{"type":`+c.recipe+"}" {
			t.Errorf("%s has the recipe %s, error %v", c.given, got, err)
		}
	}
}

func TestBadSides(t *testing.T) {
	for layer, want := range map[string]string{
		"maxpool, kernel: [3]":                      "kernel is a list of 1: want one number, or [height, width]",
		"maxpool, kernel: [3, wide]":                "want a whole number",
		"maxpool, kernel: [3, 4097]":                "kernel [3, 4097]: want 1 to 4096",
		"conv, out: 1, kernel: 1, dilation: 0":      "dilation 0: want a whole number from 1",
		"conv, out: 1, kernel: 1, dilation: [0, 2]": "dilation [0, 2]: want 1 to 4096",
		"pad, mode: mirror":                         `unknown mode "mirror"`,
	} {
		if _, err := Parse(jobWithLayer(layer), "job.yaml"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", layer, err, want)
		}
	}
	var layers []Layer
	if err := json.Unmarshal([]byte(`[{"type":"widen","out":2,"stride":[1,2]}]`), &layers); err != nil {
		t.Fatal(err)
	}
	if _, err := networkOf(layers); err == nil {
		t.Error("a recipe has a pair for an attribute that takes only a number")
	}
}
