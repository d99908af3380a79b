//go:build long

package auto

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/test/skip"
	"convoy/job"
)

func TestBudget(t *testing.T) {
	for _, c := range []struct {
		images, side int
		overrides    string
		want         string // the side of each candidate, or out
	}{
		{300, 32, "", "112 128 0"},
		{300, 120, "", "126 128 0"},
		{99, 500, "", "140 128 out"},
		{4000, 28, "", "112 128 0"},
		{12_000, 43, "", "56 64 0"},
		{27_000, 64, "", "70 64 0"},
		{50_000, 32, "", "out out 0"},
		{50_000, 32, "model.pretrained=true", "56 64"},
		{50_000, 32, "input.resize=224", "140 128 0"}, // the typed size takes the place of these
		{1_000_000, 128, "", "140 128 0"},
		{500, 500, "effort=2", "224 160 0"},
		{300, 32, "teacher=big", "128 0"},
	} {
		typed, err := job.ParseOverrides(strings.Fields("model=auto " + c.overrides)...)
		if err != nil {
			t.Fatal(err)
		}
		got := lists.Map(candidatesFor(typed), func(k *candidate) string {
			if k.fitBudget(typed, &sample{ofImages: c.images, side: c.side}); k.excluded != "" {
				return "out"
			}
			return fmt.Sprint(k.Side)
		})
		if strings.Join(got, " ") != c.want {
			t.Errorf("%d images of %d pixels with %q: %v, want %s", c.images, c.side, c.overrides, got, c.want)
		}
	}
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		metric       string
		images       int
		scores       [3]float64 // of DINOv2, MobileNetV3 and the network from scratch
		want, reason string
	}{
		{job.MetricAccuracy, 600, [3]float64{0.94, 0.88, 0.7}, "dinov2-small", "best score"},
		{job.MetricAccuracy, 600, [3]float64{0.68, 0.74, 0.35}, "mobilenet-v3-large", "best score"},
		{job.MetricAccuracy, 600, [3]float64{1, 0.999, 0.9}, "mobilenet-v3-large", "predicts faster"},
		{job.MetricAccuracy, 600, [3]float64{0.8, 0.75, 0.6}, "dinov2-small", "best score"},
		{job.MetricAccuracy, 20_000, [3]float64{0.8, 0.75, 0.6}, "mobilenet-v3-large", "from the full training on 20000 images"},
		{job.MetricAccuracy, 1000, [3]float64{0.15, 0.08, 0.01}, "dinov2-small", "best score"},
		{job.MetricMAE, 600, [3]float64{12, 11, 7}, "fast", "best score"},
		{job.MetricMAE, 600, [3]float64{13, 10, 8.5}, "mobilenet-v3-large", "from the full training"},
		{job.MetricR2, 600, [3]float64{math.NaN(), 0.5, -3}, "mobilenet-v3-large", "best score"},
	} {
		all := candidatesFor(job.File{})
		all[0].file.Weights.Freeze = []string{"backbone"}
		for i, k := range all {
			k.sample = &sample{ofImages: c.images}
			k.multiplyAdds, k.score = []int{80, 4, 1}[i], score{value: c.scores[i], images: 600, trainedOn: []int{480, 480, 300}[i]}
		}
		winner, reason := decide(all, metric{target.MetricNamed(c.metric)})
		if winner.name() != c.want || !strings.Contains(reason, c.reason) {
			t.Errorf("%s of %v, for %d images: %s, because %s; want %s", c.metric, c.scores, c.images, winner.name(), reason, c.want)
		}
	}
}

func TestOnlyAClearGapIsHopeless(t *testing.T) {
	all := candidatesFor(job.File{})
	for _, k := range all {
		k.sample = &sample{ofImages: 108}
	}
	all[1].score = score{value: 0.9, images: 108, trainedOn: 87}
	for _, c := range []struct {
		soFar score
		want  bool
	}{
		{score{value: 0.85, images: 54, trainedOn: 54}, false},
		{score{value: 0.85, images: 5400, trainedOn: 54}, true},
		{score{value: 0.7, images: 54, trainedOn: 54}, true},
	} {
		if got := isHopeless(all[2], c.soFar, all[:2], metric{target.MetricNamed(job.MetricAccuracy)}); got != c.want {
			t.Errorf("%v behind 90 %%: hopeless is %v", c.soFar, got)
		}
	}
}

func TestTrialFromScratchFollowsTypedEpochs(t *testing.T) {
	skip.Long(t)
	typed, err := job.ParseOverrides("effort=1", "epochs=3", "optimizer.lr=0.5")
	if err != nil {
		t.Fatal(err)
	}
	drawn, err := core.TrainingSample(t.Context(), core.Digits(), 20)
	if err != nil {
		t.Fatal(err)
	}
	k := candidate{file: typed, sample: &sample{set: drawn, ofImages: 80}}
	keys := strings.Join(k.trialKeys(), " ")
	if !strings.Contains(keys, "epochs=6") || strings.Contains(keys, "optimizer") {
		t.Errorf("a quarter of the images get %s: want twice the epochs, and no other key of the user", keys)
	}
}
