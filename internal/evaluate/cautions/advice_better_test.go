package cautions_test

import (
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/evaluate/advice"
	"convoy/job"
	"convoy/models"
)

func TestBetter(t *testing.T) {
	const dino = "model=dinov2-small"
	for _, c := range []struct {
		sets            string
		channels, train int
		accuracy        float64
		want            string
	}{
		{"", 3, 300, 0.95, "--model auto"},
		{"", 1, 300, 0.5, "--model auto"},
		{"", 1, 300, 0.95, ""},
		{"model=resnet18", 3, 300, 0.95, ""},
		{"model=resnet18", 3, 300, 0.74, "--model auto"},
		{"teacher=big data.unlabelled_dir=more", 3, 300, 0.5, "--model mobilenet-v3-small"},
		{"model=resnet18 teacher=big", 3, 300, 0.74, ""},
		{dino + " data.folds=5", 3, 300, 0.95, "--model mobilenet-v3-small --teacher run"},
		{dino, 3, 300, 0.8, "more images"},
		{dino, 3, 3000, 0.8, "--freeze ..encoder.layer.9"},
		{dino + " model.freeze=none", 3, 3000, 0.8, "more images"},
	} {
		f, err := job.ParseOverrides(strings.Fields("model=lenet-relu data=pets data.dir=pets " + c.sets)...)
		if err != nil {
			t.Fatal(err)
		}
		d := job.Data{Channels: c.channels, Height: 32, Width: 32, Train: c.train, Classes: 10}
		if f, _, err = job.Resolve(f, job.Facts{Data: &d}); err != nil {
			t.Fatal(err)
		}
		scores := &api.Scores{Accuracy: c.accuracy}
		got := lastFlags(advice.Auto(f, d, scores)) + lastFlags(advice.Better(f, d, scores, "run"))
		if advice.LacksImages(f, d, scores) {
			got += "more images"
		}
		if got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func lastFlags(changes []advice.Change) string {
	if len(changes) == 0 {
		return ""
	}
	return strings.Join(changes[len(changes)-1].Flags, " ")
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
	for sets, want := range map[string]string{"": "--effort 2", "effort=2": "--effort 3", "effort=4": "", "model=auto": "--effort 2", "model=auto input.resize=112": "", "optimizer.lr=0.1": ""} {
		f, err := job.ParseOverrides(strings.Fields(sets)...)
		if err != nil {
			t.Fatal(err)
		}
		if got := lastFlags(advice.MoreEffort(f, &api.Scores{Accuracy: 0.5})); got != want {
			t.Errorf("%s: %q, want %q", sets, got, want)
		}
		if changes := advice.MoreEffort(f, &api.Scores{Accuracy: 0.99}); changes != nil {
			t.Errorf("%s: a good result gets %v", sets, changes)
		}
	}
}
