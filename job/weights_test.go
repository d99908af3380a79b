package job

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestWeightsInAJobFile(t *testing.T) {
	const file = "model: {name: lenet, weights: 'a b.pt'}\ndata: digits\n"
	for text, want := range map[string][]string{
		"backbone": {"backbone"}, "0": {"0"}, "0,3": {"0", "3"}, "[1.10, conv1]": {"1.10", "conv1"}, "bn1, layer1": {"bn1", "layer1"}, "none": nil, "[]": nil,
	} {
		f, err := Parse([]byte(file), "job.yaml", "model.freeze="+text)
		if err != nil || !slices.Equal(f.Weights.Freeze, want) {
			t.Fatalf("%s: %q, %v", text, f.Weights.Freeze, err)
		}
		f.Weights.Loaded = Loaded{started.State, started.Manifest, "12"}
		if back, err := Parse(f.YAML(), "job.yaml"); err != nil || !reflect.DeepEqual(back.Weights, f.Weights) {
			t.Errorf("%+v, %v from\n%s", back.Weights, err, f.YAML())
		}
	}
	for override, want := range map[string]string{
		"model.freeze=true":       "want backbone",
		"model.freeze=a,,b":       "not a layer's name",
		"model.weights=\x00":      "not a path",
		"model.weights=s3://a/b":  "download the file",
		"schedule.start.epochs=1": "leave out model.weights",
	} {
		if _, err := Parse([]byte(file), "job.yaml", override); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", override, err, want)
		}
	}
}
