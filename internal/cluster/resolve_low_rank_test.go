package cluster

import (
	"strings"
	"testing"

	"convoy/internal/jobfacts"
	"convoy/internal/prepare/resolve"
	"convoy/internal/test/skip"
	"convoy/job"
)

// resolveOnPhotos resolves ResNet-18 with some overrides for 4,000 photos. choice is the winner of the model auto, or nil.
func resolveOnPhotos(t *testing.T, overrides string, choice *jobfacts.Choice) (resolve.Resolution, error) {
	t.Helper()
	f, err := job.Parse([]byte("model: resnet18\ndata: cifar10\ninput: {normalize: unit}"), "job.yaml", strings.Fields(overrides)...)
	if err != nil {
		return resolve.Resolution{}, err
	}
	r := resolve.NewResolution(f)
	r.Facts.Choice = choice
	r.SetData(photos(4000))
	return r, r.Resolve()
}

func TestLowRankRefusals(t *testing.T) {
	const pretrained = "model.pretrained=true "
	for overrides, want := range map[string]string{
		"low_rank=-1":                "want 0 to 512",
		"low_rank=513":               "want 0 to 512",
		"low_rank=8 local_steps=4":   "cannot be combined with local_steps",
		"low_rank=8 optimizer=sgd":   "needs optimizer adamw, adam or muon, not sgd",
		"low_rank=231":               "the largest usable rank is 230",
		"low_rank=32 model=resnet20": "the largest usable rank is 28",

		"low_rank=8 optimizer=adam optimizer.weight_decay=0.01":       "cannot be combined with the weight decay of optimizer adam",
		"low_rank=8 optimizer=adamw optimizer.clip_value=1":           "cannot be combined with optimizer.clip_value",
		pretrained + "low_rank=8 optimizer.momentum=0.9":              "makes it use sgd",
		pretrained + "low_rank=8 model.freeze=backbone":               "all wide layers are frozen",
		pretrained + "low_rank=8 model=dinov2-small input.resize=224": "all wide layers are frozen",
	} {
		if _, err := resolveOnPhotos(t, overrides, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want an error with %q", overrides, err, want)
		}
	}
}

func TestLowRankRefusesANarrowNetwork(t *testing.T) {
	f, err := job.Parse([]byte("model: {layers: [{type: conv, out: 8, kernel: 3}, {type: gap}, {type: linear, out: 10}]}\ndata: photos\nlow_rank: 1"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := resolve.Job(f, photos(100)); err == nil || !strings.Contains(err.Error(), "job.yaml:3:11: low_rank 1 applies to no layer") {
		t.Errorf("the error is %v", err)
	}
}

func TestLowRankDefaultsAndNotes(t *testing.T) {
	for _, c := range []struct{ overrides, optimizer, note string }{
		{"low_rank=32", job.OptimizerMuon, "low_rank 32 sketches 14 layers"},
		{"low_rank=32 optimizer=adamw", job.OptimizerAdamW, "9.0 times fewer bytes"},
		{"low_rank=32 model.pretrained=true", job.OptimizerAdamW, "low_rank 32 sketches 14 layers"},
		// The head of a linear probe keeps its L2 penalty, which only Adam applies.
		{"low_rank=32 model=dinov2-small input.resize=224 model.pretrained=true effort=2", job.OptimizerAdam, "low_rank 32 sketches"},
		{"low_rank=0", "", "all layers send their full gradients"},
		// The factors of two examples are smaller than these sketches.
		{"low_rank=512 model=alexnet batch=2", job.OptimizerMuon, "lower the rank"},
	} {
		r, err := resolveOnPhotos(t, c.overrides, nil)
		if err != nil {
			t.Fatalf("%s: %v", c.overrides, err)
		}
		if notes := strings.Join(r.DefaultsNotes().Lines(), "\n"); r.Recipe.Optimizer.Type != c.optimizer || !strings.Contains(notes, c.note) {
			t.Errorf("%s: optimizer %q, want %q and the note %q in\n%s", c.overrides, r.Recipe.Optimizer.Type, c.optimizer, c.note, notes)
		}
	}
}

func TestLowRankInPlans(t *testing.T) {
	const tuned, auto = "plan_for=8 model.pretrained=true ", "plan_for=8 model=auto "
	pretrained, probe := &jobfacts.Choice{Model: "resnet18", Side: 224}, &jobfacts.Choice{Model: "dinov2-small", Side: 224}
	for _, c := range []struct {
		overrides string
		choice    *jobfacts.Choice
		rank      int
		suggests  bool
	}{
		{tuned, nil, 0, true},
		{tuned + "low_rank=16", nil, 16, false},
		{tuned + "low_rank=0", nil, 0, false},
		{tuned + "optimizer=sgd", nil, 0, false},
		{"plan_for=8 optimizer=muon", nil, 0, false},
		{auto, pretrained, 32, false},
		{auto + "low_rank=0", pretrained, 0, false},
		{auto + "plan_for=1", pretrained, 0, false},
		{auto + "model.freeze=backbone", pretrained, 0, false},
		{auto, probe, 0, false},
	} {
		t.Run(c.overrides, func(t *testing.T) {
			skip.Case(t, c.suggests || c.rank > 0)
			r, err := resolveOnPhotos(t, c.overrides, c.choice)
			if err != nil {
				t.Fatal(err)
			}
			notes := strings.Join(r.PlanNotes().Lines(), "\n")
			if r.Recipe.LowRank != c.rank || strings.Contains(notes, "--low-rank 32") != c.suggests {
				t.Errorf("rank %d, want %d; want a suggestion: %v, in\n%s", r.Recipe.LowRank, c.rank, c.suggests, notes)
			}
		})
	}
}

func TestLowRankShortensTheEstimatedCommunication(t *testing.T) {
	seconds := func(overrides string) float64 {
		_, recipe := resolved(t, parsed(t, "model.pretrained=true batch=256 "+overrides), photos(4000))
		estimate, err := resolve.EstimateJobTime(recipe)
		if err != nil {
			t.Fatal(err)
		}
		return estimate.CommunicationSeconds()
	}
	if full, sketched := seconds(""), seconds("low_rank=32"); sketched > full/6 {
		t.Errorf("%.1f s with sketches, and %.1f s without", sketched, full)
	}
}

// A stage without sketches sends the same factors as in a job with full gradients.
func TestLowRankKeepsTheRuleForFactors(t *testing.T) {
	for _, overrides := range []string{"model=alexnet batch=512", "model=vgg11 batch=288"} {
		_, full := resolved(t, parsed(t, overrides), photos(4000))
		_, sketched := resolved(t, parsed(t, overrides+" low_rank=32"), photos(4000))
		if sketched.Factors != full.Factors {
			t.Errorf("%s: factors %q, want %q", overrides, sketched.Factors, full.Factors)
		}
	}
}
