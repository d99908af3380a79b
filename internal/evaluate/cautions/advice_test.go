package cautions_test

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/evaluate/advice"
	"convoy/job"
)

// epochsOfRun writes a history as its epochs' train loss, train accuracy, test
// loss and test accuracy.
func epochsOfRun(rows ...[4]float64) []ledger.EpochMetrics {
	history := make([]ledger.EpochMetrics, len(rows))
	for i, r := range rows {
		history[i] = ledger.EpochMetrics{Number: i + 1, TrainLoss: r[0], TrainAccuracy: r[1], Test: &api.Scores{Loss: r[2], Accuracy: r[3]}}
	}
	return history
}

// recipeOf is a recipe that a command line gives for a data set.
func recipeOf(t *testing.T, d job.Data, sets ...string) job.Recipe {
	t.Helper()
	f, err := job.Parse([]byte("model: lenet-relu\ndata: some\n"), "command line", sets...)
	if err != nil {
		t.Fatal(err)
	}
	return f.Recipe(d)
}

var (
	manyDigits = job.Data{Name: "digits", Train: 60000, Test: 10000, Classes: 10, Channels: 1, Height: 28, Width: 28}
	fewPhotos  = job.Data{Name: "photos", Train: 800, Test: 200, Classes: 4, Channels: 3, Height: 64, Width: 64}
	twoClasses = job.Data{Name: "pets", Train: 900, Test: 100, Classes: 2, Channels: 3, Height: 64, Width: 64}
	handful    = job.Data{Name: "tiny", Train: 12, Test: 4, Classes: 2, Channels: 3, Height: 64, Width: 64}
)

func TestAdvice(t *testing.T) {
	for _, c := range []struct {
		name    string
		data    job.Data
		sets    []string
		history []ledger.EpochMetrics
		want    []string // parts of the text, none: it is empty
	}{
		{
			"lenet with another rate than its own", manyDigits,
			[]string{"model=lenet", "optimizer.lr=0.2"},
			epochsOfRun([4]float64{2.309, 0.1, 2.3033, 0.0971}, [4]float64{2.3053, 0.101, 2.3035, 0.1036}, [4]float64{2.3048, 0.1, 2.3042, 0.0998}),
			[]string{"learned next to nothing", "9.98 %", "values that suit the model", "train --job runs/a/job.yaml --set optimizer.lr=", "model.init=balanced"},
		},
		{
			"MNIST's most frequent digit for every picture", manyDigits,
			[]string{"model=lenet", "optimizer.lr=0.2", "epochs=1"},
			epochsOfRun([4]float64{2.31, 0.1124, 2.301, 0.1135}),
			[]string{"learned next to nothing", "model.init=balanced"},
		},
		{
			"lenet's plateau, where chance lifts the accuracy", manyDigits,
			[]string{"model=lenet", "optimizer.lr=0.1", "batch=128", "epochs=2"},
			epochsOfRun([4]float64{2.3087, 0.0985, 2.3079, 0.1}, [4]float64{2.3067, 0.1014, 2.3026, 0.1354}),
			[]string{"learned next to nothing", "13.54 %", "model.init=balanced"},
		},
		{
			"penalties that do not fall", manyDigits,
			[]string{"model=lenet5", "optimizer.lr=1"},
			epochsOfRun([4]float64{344, 0.1225, 363, 0.126}, [4]float64{360, 0.1233, 353, 0.126}, [4]float64{355, 0.1233, 353, 0.126}),
			[]string{"loss stays at 355", "same answer", "--set optimizer.lr=0.016"},
		},
		{
			"a rate of 1000", manyDigits,
			[]string{"optimizer.lr=1000"},
			epochsOfRun([4]float64{5e6, 0.1, 324, 0.1}, [4]float64{324, 0.1, 324, 0.0995}),
			[]string{"diverged", "--set optimizer.lr=0.2`"},
		},
		{
			"a high loss after a single step", fewPhotos,
			[]string{"batch=1024", "epochs=1"},
			epochsOfRun([4]float64{1.9, 0.25, 2.5, 0.25}),
			[]string{"learned next to nothing", "only 1 step. "},
		},
		{
			"an explosion within 12 steps", fewPhotos, nil,
			epochsOfRun([4]float64{9, 0.25, 40, 0.25}, [4]float64{50, 0.25, 60, 0.25}),
			[]string{"diverged"},
		},
		{
			"guessing with the model's own values", manyDigits, nil,
			epochsOfRun([4]float64{2.31, 0.1, 2.303, 0.1}),
			[]string{"learned next to nothing", "a tenth of the learning rate", "--set optimizer.lr=0.02 --set input.normalize=dataset`"},
		},
		{
			"guessing after 12 steps", fewPhotos, nil,
			epochsOfRun([4]float64{1.39, 0.25, 1.386, 0.25}, [4]float64{1.386, 0.26, 1.385, 0.27}),
			[]string{"only 12 steps", "--set batch=32 --set optimizer.lr=0.042 ", "--set epochs=8`"},
		},
		{
			"guessing after 25 steps of a small batch", fewPhotos,
			[]string{"batch=32", "epochs=1"},
			epochsOfRun([4]float64{1.39, 0.25, 1.386, 0.25}),
			[]string{"only 25 steps", "--set epochs=8`"},
		},
		{
			"one answer for classes of 90 and 10 %", twoClasses, nil,
			epochsOfRun([4]float64{0.326, 0.899, 0.325, 0.9}, [4]float64{0.3255, 0.9, 0.325, 0.9}, [4]float64{0.3252, 0.9, 0.325, 0.9}),
			[]string{"loss stays at 0.325", "same answer"},
		},
		{
			"photos by heart", fewPhotos, nil,
			epochsOfRun([4]float64{0.9, 0.6, 1.5, 0.35}, [4]float64{0.01, 0.999, 4, 0.36}),
			[]string{"99.90 %", "36.00 %", "job.yaml --set augment.crop=8`", "if left and right do not matter"},
		},
		{"digits by heart", manyDigits, nil, epochsOfRun([4]float64{0.01, 0.999, 4, 0.36}), []string{"augment.shift=2"}},

		{
			"the first command", manyDigits, nil,
			epochsOfRun([4]float64{0.6493, 0.7849, 0.1197, 0.9649}, [4]float64{0.0841, 0.9753, 0.0678, 0.9798}, [4]float64{0.0518, 0.9847, 0.0513, 0.9848}), nil,
		},
		{"its first epoch", manyDigits, nil, epochsOfRun([4]float64{0.6493, 0.7849, 0.1197, 0.9649}), nil},
		{"right answers from small outputs", manyDigits, nil, epochsOfRun([4]float64{2.3, 0.3, 2.29, 0.6}), nil},
		{"a slow first epoch", fewPhotos, nil, epochsOfRun([4]float64{1.38, 0.29, 1.3, 0.41}), nil},
		{
			"CIFAR-10 after 30 epochs",
			job.Data{Train: 50000, Test: 10000, Classes: 10, Channels: 3, Height: 32, Width: 32},
			nil,
			epochsOfRun([4]float64{1.6, 0.41, 1.2, 0.56}, [4]float64{0.02, 0.995, 1.4, 0.74}), nil,
		},
		{"two classes of 90 and 10 %", twoClasses, nil, epochsOfRun([4]float64{0.33, 0.9, 0.31, 0.9}, [4]float64{0.21, 0.92, 0.22, 0.91}), nil},
		{"a handful of pictures", handful, nil, epochsOfRun([4]float64{0.7, 0.5, 0.69, 0.5}, [4]float64{0.6, 0.67, 0.66, 0.5}), nil},
		{"a handful that went well", handful, nil, epochsOfRun([4]float64{0.1, 1, 0.3, 0.75}), nil},
		{"all right from the start", twoClasses, nil, epochsOfRun([4]float64{0.001, 1, 0.001, 1}, [4]float64{0.001, 1, 0.001, 1}), nil},
		{"no epoch", manyDigits, nil, nil, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := advice.Of(c.history, recipeOf(t, c.data, c.sets...), nil, "coordinator train --job runs/a/job.yaml")
			for _, want := range c.want {
				if !strings.Contains(got, want) {
					t.Errorf("%q\nlacks %q", got, want)
				}
			}
			if c.want == nil && got != "" {
				t.Errorf("%q for a healthy run", got)
			}
			if strings.Count(got+" ", ". ") > 2 {
				t.Errorf("%q has more than two sentences", got)
			}
		})
	}
}

// TestAdviceLeavesToCautions: these runs look as if they guessed or were stuck, by their accuracy.
func TestAdviceLeavesToCautions(t *testing.T) {
	several := manyDigits
	several.Target = job.TargetSeveral
	favouring := &api.Measured{Metrics: []*api.Metric{{Name: job.MetricBalancedAccuracy, Value: 0.8}}}
	for name, c := range map[string]struct {
		data     job.Data
		accuracy float64
		measured *api.Measured
	}{
		"several labels":        {several, 0.05, nil},
		"rare classes favoured": {manyDigits, 0.09, favouring},
		"unequal classes":       {twoClasses, 0.9, &api.Measured{Occurring: 2, CommonestExamples: 90, RarestExamples: 10}},
	} {
		history := epochsOfRun([4]float64{0.5, c.accuracy, 0.4, c.accuracy}, [4]float64{0.5, c.accuracy, 0.4, c.accuracy})
		if history[1].Test.Measured = c.measured; c.measured == favouring {
			history[1].TrainLoss = 0.3
		}
		if got := advice.Of(history, recipeOf(t, c.data), nil, "again"); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestAdviceWorks: the commands' settings are ones that the job file takes.
func TestAdviceWorks(t *testing.T) {
	dead := epochsOfRun([4]float64{2.31, 0.1, 2.303, 0.1})
	for _, sets := range [][]string{
		{"model=lenet", "optimizer.lr=0.2"},
		{"model=nin", "optimizer={lr: 3, momentum: 0.9, nesterov: true}", "schedule={type: step, every: 1, gamma: 0.5, scale_batch: 32}"},
		{"optimizer={lr: 3, momentum: 0.9, nesterov: true}", "schedule=cosine", "model.init=he"},
		{"model=vgg11/8", "optimizer.lr=9", "input={normalize: range, low: -1, high: 1}"},
		{"model=googlenet", "batch=31"},
	} {
		r := recipeOf(t, manyDigits, sets...)
		text := advice.Of(dead, r, nil, "again")
		_, command, found := strings.Cut(strings.TrimSuffix(text, "`"), "`again --set ")
		if !found {
			t.Errorf("%v: %q has no command", sets, text)
			continue
		}
		given := append(sets, strings.Split(command, " --set ")...)
		better := recipeOf(t, manyDigits, given...)
		if got := better.DefaultOverrides(); len(r.DefaultOverrides()) > 0 && len(got) > 0 {
			t.Errorf("%v: after %q the values still lack %q", sets, text, got)
		}
	}
}

// TestNoFalseAlarm draws runs of networks that get better, with any numbers of
// classes and examples, and the noise that these have.
func TestNoFalseAlarm(t *testing.T) {
	s := rand.New(rand.NewPCG(1, 2))
	draw := func(n int, share float64) float64 {
		right := 0
		for range min(n, 2000) {
			if s.Float64() < share {
				right++
			}
		}
		return float64(right) / float64(min(n, 2000))
	}
	alarms := 0
	const runs = 5000
	for range runs {
		d := job.Data{Train: 1 + s.IntN(3000), Test: 1 + s.IntN(500), Classes: 2 + s.IntN(20), Channels: 3, Height: 32, Width: 32}
		p := 1 / float64(d.Classes)
		skill, loss := 0.3+0.3*s.Float64(), math.Log(float64(d.Classes))
		var history []ledger.EpochMetrics
		for e := range 1 + s.IntN(4) {
			right := p + (1-p)*skill
			history = append(history, ledger.EpochMetrics{
				Number: e + 1, TrainLoss: loss * (1 - skill/2),
				TrainAccuracy: draw(d.Train, right), Test: &api.Scores{Loss: loss * (1 - skill/2), Accuracy: draw(d.Test, right)},
			})
			skill += (1 - skill) / 3
		}
		if text := advice.Of(history, recipeOf(t, d), nil, "again"); text != "" {
			alarms++
			t.Logf("%+v of %+v: %s", history, d, text)
		}
	}
	if alarms > runs/1000 {
		t.Errorf("%d of %d healthy runs are called unhealthy", alarms, runs)
	}
}
