//go:build long

package lab

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/lab/local"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

func soundGoal() Goal {
	o := sound()
	o.Model, o.Workers, o.Time = "", []int{4, 1, 4}, time.Second
	return Goal{ScalingOptions: o, Accuracy: 0.9, Links: []local.Bandwidth{1e6}, Calculate: true}
}

// curve is a run with 8 batches in an epoch.
func curve(t *testing.T, accuracies []float64, overrides ...string) LearningCurve {
	t.Helper()
	set, err := core.Import(data.Manifest{Name: "dots", Classes: 10, Channels: 1, Height: 1, Width: 1}, dots{256, 10}, dots{3, 10})
	if err != nil {
		t.Fatal(err)
	}
	f, err := job.Parse([]byte("model: lenet-relu\ndata: {name: dots, dir: .}\ninput: {resize: 28}\nbatch: 32\nmicro_batches: 4\noptimizer: {lr: 0.1}"), "job.yaml", overrides...)
	if err != nil {
		t.Fatal(err)
	}
	_, r, err := resolve.Job(f, set.Manifest)
	if err != nil {
		t.Fatal(err)
	}
	return LearningCurve{strings.Join(overrides, " "), r, accuracies, func(context.Context, func(error)) (*data.Set, *core.Lazy, error) { return set, nil, nil }}
}

func TestGoalCheck(t *testing.T) {
	if err := soundGoal().Check(); err != nil {
		t.Fatal(err)
	}
	for want, spoil := range map[string]func(*Goal){
		"an accuracy of 90":          func(g *Goal) { g.Accuracy = 90 },
		"an accuracy of NaN":         func(g *Goal) { g.Accuracy = math.NaN() },
		"one number of coordinators": func(g *Goal) { g.Replicas = []int{1, 3} },
		"needs the links' rate":      func(g *Goal) { g.Links = nil },
		"can only be measured":       func(g *Goal) { g.Loss = 1 },
		"no model":                   func(g *Goal) { g.Model = "lenot" },
		"0 workers":                  func(g *Goal) { g.Workers = []int{0} },
	} {
		g := soundGoal()
		spoil(&g)
		if err := g.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want something about %q", err, want)
		}
	}
}

func TestToAccuracy(t *testing.T) {
	g := soundGoal()
	g.Delay = 50 * time.Millisecond
	curves := []LearningCurve{curve(t, []float64{0.5, 0.9, 0.8}), curve(t, []float64{0.5, 0.89}, "local_steps=4")}
	got, err := ToAccuracy(t.Context(), g, curves, func(TimeEstimate) {})
	if err != nil || len(got.Estimates) != 4 {
		t.Fatalf("%+v (%v), want each run alone and with 4 workers", got, err)
	}
	if a, b := got.Runs[0], got.Runs[1]; a.Needed != 2 || a.Best != 0.9 || b.Needed != 0 || b.LocalSteps != 4 {
		t.Errorf("runs %+v", got.Runs)
	}
	alone, linked, rounds := got.Estimates[0], got.Estimates[1], got.Estimates[3]
	if alone.Basis != Alone || alone.Overhead != 0 || !(alone.Compute > 0) || alone.SpeedUp != 1 {
		t.Errorf("one worker: %+v", alone)
	}
	// Each of 4 workers sends 3/4 of its gradient, and a quarter of the mean to 4 other processes.
	links := 1.75*8*4*float64(network(t, "lenet-relu", "").StepOf(ScalingPoint{Batch: 32}).form.Sums)/1e6 + 0.1
	if linked.Basis != Calculated || linked.Overhead < links || linked.Overhead > rounds.Overhead {
		t.Errorf("a step costs %g s and a round %g s, want at least %g", linked.Overhead, rounds.Overhead, links)
	}
	if want := 2 * (8*(linked.Compute+linked.Overhead) + linked.Evaluation); math.Abs(linked.Seconds/want-1) > 1e-9 || linked.SpeedUp != alone.Seconds/linked.Seconds {
		t.Errorf("%+v, want %g s", linked, want)
	}
	if want := 2*(rounds.Compute+rounds.Overhead) + rounds.Evaluation; math.Abs(rounds.EpochSeconds/want-1) > 1e-9 || !math.IsNaN(rounds.Seconds) || !math.IsNaN(rounds.SpeedUp) {
		t.Errorf("%+v, want epochs of %g s and no time", rounds, want)
	}
}

// The stand-in sends the bytes of the job, in steps of the same batches.
func TestStandIn(t *testing.T) {
	for _, c := range []struct {
		model   string
		batches int
		sets    []string
	}{
		{"", 1, nil},
		{"", 4, []string{"local_steps=4", "wire={format: bf16, unit: 2}"}},
		{"resnet20", 1, nil},
		{"resnet20", 1, []string{"low_rank=8", "optimizer=muon"}},
	} {
		w, err := workloadOf(curve(t, nil, c.sets...).Recipe, c.model)
		if err != nil {
			t.Fatal(err)
		}
		s, err := w.standIn(2, 9, c.batches, 7*time.Millisecond)
		if err != nil {
			t.Fatal(err)
		}
		f, err := job.Parse(s.File, "stand-in")
		if err != nil {
			t.Fatal(err)
		}
		_, r, err := resolve.Job(f, s.Data.Manifest)
		if err != nil {
			t.Fatal(err)
		}
		if seq := r.Sequence(); seq.TrainingPerEpoch() != 9 || seq.Batches(8) != c.batches || r.SimulateComputeMS != 7 || f.Workers.Min != 2 {
			t.Errorf("%+v: %s", c, s.File)
		}
		r.SimulateComputeMS = 0
		its, err := workloadOf(r, "")
		if err != nil {
			t.Fatal(err)
		}
		if got, want := its.stepOn(sound(), 2).bytes(32), w.stepOn(sound(), 2).bytes(32); got != want {
			t.Errorf("%+v: %g bytes, want %g", c, got, want)
		}
	}
}

func TestOverheadOf(t *testing.T) {
	var ends []time.Duration
	at := time.Hour
	// The warm-up, four steps, the evaluation, and a step that finds the links free.
	for _, ms := range []time.Duration{900, 900, 900, 900, 140, 160, 150, 150, 80, 130} {
		at += ms * time.Millisecond
		ends = append(ends, at)
	}
	if got, want := overheadOf(ends, 100*time.Millisecond, 25*time.Millisecond), (cost{step: 0.05, evaluation: 0.035}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestEpochAfter(t *testing.T) {
	for disturbed, want := range map[int]int{1: 0, 3: 0, 4: 9, 12: 9, 13: 18} {
		if got := epochAfter(disturbed, 8); got != want {
			t.Errorf("after %d steps: %d, want %d", disturbed, got, want)
		}
	}
}

func TestShares(t *testing.T) {
	w := workload{recipe: job.Recipe{MicroBatches: 16, WireUnit: 2}}
	for workers, want := range map[int][2]int{1: {1, 16}, 3: {3, 6}, 5: {5, 4}, 12: {8, 2}} {
		if got := [2]int{w.busy(workers), w.share(workers)}; got != want {
			t.Errorf("%d workers: busy ones and share %v, want %v", workers, got, want)
		}
	}
}
