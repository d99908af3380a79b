package web

import (
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

func TestBarMeasuresWork(t *testing.T) {
	f, err := job.Parse([]byte("data: digits\nmodel: lenet-relu\nepochs: 3\nstages: [{epochs: 2, freeze: backbone}, {}]"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, r, err := resolve.Job(f, core.Digits().Manifest)
	if err != nil {
		t.Fatal(err)
	}
	steps := uint64(r.Sequence().Len())
	html, err := fragment("figures", run{JobStatus: &api.JobStatus{Recipe: string(r.Canonical()), Step: steps * 2 / 3, Steps: steps}})
	if err != nil || !strings.Contains(string(html), `<progress value="0.2`) {
		t.Errorf("want less than a third of the work after the head's stage: %v\n%s", err, html)
	}
}
