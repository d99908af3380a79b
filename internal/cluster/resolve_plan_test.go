package cluster

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/internal/test/skip"
	"convoy/job"
)

// photos is a set of so many photos with a side of 224 pixels.
func photos(train int) core.Manifest {
	return core.Manifest{Name: "photos", Train: train, Test: 1 + train/10, Classes: 10, Channels: 3, Height: 224, Width: 224}
}

func parsed(t *testing.T, overrides string) job.File {
	t.Helper()
	f, err := job.Parse([]byte("model: resnet18\ndata: cifar10\ninput: {normalize: unit}"), "job.yaml", strings.Fields(overrides)...)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func resolved(t *testing.T, f job.File, m core.Manifest) (job.File, job.Recipe) {
	t.Helper()
	f, r, err := resolve.Job(f, m)
	if err != nil {
		t.Fatalf("%d examples: %v", m.Train, err)
	}
	return f, r
}

// The plans are pinned, because they decide bits.
func TestPlans(t *testing.T) {
	const tuned = "model.pretrained=true "
	for _, c := range []struct {
		train                 int
		overrides, want, note string
	}{
		{4000, tuned + "plan_for=1", "32/8, 3 epochs, lr 0.0071, fp32", "plan_for 1 changes nothing"},
		{4000, tuned + "plan_for=2", "128/8, 5 epochs, lr 0.014, bf16", ""},
		{4000, tuned + "plan_for=8", "256/8, 8 epochs, lr 0.02, bf16", "8 machines are about"},
		{4000, tuned + "plan_for=6", "256/16, 8 epochs, lr 0.02, bf16", "6 machines are about"},
		{4000, tuned + "plan_for=1024", "256/64, 8 epochs, lr 0.02, bf16", "and more do not pay: 4000 examples are too few for a larger batch"},
		{500, tuned + "plan_for=4", "64/8, 12 epochs, lr 0.01, bf16", ""},
		{100, tuned + "plan_for=8", "8/2, 9 epochs, lr 0.0018, fp32", "a second machine does not pay: 100 examples are too few"},
		{4000, tuned + "plan_for=8 model.freeze=backbone", "256/8, 10 epochs, lr 0.014, fp32", ""},
		{4000, tuned + "plan_for=8 epochs=3", "64/8, 3 epochs, lr 0.01, bf16", ""},
		{4000, tuned + "plan_for=8 wire=fp32 micro_batches=16", "256/16, 8 epochs, lr 0.02, fp32", ""},
		{4000, tuned + "plan_for=64 batch=512", "512/64, 12 epochs, lr 0.028, bf16", ""},
		{4000, tuned + "plan_for=64 optimizer.lr=0.001", "32/8, 3 epochs, lr 0.001, bf16", "but the job sets optimizer.lr"},
		{50_000, "plan_for=8", "256/8, 3 epochs, lr 0.2, bf16", ""},
		{50_000, "plan_for=64", "1024/64, 6 epochs, lr 0.4, bf16, warm-up 58", ""},
		{50_000, "plan_for=64 optimizer=adam", "256/16, 3 epochs, lr 0.001, bf16", "no learning rates are known"},
		{1_281_167, "plan_for=1024 epochs=90", "8192/512, 90 epochs, lr 1.1, bf16, warm-up 2826", ""},
	} {
		t.Run(fmt.Sprint(c.train, " ", c.overrides), func(t *testing.T) {
			skip.Case(t, c.note != "")
			r := resolve.NewResolution(parsed(t, c.overrides))
			r.SetData(photos(c.train))
			if err := r.Resolve(); err != nil {
				t.Fatal(err)
			}
			f := r.File
			got := fmt.Sprintf("%d/%d, %d epochs, lr %v, %s", f.Batch, f.MicroBatches, f.Epochs, f.Optimizer.LR, f.Wire.Format)
			if n := f.Schedule.WarmupSteps; n > 0 {
				got += fmt.Sprint(", warm-up ", n)
			}
			if notes := strings.Join(r.PlanNotes().Lines(), "\n"); got != c.want || !strings.Contains(notes, c.note) {
				t.Errorf("%d examples, %s: %q, want %q and the note %q in\n%s", c.train, c.overrides, got, c.want, c.note, notes)
			}
		})
	}
}

// A cluster gets the resolved file, and resolves it again.
func TestAPlannedFileKeepsItsRecipe(t *testing.T) {
	for _, overrides := range []string{"model.weights=w.pt plan_for=8", "plan_for=64"} {
		m := photos(20_000)
		f, r := resolved(t, parsed(t, overrides), m)
		if f.Origin("batch") != job.OriginPlan || strings.Contains(string(f.YAML()), "plan") { // released coordinators reject the key
			t.Errorf("%s: the batch is from %s in\n%s", overrides, f.Origin("batch"), f.YAML())
		}
		written, err := job.Parse(f.YAML(), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		for _, again := range []job.File{f, written} {
			if _, same := resolved(t, again, m); same.Hash() != r.Hash() {
				t.Errorf("%s: recipe\n%s\nwas\n%s", overrides, same.Canonical(), r.Canonical())
			}
		}
		if notes := f.Explain(true); notes != nil {
			t.Errorf("%s: typed keys are blamed for the plan: %q", overrides, notes)
		}
	}
}

func TestEveryPlanIsSane(t *testing.T) {
	skip.Long(t)
	for _, kind := range []string{"", "model.pretrained=true"} {
		for _, train := range []int{1, 60, 1000, 30_000, 20_000_000} {
			m := photos(train)
			usual, _ := resolved(t, parsed(t, kind), m)
			for _, machines := range []int{3, 1024, 1 << 16} {
				f, r := resolved(t, parsed(t, fmt.Sprint(kind, " plan_for=", machines)), m)
				each, steps := f.Batch/f.MicroBatches, f.Epochs*r.Sequence().BatchesPerEpoch()
				if f.Batch < usual.Batch || f.Batch > usual.Batch && steps < 80 || each < 4 || each > 32 || f.Cautions() != nil {
					t.Errorf("%q, %d examples, %d machines: %d steps, %q in\n%s", kind, train, machines, steps, f.Cautions(), f.YAML())
				}
			}
		}
	}
}
