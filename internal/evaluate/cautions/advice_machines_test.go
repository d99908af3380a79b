package cautions_test

import (
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/evaluate/advice"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

func TestAdviceForMachines(t *testing.T) {
	for _, c := range []struct {
		overrides              string
		train, machines, cores int
		want                   string
	}{
		{"", 100, 4, 2, "4 machines would exchange gradients for about 19s to save 7s of arithmetic: `--plan-for 4` chooses"},
		{"plan_for=4", 100, 4, 2, "use one machine"},
		{"", 100, 1, 2, ""},
		{"", 20, 4, 2, ""}, // it is over in seconds
		{"", 4000, 2, 1, ""},
		{"", 4000, 2, 8, "`--plan-for 2`"},
		{"plan_for=2", 4000, 2, 8, ""},
		{"model.freeze=backbone", 4000, 8, 8, ""},
		{"simulate_compute_ms=5", 100, 4, 2, ""},
	} {
		f, err := job.Parse([]byte("model: resnet18\ndata: photos\ninput: {normalize: unit}"), "job.yaml", strings.Fields(c.overrides)...)
		if err != nil {
			t.Fatal(err)
		}
		f, r, err := resolve.Job(f, core.Manifest{Name: "photos", Train: c.train, Test: 10, Classes: 5, Channels: 3, Height: 224, Width: 224})
		if err != nil {
			t.Fatal(err)
		}
		if got := advice.ForMachines(f, r, c.machines, c.cores); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
