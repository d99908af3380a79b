package verify

import (
	"slices"
	"testing"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/job"
)

// Rows of an earlier release are verified, and are equal to those of a run that has Measured.
func TestRowsWithoutMeasured(t *testing.T) {
	s := set(t, 50)
	r := recipe(t, s)
	earlier, now := trained(t, s, r, func(row *api.StepRow) { row.Measured = nil }), trained(t, s, r, asIs)
	if report, _, err := verified(t, earlier.run(), 0, -1); err != nil || report.Verified != 24 {
		t.Errorf("%+v, %v", report, err)
	}
	if c, err := Diff(Side{r.Canonical(), each(earlier.rows)}, Side{r.Canonical(), each(now.rows)}); err != nil || !c.Equal() || now.rows[7].Measured == nil {
		t.Errorf("%+v, %v", c.First, err)
	}
}

func TestForgedThreshold(t *testing.T) {
	about := core.Manifest{Name: "figures", Classes: 10, Channels: 1, Height: 8, Width: 8, Target: job.TargetSeveral}
	for class := range int32(10) {
		about.LabelSets = append(about.LabelSets, slices.Compact([]int32{class, 9}))
	}
	s, err := core.Import(about, figures(50), figures(9))
	if err != nil {
		t.Fatal(err)
	}
	run := trained(t, s, recipe(t, s, "loss="+job.LossBinary), func(row *api.StepRow) {
		if row.Step == 15 {
			row.Measured.Thresholds[3] = 100
		}
	}).run()
	report, _, err := verified(t, run, 0, -1)
	if d := report.First; err != nil || d == nil || d.Step != 15 || d.Field != (Field{"thresholds[3]", "1", "0.5"}) || len(d.Others) > 0 {
		t.Errorf("%+v, %v", report.First, err)
	}
}
