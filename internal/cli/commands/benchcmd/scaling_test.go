package benchcmd

import (
	"strings"
	"testing"

	"convoy/internal/lab/scaling"
)

// Only measurements with --link-rate have the columns and the curve of links.
func TestScalingShowsLinks(t *testing.T) {
	r := scaling.Result{Model: "nin", Points: []scaling.Point{{Replicas: 3, Workers: 8, AddedBy: scaling.ByLeader, OverheadMS: 200, CPUMS: 300, CoreLoad: 0.75}}}
	shown := func() string {
		t.Helper()
		var b strings.Builder
		if err := PrintScaling(&b, r); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(b.String()), " ")
	}
	if text := shown(); strings.Contains(text, "LINK") || len(scalingPanels(r)) != 3 {
		t.Errorf("links are shown without --link-rate: %s", text)
	}
	r.Link, r.Loss = "1gbit", 0.5
	r.Points[0].Traffic = &scaling.Traffic{Leader: "r1", BusiestLink: "r1 in", BusiestGradients: 15.83, CarriedNeeded: 1.556, PayloadNeeded: 1.5}
	text := shown()
	for _, want := range []string{"each process has a link of 1gbit that loses 0.5 %", "BUSIEST LINK GRADIENTS CARRIED/NEEDED", "leader 200 300 75 % r1 in, leader 15.8 1.56 1.50"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in: %s", want, text)
		}
	}
	if s := scalingPanels(r)[3].Series; len(s) != 1 || s[0].Points[0].X != 8 || s[0].Points[0].Y != 15.83 {
		t.Errorf("curves %+v", s)
	}
}
