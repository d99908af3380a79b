package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/jobfacts"
	"convoy/internal/prepare/resolve"
	"convoy/internal/test/skip"
	"convoy/internal/zoo"
	"convoy/job"
	"convoy/models"
)

func images(train, height, width int) core.Manifest {
	m := photos(train)
	m.Height, m.Width = height, width
	return m
}

// withEffort resolves a job on symmetric images, and checks that its job file gives the same recipe.
func withEffort(t *testing.T, m core.Manifest, overrides string) (job.File, job.Recipe) {
	t.Helper()
	f, err := job.Parse([]byte("data: cifar10\neffort: 2\ninput: {normalize: unit}"), "job.yaml", strings.Fields(overrides)...)
	if err != nil {
		t.Fatal(err)
	}
	d := m.ForRecipe()
	facts := job.Facts{Data: &d, Splits: &job.OpenedSet{Source: f.Data, Data: d}, Symmetry: &jobfacts.Symmetry{Symmetric: true}}
	if f, _, err = job.Resolve(f, facts); err != nil {
		t.Fatal(err)
	}
	f, r := resolved(t, f, m)
	stored, err := job.Parse(f.YAML(), "stored.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if _, again := resolved(t, stored, m); again.Hash() != r.Hash() {
		t.Errorf("%s: the job file gives\n%s, want\n%s", overrides, again.Canonical(), r.Canonical())
	}
	return f, r
}

func TestEachEffortTriplesTheArithmetic(t *testing.T) {
	for _, m := range []core.Manifest{images(50_000, 32, 32), images(500, 240, 320), images(1_000_000, 28, 28)} {
		var before float64
		for effort := 1; effort <= job.MaxEffort; effort++ {
			_, r := withEffort(t, m, fmt.Sprint("effort=", effort))
			net, err := models.ForRecipe(r)
			if err != nil {
				t.Fatal(err)
			}
			work := float64(r.Epochs) * float64(net.MACs())
			if effort > 1 && (work < 2*before || work > 4.5*before) {
				t.Errorf("%d images: effort %d takes %.1f times the arithmetic", m.Train, effort, work/before)
			}
			before = work
		}
	}
}

func TestTypedKeysChangeNothingElseOfAnEffort(t *testing.T) {
	m := images(10_000, 32, 32)
	usual, _ := withEffort(t, m, "")
	for override, besides := range map[string]string{
		"optimizer.lr=0.01": "", "epochs=7": "", "batch=128": "", "augment.rotate=10": "", "label_smoothing=0": "", "optimizer.momentum=0.9": "",
		"augment.flip=false": "evaluation.flip", "augment.crop=4": "augment.shift", "schedule.warmup_epochs=1": "schedule.warmup_steps",
	} {
		f, _ := withEffort(t, m, override)
		was, changed := usual.Values(), []string(nil)
		for i, v := range f.Values() {
			if v.Value != was[i].Value && v.Key != besides {
				changed = append(changed, v.Key+"="+v.Value)
			}
		}
		if !slices.Equal(changed, []string{override}) {
			t.Errorf("%s changes %v", override, changed)
		}
	}
}

func TestPlansWithMuon(t *testing.T) {
	const listed = "model.layers=[{\"type\":\"conv\",\"out\":256,\"kernel\":5},{\"type\":\"gap\"},{\"type\":\"linear\",\"out\":10}]"
	for _, overrides := range []string{"", listed, listed + " effort=0 optimizer=muon"} {
		usual, _ := withEffort(t, images(50_000, 32, 32), overrides)
		f, _ := withEffort(t, images(50_000, 32, 32), overrides+" plan_for=8")
		if f.Batch <= usual.Batch || f.Optimizer.LR <= usual.Optimizer.LR || f.Epochs > usual.Epochs+1 {
			t.Errorf("%s: the plan has batch %d, rate %v and %d epochs", overrides, f.Batch, f.Optimizer.LR, f.Epochs)
		}
	}
}

func TestEffortSuitsEveryJob(t *testing.T) {
	skip.Long(t)
	for _, m := range []core.Manifest{images(2, 1, 1), images(17, 1, 900), images(300, 3, 5), images(999, 2000, 17), images(5000, 65, 71)} {
		withEffort(t, m, "effort=1")
		withEffort(t, m, "effort=4 plan_for=3")
	}
	for _, overrides := range []string{
		"optimizer=sgd", "optimizer=adamw", "epochs=1", "batch=3", "batch=4096", "micro_batches=256", "drop_last=true",
		"local_steps=4", "sampling=balanced", "input.resize=224", "schedule=constant", "optimizer.momentum=0", "precision=mixed wire=bf16",
		"model.pretrained=true", "model.pretrained=true optimizer=muon", "model.pretrained=true model=dinov2-small input.resize=56",
	} {
		withEffort(t, images(3000, 48, 48), overrides)
	}
	validated := images(3000, 48, 48)
	validated.Val = 300
	withEffort(t, validated, "early_stop.patience=2")
	for _, model := range zoo.All {
		m := images(3000, model.Input.H, model.Input.W)
		m.Channels = model.Input.C
		withEffort(t, m, "model="+model.Name)
	}
}

func TestARecordTakesNoEffort(t *testing.T) {
	f, _ := withEffort(t, images(300, 32, 32), "")
	if _, err := job.Parse(f.YAML(), "job.yaml", "effort=3"); err == nil || !strings.Contains(err.Error(), "start a new job") {
		t.Errorf("got %v", err)
	}
}

func TestAnotherOptimizerDropsMuonsRates(t *testing.T) {
	muon, _ := withEffort(t, images(300, 32, 32), "")
	f, err := job.Parse(muon.YAML(), "job.yaml", "optimizer=adam")
	if o := resolve.FillDefaultsUnchecked(f, job.Data{}).Optimizer; err != nil || o.LR != 0.001 || o.WeightDecay != 0 || muon.Optimizer.WeightDecay == 0 {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestAnEffortFineTunesOnlyResNetsWithMuon(t *testing.T) {
	for overrides, want := range map[string]string{"": "muon", "optimizer=adamw": "adamw", "effort=0": "adamw", "model=dinov2-small input.resize=56": "adam"} {
		if f, _ := withEffort(t, images(500, 240, 320), "model.pretrained=true "+overrides); f.Optimizer.Type != want {
			t.Errorf("%q: the optimizer is %s, want %s", overrides, f.Optimizer.Type, want)
		}
	}
}
