package cautions_test

import (
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/evaluate/advice"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

func TestAdviceForPrecision(t *testing.T) {
	const dino = "model=dinov2-small model.pretrained=true "
	for _, c := range []struct {
		overrides    string
		train, cores int
		want         bool
	}{
		{"model=resnet50 epochs=10", 4000, 2, true},
		{"model=resnet50 epochs=10", 4000, 64, false},
		{"model=resnet50 epochs=10", 100, 2, false},
		{"model=resnet50 epochs=10 precision=fp32", 4000, 2, false},
		{"model=resnet50 epochs=10 precision=int16", 4000, 2, false},
		{"model=resnet50 epochs=10 precision=mixed", 4000, 2, false},
		{"model=resnet50 epochs=10 simulate_compute_ms=5", 4000, 2, false},
		{"model=lenet epochs=1000", 1_000_000, 2, false}, // it has too few channels
		{dino, 100_000, 2, false},                        // the frozen backbone takes integers
		{dino + "model.freeze=none", 100_000, 2, true},
	} {
		f, err := job.Parse([]byte("model: {name: lenet, pretrained: false}\ndata: photos\ninput: {normalize: unit}"), "job.yaml", strings.Fields(c.overrides)...)
		if err != nil {
			t.Fatal(err)
		}
		f, r, err := resolve.Job(f, core.Manifest{Name: "photos", Train: c.train, Test: 10, Classes: 5, Channels: 3, Height: 224, Width: 224})
		if err != nil {
			t.Fatal(err)
		}
		if got := advice.ForPrecision(f, r, c.cores); strings.Contains(got, "`--precision mixed`") != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
