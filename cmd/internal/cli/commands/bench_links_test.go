package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/benchcmd"
	"convoy/internal/lab"
	"convoy/internal/lab/local"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// Only measurements with --link-rate have the columns and the curve of links.
func TestScalingShowsLinks(t *testing.T) {
	r := lab.ScalingResult{Model: "nin", Points: []lab.ScalingPoint{{Replicas: 3, Workers: 8, AddedBy: lab.ByLeader, OverheadSeconds: 0.2, CPUSeconds: 0.3, CoreLoad: 0.75}}}
	shown := func() string {
		t.Helper()
		var b strings.Builder
		if err := benchcmd.PrintScaling(&b, r); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(b.String()), " ")
	}
	if text := shown(); strings.Contains(text, "LINK") || len(r.Panels()) != 5 {
		t.Errorf("links are shown without --link-rate: %s", text)
	}
	r.Link, r.Delay, r.Loss = "1gbit", 0.02, 0.005
	r.Points[0].Traffic = &lab.Traffic{Leader: "r1", BusiestLink: "r1 in", BusiestGradients: 15.83, CarriedNeeded: 1.556, PayloadNeeded: 1.5}
	text := shown()
	for _, want := range []string{"each process has a link of 1gbit; links delay packets by 20 ms; links lose 0.5 %", "BUSIEST LINK GRADIENTS CARRIED/NEEDED", "leader 200 300 r1 in, leader 15.8 1.56 1.50"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in: %s", want, text)
		}
	}
	r.WorkerLinks = []lab.WorkerLink{{Worker: "w1", Link: "1gbit"}, {Worker: "w2", Link: "100mbit"}}
	if want := "; w2 has a link of 100mbit, and each other process one of 1gbit;"; !strings.Contains(shown(), want) {
		t.Errorf("%q is missing in: %s", want, shown())
	}
	if s := r.Panels()[5].Series; len(s) != 1 || s[0].Points[0].X != 8 || s[0].Points[0].Y != 15.83 {
		t.Errorf("curves %+v", s)
	}
}

// Scripts may read the table by position, so new columns go last.
func TestScalingKeepsTheOrderOfItsColumns(t *testing.T) {
	var b strings.Builder
	must(t, benchcmd.PrintScaling(&b, lab.ScalingResult{Points: []lab.ScalingPoint{{Digest: "abc", Busy: 2.5}}}))
	text := strings.Join(strings.Fields(b.String()), " ")
	for _, want := range []string{"MAX MS/STEP BATCH COMPUTE WAIT COMMUNICATION DIGEST BUSY", "abc 2.5"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in: %s", want, text)
		}
	}
}

func TestScalingShowsTheSpeedUpOverTrain(t *testing.T) {
	var b strings.Builder
	must(t, benchcmd.PrintScaling(&b, lab.ScalingResult{
		Points:    []lab.ScalingPoint{{Replicas: 3, Workers: 8, SpeedUp: 4.8, SpeedUpOverTrain: 1.6, EfficiencyOverTrain: 0.2}},
		Baselines: []lab.Baseline{{Worker: "w1", ImagesPerSec: 100}},
		Train:     lab.TrainBaseline{ImagesPerSec: 300, Basis: lab.Estimated, Worker: "w2"},
	}))
	text := strings.Join(strings.Fields(b.String()), " ")
	for _, want := range []string{
		"SPEED-UP OVER TRAIN EFFICIENCY OVER TRAIN 3 8 1.60 20 %",
		"baseline: 100 images/s (w1 as the cluster's only worker)",
		"`train` on one machine: 300 images/s (estimated from the compute time of w2)",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in: %s", want, text)
		}
	}
}

// The job has one epoch of a few steps. w2 needs three times a step's computation to send one gradient.
func TestScalingOnUnequalLinks(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	n, err := local.NewNetwork(0)
	if err != nil {
		t.Skip("this test makes network namespaces: ", err)
	}
	must(t, n.Close())
	dir := t.TempDir()
	must(t, writeIDX(filepath.Join(dir, "bars"), 96, 8))
	c := exec.CommandContext(t.Context(), filepath.Join(testenv.BuildPrograms(t), "coordinator"), strings.Fields(
		"bench scaling --data bars --model resnet20 --resize 16 --batch 8 --micro-batches 8 --epochs 1 --mode weak --simulate-compute 320ms "+
			"--workers 3,2 --replicas 1 --link-rate 100mbit,10mbit,200mbit --seconds 3 --plot plot.svg -o json")...)
	c.Dir, c.Stderr, c.Env = dir, t.Output(), append(os.Environ(), "TMPDIR="+dir)
	out, err := c.Output()
	must(t, err)
	r := decode[lab.ScalingResult](t, string(out))
	if len(r.Points) != 2 || len(r.Baselines) != 1 || r.Baselines[0].Worker != "w3" || slices.Contains(r.Points[1].ComputedBy, "w2") {
		t.Fatalf("want w3 as the baseline, and two workers without w2: %s", out)
	}
	const ideal = 8 / 0.32 // images/s of one worker; a busy machine only lowers the throughput
	if r.Train.ImagesPerSec < r.Baselines[0].ImagesPerSec/1.1 || r.Train.ImagesPerSec > 1.2*ideal || strings.Contains(r.Train.Correction, "could not be measured") {
		t.Errorf("want `train` measured, between one worker's throughput and %g: %s", ideal, out)
	}
	for _, p := range r.Points {
		computed := float64(len(p.ComputedBy))
		if p.Busy < 1 || p.Busy > computed || p.ImagesPerSec > 1.2*computed*ideal || p.SpeedUp > 1.2*computed {
			t.Errorf("%d workers achieve more than those that computed can: %s", p.Workers, out)
		}
	}
	if svg, err := os.ReadFile(filepath.Join(dir, "plot.svg")); err != nil || !strings.Contains(string(svg), "workers that computed") {
		t.Errorf("the plot does not show how many workers computed: %v", err)
	}
}
