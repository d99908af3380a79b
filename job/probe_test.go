package job

import (
	"fmt"
	"strings"
	"testing"
)

func probed(t *testing.T, train int, overrides string) (File, Data) {
	t.Helper()
	return tuned(t, train, strings.Fields("model=dinov2-small model.weights=w.pt "+overrides)...)
}

func TestProbeSuitsTheSet(t *testing.T) {
	for _, c := range []struct {
		train           int
		overrides, want string
	}{
		{20, "", "[backbone], batch 2, 30 epochs, adam 0.01, decay 0.5, 1 stages"},
		{500, "", "[backbone], batch 32, 30 epochs, adam 0.01, decay 0.02, 1 stages"},
		{100_000, "", "[backbone], batch 256, 10 epochs, adam 0.0035, decay 0.0001, 1 stages"},
		{500, "epochs=120 optimizer.weight_decay=1", "[backbone], batch 32, 120 epochs, adam 0.005, decay 1, 1 stages"},
		{500, "augment.crop=8", "[backbone], batch 32, 10 epochs, adam 0.01, decay 0.02, 1 stages"},
		{500, "optimizer=adamw", "[backbone], batch 32, 30 epochs, adamw 0.01, decay 0.01, 1 stages"},
		{500, "model.freeze=none", "[], batch 16, 17 epochs, adam 0.001, decay 0.02, 2 stages"},
		{500, "model.freeze=..encoder.layer.9", "[..encoder.layer.9], batch 16, 17 epochs, adam 0.001, decay 0.02, 2 stages"},
		{500, "stages=[{}]", "[backbone], batch 32, 30 epochs, adam 0.01, decay 0.02, 1 stages"},
		{500, "stages=[{}] model.freeze=none", "[], batch 16, 2 epochs, adamw 0.001, decay 0.01, 1 stages"},
	} {
		f, d := probed(t, c.train, c.overrides)
		o := f.Optimizer
		if got := fmt.Sprintf("%v, batch %d, %d epochs, %s %v, decay %v, %d stages", f.Weights.Freeze, f.Batch, f.Epochs, o.Type, o.LR, o.WeightDecay, len(f.Stages)); got != c.want {
			t.Errorf("%d examples, %q: %s, want %s", c.train, c.overrides, got, c.want)
		}
		again, err := Parse(f.YAML(), "job.yaml")
		if again = forData(again, d); err != nil || again.Recipe(d).Hash() != f.Recipe(d).Hash() {
			t.Errorf("%d examples, %q: the written file has another recipe (%v):\n%s", c.train, c.overrides, err, again.YAML())
		}
	}
}

// A record without the key is of a run in float32.
func TestProbeMultipliesIntegers(t *testing.T) {
	for overrides, want := range map[string]string{"": PrecisionInt16, "model.freeze=none": PrecisionInt16, "precision=fp32": "", "model=resnet18": ""} {
		f, d := probed(t, 500, overrides)
		if got := f.Recipe(d).Precision; got != want {
			t.Errorf("%q: precision %q, want %q", overrides, got, want)
		}
		for text, want := range map[string]string{string(f.YAML()): want, strings.Replace(string(f.YAML()), "precision: int16\n", "", 1): ""} {
			again, err := Parse([]byte(text), "job.yaml")
			if again = forData(again, d); err != nil || again.Recipe(d).Precision != want {
				t.Errorf("%q: precision %q (%v), want %q from:\n%s", overrides, again.Precision, err, want, text)
			}
		}
	}
}
