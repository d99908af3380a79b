package job

import (
	"strings"
	"testing"

	"convoy/internal/jobfacts"
)

func TestPretrained(t *testing.T) {
	for _, c := range []struct{ model, overrides, want string }{
		{"{pretrained: true}", "", "resnet18 timm/resnet18.a1_in1k@"},
		{"{pretrained: true}", "model=resnet50", "resnet50 timm/resnet50.a1_in1k@"},
		{"{name: resnet50, weights: a.pt}", "model.pretrained=true", "resnet50 timm/resnet50.a1_in1k@"},
		{"{name: lenet, pretrained: true}", "model.weights=a.pt", "lenet a.pt"},
		{"{pretrained: true}", "input.crop_pct=0.9", "resnet18 timm"},
		{"{pretrained: true, weights: a.pt}", "", "leave out one of them"},
		{"{name: lenet, weights: a.pt}", "model.pretrained=true", "choose resnet18, resnet50, mobilenet-v2, "},
		{"{pretrained: true}", "model=mobilenet-v3-small", "mobilenet-v3-small timm/mobilenetv3_small_100.lamb_in1k@"},
		{"{pretrained: true}", "model.pretrained=false", "no model is given"},
	} {
		f, err := Parse([]byte("data: digits\nmodel: "+c.model), "a.yaml", strings.Fields(c.overrides)...)
		got := f.Model + " " + f.Weights.From
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || f.Pretrained {
			t.Errorf("%s %s: got %s", c.model, c.overrides, got)
		}
	}
}

func TestPublishedInputKeepsWhatIsGiven(t *testing.T) {
	published := []string{"input.resize=224", "input.fit=crop", "input.crop_pct=0.9", "input.filter=bicubic", "input.normalize=custom", "input.mean=0.5", "input.std=0.5"}
	for overrides, want := range map[string]string{
		"":                           "model resize fit crop_pct filter normalize mean std",
		"model=resnet18 input.pad=0": "resize fit crop_pct filter normalize mean std",
		"input.resize=64 input.fit=pad input.normalize=unit": "model filter",
		"input.resize=0 input.normalize=auto":                "model normalize mean std",
	} {
		f, err := ParseOverrides(append(strings.Fields(overrides), "model.weights=a/b")...)
		if err != nil {
			t.Fatal(err)
		}
		f = withFacts(f, Facts{Published: &jobfacts.Published{Model: "resnet18", Input: published}})
		var taken []string
		for _, setting := range append([]string{"model.name=resnet18"}, published...) {
			if key, _, _ := strings.Cut(setting, "="); f.Origin(key) == OriginWeights {
				taken = append(taken, strings.TrimSuffix(strings.TrimPrefix(key, "input."), ".name"))
			}
		}
		normalize := f.Input.Normalize
		f = forData(f, Data{Train: 100, Channels: 3})
		if got := strings.Join(taken, " "); got != want || f.Name != "resnet18" || f.Input.Normalize != normalize {
			t.Errorf("%s: took %s; then %s has %+v", overrides, got, f.Name, f.Input)
		}
	}
}
