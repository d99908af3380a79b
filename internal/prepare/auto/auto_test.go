//go:build long

package auto

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/hub"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/test/skip"
	"convoy/internal/zoo"
	"convoy/job"
)

func TestBudget(t *testing.T) {
	for _, c := range []struct {
		images, side int
		overrides    string
		want         string // the side of each candidate, or out
	}{
		{300, 32, "", "112 128 0"},
		{99, 500, "", "112 128 out"},
		{4000, 28, "", "112 128 0"},
		{12_000, 43, "", "56 64 0"},
		{27_000, 64, "", "70 64 0"},
		{50_000, 32, "", "out out 0"},
		{50_000, 32, "model.pretrained=true", "56 64"},
		{50_000, 32, "input.resize=224", "112 128 0"}, // the typed size takes the place of these
		{1_000_000, 128, "", "112 128 0"},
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
			k.multiplyAdds, k.score = []int{80, 4, 1}[i], score{value: c.scores[i], images: 600, trainedOn: []int{480, 480, 300}[i]}
		}
		winner, reason := decide(all, &sample{ofImages: c.images}, metric{target.MetricNamed(c.metric)})
		if winner.name() != c.want || !strings.Contains(reason, c.reason) {
			t.Errorf("%s of %v, for %d images: %s, because %s; want %s", c.metric, c.scores, c.images, winner.name(), reason, c.want)
		}
	}
}

func TestOnlyAClearGapIsHopeless(t *testing.T) {
	all := candidatesFor(job.File{})
	all[1].score = score{value: 0.9, images: 108, trainedOn: 87}
	for _, c := range []struct {
		soFar score
		want  bool
	}{{score{0.85, 54, 54}, false}, {score{0.85, 5400, 54}, true}, {score{0.7, 54, 54}, true}} {
		if got := isHopeless(all[2], c.soFar, all[:2], &sample{ofImages: 108}, metric{target.MetricNamed(job.MetricAccuracy)}); got != c.want {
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
	k := candidate{file: typed}
	keys := strings.Join(k.trialKeys(&sample{set: drawn, ofImages: 80}, metric{}), " ")
	if !strings.Contains(keys, "epochs=6") || strings.Contains(keys, "optimizer") {
		t.Errorf("a quarter of the images get %s: want twice the epochs, and no other key of the user", keys)
	}
}

// If a backbone's input differed from its weights', the winner would have to read its images a second time.
func TestInputsAreThoseOfThePinnedWeights(t *testing.T) {
	skip.Long(t)
	skip.Offline(t)
	h, err := hub.FromEnvironment(func(path string) string { return path })
	if err != nil {
		t.Fatal(err)
	}
	h.Note = func(text string) { t.Log(text) }
	for _, b := range backbones {
		m, _ := zoo.Find(b.model)
		published, err := h.Open(t.Context(), m.Pretrained.Address())
		if err != nil {
			t.Fatal(err)
		}
		config, err := published.Config(t.Context())
		want := lists.Where(config.Input, func(setting string) bool { return !strings.HasPrefix(setting, "input.resize=") })
		if err != nil || !slices.Equal(b.input, want) {
			t.Errorf("%s has %v, and its weights %v: %v", b.model, b.input, want, err)
		}
	}
}
