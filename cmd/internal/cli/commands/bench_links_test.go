package commands

import (
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/benchcmd"
	"convoy/lab/scaling"
)

// Only measurements with --link-rate have the columns and the curve of links.
func TestScalingShowsLinks(t *testing.T) {
	r := scaling.Result{Model: "nin", Points: []scaling.Point{{Replicas: 3, Workers: 8, AddedBy: scaling.ByLeader, OverheadMS: 200, CPUMS: 300, CoreLoad: 0.75}}}
	shown := func() string {
		t.Helper()
		var b strings.Builder
		if err := benchcmd.PrintScaling(&b, r); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(b.String()), " ")
	}
	if text := shown(); strings.Contains(text, "LINK") || len(r.Panels()) != 3 {
		t.Errorf("links are shown without --link-rate: %s", text)
	}
	r.Link, r.Delay, r.Loss = "1gbit", 0.02, 0.5
	r.Points[0].Traffic = &scaling.Traffic{Leader: "r1", BusiestLink: "r1 in", BusiestGradients: 15.83, CarriedNeeded: 1.556, PayloadNeeded: 1.5}
	text := shown()
	for _, want := range []string{"each process has a link of 1gbit; links delay packets by 20 ms; links lose 0.5 %", "BUSIEST LINK GRADIENTS CARRIED/NEEDED", "leader 200 300 r1 in, leader 15.8 1.56 1.50"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in: %s", want, text)
		}
	}
	r.WorkerLinks = []scaling.WorkerLink{{Worker: "w1", Link: "1gbit"}, {Worker: "w2", Link: "100mbit"}}
	if want := "; w2 has a link of 100mbit, and each other process one of 1gbit;"; !strings.Contains(shown(), want) {
		t.Errorf("%q is missing in: %s", want, shown())
	}
	if s := r.Panels()[3].Series; len(s) != 1 || s[0].Points[0].X != 8 || s[0].Points[0].Y != 15.83 {
		t.Errorf("curves %+v", s)
	}
}
