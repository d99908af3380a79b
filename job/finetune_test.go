package job

import (
	"math"
	"reflect"
	"strings"
	"testing"

	"convoy/internal/jobfacts"
)

// tuned returns a job's file for a set of photos.
func tuned(t *testing.T, train int, overrides ...string) (File, Data) {
	t.Helper()
	f, err := ParseOverrides(append([]string{"model=resnet18"}, overrides...)...)
	if err != nil {
		t.Fatal(err)
	}
	d := Data{Name: "photos", Manifest: strings.Repeat("0", 64), Train: train, Test: 10, Classes: 5, Channels: 3, Height: 224, Width: 224}
	f = forData(f, d)
	if err := f.Recipe(d).Check(); err != nil {
		t.Fatalf("%d examples, %v: %v", train, overrides, err)
	}
	return f, d
}

func TestFineTuningSuitsTheSet(t *testing.T) {
	for _, c := range []struct {
		train         int
		overrides     string
		batch, epochs int
		head          float32 // epochs of the first of two stages
	}{
		{50, "", 8, 12, 10},
		{500, "", 16, 5, 3},
		{50_000, "", 64, 3, 1},
		{500, "epochs=1", 16, 1, 0.2},
		{500, "epochs=6", 16, 6, 2},
		{500, "epochs=60", 16, 60, 3},
		{500, "batch=100", 100, 12, 10},
		{500, "micro_batches=32", 32, 8, 6},
		{500, "model.freeze=backbone", 16, 10, 0},
		{500, "stages=[{epochs: 20, freeze: backbone}, {}]", 16, 22, 20},
		{5, "epochs=1", 8, 1, 0}, // one step
	} {
		overrides := []string{"model.weights=w.pt"}
		if c.overrides != "" {
			overrides = append(overrides, c.overrides)
		}
		f, _ := tuned(t, c.train, overrides...)
		if f.Batch != c.batch || f.Epochs != c.epochs || f.Stages[0].Epochs != c.head || f.Optimizer.Type != OptimizerAdamW {
			t.Errorf("%d examples, %q: batch %d, %d epochs, %s, stages %+v; want %d, %d, and a head for %v", c.train, c.overrides, f.Batch, f.Epochs, f.Optimizer.Type, f.Stages, c.batch, c.epochs, c.head)
		}
	}
}

func TestFineTuningSuitsTheNetwork(t *testing.T) {
	for _, c := range []struct {
		overrides             string
		epochs                int
		probe, head, backbone float32 // the rates of stage 1, and of the head and the backbone's last layer in stage 2
	}{
		{"model=resnet18", 5, 0.018, 0.005, 0.0005},
		{"model=resnet18 input.resize=64", 5, 0.005, 0.005, 0.0005},
		{"model=resnet50", 5, 0.018, 0.005, 0.0005},
		{"model=mobilenet-v3-small", 7, 0.0041, 0.0011, 0.00006},
		{"model=mobilenet-v3-small input.resize=64", 7, 0.0034, 0.00094, 0.00006},
		{"model=mobilenet-v4-small", 7, 0.0043, 0.0012, 0.000027},
		{"model=mobilenet-v4-small input.resize=64", 7, 0.001, 0.00028, 0.000027}, // its features grow
		{"model=mobilenet-v4-small optimizer.lr=0.0006", 7, 0.0043, 0.0006, 0.000014},
	} {
		f, _ := tuned(t, 500, append(strings.Fields(c.overrides), "model.pretrained=true")...)
		near := func(got, want float32) bool { return math.Abs(float64(got/want-1)) < 0.06 }
		lr := f.Optimizer.LR
		probe, backbone := lr*f.Stages[0].LRFactor, lr*f.Stages[1].BackboneLRFactor[1]
		if f.Epochs != c.epochs || !near(probe, c.probe) || !near(lr, c.head) || !near(backbone, c.backbone) {
			t.Errorf("%d epochs at rates %v, %v and %v, want %+v", f.Epochs, probe, lr, backbone, c)
		}
	}
}

func TestALearningRateKeepsTheStages(t *testing.T) {
	if f, _ := tuned(t, 500, "model.weights=w.pt", "optimizer.lr=0.01"); len(f.Stages) != 2 || !f.Optimizer.adam() || f.Optimizer.LR != 0.01 {
		t.Errorf("a file's weights: stages %v, optimizer %+v, %d epochs", f.Stages, f.Optimizer, f.Epochs)
	}
	usual, _ := tuned(t, 500, "model.pretrained=true")
	f, _ := tuned(t, 500, "model.pretrained=true", "optimizer.lr=0.001", "optimizer.beta1=0.8")
	head := func(f File) float32 { return f.Optimizer.LR * f.Stages[0].LRFactor } // of two factors with two digits each
	if f.Optimizer.LR != 0.001 || f.Stages[1].Statistics != StatisticsGiven || math.Abs(float64(head(f)/head(usual)-1)) > 0.1 {
		t.Errorf("rate %v and stages %+v; the head's is %v, without a rate %v", f.Optimizer.LR, f.Stages, head(f), head(usual))
	}
}

func TestAFineTuningFileKeepsItsRecipe(t *testing.T) {
	for _, choice := range []string{"seed=2", "stages=none", "optimizer=sgd", "optimizer.momentum=0.5", "model.init=he", "schedule.warmup_steps=3"} {
		f, d := tuned(t, 500, "model.pretrained=true", choice)
		f.Weights.Loaded = Loaded{Digest: d.Manifest, Manifest: d.Manifest}
		again, err := Parse(f.YAML(), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		again = withFacts(again, Facts{Published: &jobfacts.Published{}})
		if again = forData(again, d); !reflect.DeepEqual(again.Recipe(d), f.Recipe(d)) {
			t.Errorf("%s: recipe\n%s\nwas\n%s", choice, again.Recipe(d).Canonical(), f.Recipe(d).Canonical())
		}
	}
}
