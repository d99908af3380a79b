package runs_test

import (
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/client/advice"
	"convoy/gradient"
	"convoy/job"
	"convoy/models"
)

func TestBetter(t *testing.T) {
	const dino = "model=dinov2-small model.pretrained=true"
	for _, c := range []struct {
		sets            string
		channels, train int
		accuracy        float64
		want            string
	}{
		{"", 3, 300, 0.95, "train --data pets --pretrained"},
		{"", 1, 300, 0.5, ""},
		{"model.pretrained=true", 3, 300, 0.95, ""},
		{"model.pretrained=true", 3, 300, 0.74, "train --data pets --model dinov2-small --pretrained"},
		{"model.pretrained=true input.fit=pad sampling=balanced", 3, 300, 0.74, "train --data pets --sampling balanced --fit pad --set input.crop_pct=1 --model dinov2-small --pretrained"},
		{"teacher=big data.unlabelled_dir=more", 3, 300, 0.5, "train --data pets --teacher big --unlabelled-data more --pretrained"},
		{"model.pretrained=true teacher=big", 3, 300, 0.74, ""},
		{dino + " data.folds=5", 3, 300, 0.95, "train --data pets --model mobilenet-v3-small --pretrained --teacher run"},
		{dino, 3, 300, 0.8, "model eval run --mistakes-picture mistakes.png"},
		{dino, 3, 3000, 0.8, "train --data pets --model dinov2-small --pretrained --freeze ..encoder.layer.9"},
		{dino + " model.freeze=none", 3, 3000, 0.8, "model eval run --mistakes-picture mistakes.png"},
	} {
		f, err := job.ParseOverrides(strings.Fields("data=pets " + c.sets)...)
		if err != nil {
			t.Fatal(err)
		}
		d := job.Data{Channels: c.channels, Height: 32, Width: 32, Train: c.train, Classes: 10}
		if got := strings.Join(advice.Better(f, d, &api.Scores{Accuracy: c.accuracy}, "run").Args, " "); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// The model and the layer are those of the advice above.
func TestTwoBlocksAreLeftToTrain(t *testing.T) {
	net, err := models.ForRecipe(job.Recipe{Model: "dinov2-small", Data: job.Data{Channels: 3, Height: 28, Width: 28, Classes: 2}, Weights: job.Weights{Freeze: []string{"..encoder.layer.9"}}})
	if err != nil {
		t.Fatal(err)
	}
	layout := net.Layout()
	if first := layout[slices.IndexFunc(layout, func(t gradient.Tensor) bool { return !t.Frozen })]; first.Layer() != "encoder.layer.10.norm1" {
		t.Errorf("training begins at %s", first.Name)
	}
}

func TestMoreEffort(t *testing.T) {
	for sets, want := range map[string]string{"": "train --data pets --effort 2", "effort=2": "train --data pets --effort 3", "effort=4": "", "epochs=50": ""} {
		f, err := job.ParseOverrides(strings.Fields(sets)...)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(advice.MoreEffort(f, []string{"--data", "pets"}, &api.Scores{Accuracy: 0.5}).Args, " "); got != want {
			t.Errorf("%s: %q, want %q", sets, got, want)
		}
		if step := advice.MoreEffort(f, nil, &api.Scores{Accuracy: 0.99}); step.Args != nil {
			t.Errorf("%s: a good result gets %v", sets, step)
		}
	}
}
