package job

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// These are data sets with one label and with several.
var (
	pets   = Data{Name: "pets", Manifest: strings.Repeat("ab", 32), Train: 1000, Val: 100, Test: 100, Classes: 3, Channels: 3, Height: 32, Width: 32}
	tagged = func() Data { d := pets; d.Target = TargetSeveral; return d }()
)

// resolved completes some lines of a job file for a data set.
func resolved(lines string, d Data, overrides ...string) (File, error) {
	if !strings.Contains(lines, "data:") {
		lines += "\ndata: pets"
	}
	f, err := Parse([]byte("model: lenet-relu\n"+lines), "job.yaml", overrides...)
	if err != nil {
		return f, err
	}
	f = forData(f, d)
	return f, f.Fits(d)
}

func TestKeysOfLabelsAreWrittenAndReadAgain(t *testing.T) {
	f, err := resolved(`data: {dir: pets, labels: "my [1].csv", file_column: 2, label_column: [cat, 7, "sea lion"], split_column: "set, v2", label_separator: "\t", copies: ignore}
class_weights: {cat: 10, 007: 0.5, true: 2, "a: {b}, c!": 3, Möwe: 4}
sampling: balanced`, pets)
	if err != nil {
		t.Fatal(err)
	}
	table := Table{Path: "my [1].csv", FileColumn: "2", LabelColumn: "cat,7,sea lion", SplitColumn: "set, v2", Separator: "\t"}
	weights := map[string]float32{"cat": 10, "007": 0.5, "true": 2, "a: {b}, c!": 3, "Möwe": 4}
	again, err := Parse(f.YAML(), "job.yaml")
	if err != nil {
		t.Fatalf("%v in\n%s", err, f.YAML())
	}
	r, err := ParseRecipe(again.Recipe(pets).Canonical())
	if err != nil || r.Hash() != f.Recipe(pets).Hash() || FileOf(r).Recipe(pets).Hash() != r.Hash() || r.Sampling != SamplingBalanced {
		t.Errorf("the recipe is %s: %v", r.Canonical(), err)
	}
	if again.Data.Table != table || again.Data.Copies != CopiesIgnore || !reflect.DeepEqual(r.ClassWeights.ByName, weights) {
		t.Errorf("read %+v and %v", again.Data, r.ClassWeights)
	}
	for override, want := range map[string]string{"[a, 2]": "a,2", "a, b": "a, b", "#": "#"} {
		if err := f.Set("data.label_column=" + override); err != nil || f.Data.Table.LabelColumn != want {
			t.Errorf("%s gives %q, want %q: %v", override, f.Data.Table.LabelColumn, want, err)
		}
	}
}

func TestMostClassWeightsCanBeWritten(t *testing.T) {
	f, _ := resolved("", pets)
	f.ClassWeights.ByName = map[string]float32{}
	for class := range maxWeighted {
		f.ClassWeights.ByName[fmt.Sprint(class, "!")] = 2
	}
	if again, err := Parse(f.YAML(), "job.yaml"); err != nil || len(again.ClassWeights.ByName) != maxWeighted {
		t.Errorf("read %d weights: %v", len(again.ClassWeights.ByName), err)
	}
	if f.ClassWeights.ByName["more"] = 2; f.Check() == nil {
		t.Error("one more is accepted")
	}
}

func TestNoRemedyChangesNoRecipe(t *testing.T) {
	plain, _ := resolved("", pets)
	f, err := resolved("class_weights: none\nsampling: uniform", pets)
	if canonical := string(f.Recipe(pets).Canonical()); err != nil || canonical != string(plain.Recipe(pets).Canonical()) || strings.Contains(canonical, "class_weights") {
		t.Errorf("the recipe is %s: %v", canonical, err)
	}
}

func TestRemediesAdaptTheDefaults(t *testing.T) {
	for lines, want := range map[string]struct {
		batch   int
		augment Augment
	}{
		"":                                   {8, Augment{}},
		"class_weights: balanced":            {64, Augment{}},
		"class_weights: balanced\nbatch: 16": {16, Augment{}},
		"sampling: balanced":                 {8, Augment{Shift: 4}},
		"sampling: balanced\naugment: {flip: true}": {8, Augment{Flip: true, Shift: 4}},
		"sampling: balanced\noptimizer: {lr: 0.1}":  {8, Augment{Shift: 4}},
	} {
		f, err := resolved(lines, tagged)
		if err == nil {
			_, err = ParseRecipe(f.Recipe(tagged).Canonical())
		}
		if err != nil || f.Batch != want.batch || f.Augment != want.augment {
			t.Errorf("%q has the batch %d and %+v: %v", lines, f.Batch, f.Augment, err)
		}
	}
}

func TestFineTuningDoesNotClipWeightedGradients(t *testing.T) {
	for weights, want := range map[string]float32{"none": 1, "balanced": 0} {
		f, err := resolved("class_weights: "+weights, pets, "model.weights=given.safetensors")
		if err != nil || f.Optimizer.ClipNorm != want {
			t.Errorf("%s: clip_norm %v, want %v: %v", weights, f.Optimizer.ClipNorm, want, err)
		}
	}
}

func TestLabelsChooseTheMetric(t *testing.T) {
	for _, c := range []struct {
		lines      string
		d          Data
		stop, best string
	}{
		{"early_stop: {patience: 2}", pets, MetricAccuracy, MetricAccuracy},
		{"", tagged, "", MetricMeanAP},
		{"sampling: balanced\nearly_stop: {patience: 2}", tagged, MetricMeanAP, MetricMeanAP},
		{"sampling: balanced", pets, "", MetricBalancedAccuracy},
		{"class_weights: balanced\nearly_stop: {patience: 2}\ncheckpoint: {best: loss}", pets, MetricBalancedAccuracy, MetricLoss},
		{"early_stop: {patience: 2, metric: micro_f1}", tagged, MetricMicroF1, MetricMicroF1},
		{"checkpoint: {best: none}", tagged, "", ""},
	} {
		f, err := resolved(c.lines, c.d)
		written, _ := Parse(f.YAML(), "job.yaml") // as its readers have it, without the data set
		if stop := f.Recipe(c.d).EarlyStop.Metric; err != nil || stop != c.stop || written.BestBy() != c.best {
			t.Errorf("%q stops by %q and keeps the best by %q, want %q and %q: %v", c.lines, stop, written.BestBy(), c.stop, c.best, err)
		}
	}
}

func TestWhatDoesNotSuitTheLabelsIsRejected(t *testing.T) {
	large := tagged
	large.Classes, large.Val = 1000, 16_101
	for _, c := range []struct {
		lines string
		d     Data
		want  string
	}{
		{"checkpoint: {best: balanced_accuracy}", tagged, "job.yaml:2:20: checkpoint.best balanced_accuracy needs single-label data"},
		{"early_stop: {patience: 1, metric: mean_average_precision}", pets, "early_stop.metric mean_average_precision needs multi-label data"},
		{"loss: cross-entropy", tagged, "leave it out, or take binary-cross-entropy"},
		{"loss: binary-cross-entropy", pets, "needs multi-label data"},
		{"", large, "the limit is 16100: take a smaller validation or test split"},
		{"sampling: balanced\ndata: {name: pets, window: 2}", pets, "take class_weights balanced instead"},
		{"sampling: often", pets, "want uniform, balanced"},
		{"sampling: weighted", tagged, "does not work with multi-label data"},
		{"sampling: weighted\nclass_shares: [1, 0]", pets, "class_shares[1] 0"},
		{"sampling: weighted\nclass_shares: [" + strings.Repeat("1, ", pets.Classes) + "1]", pets, "give one for each"},
		{"class_shares: [1, 2]", pets, "is for sampling weighted"},
		{"sampling: sequential\nepoch_examples: 50000", pets, "with sampling sequential, an epoch has at most"},
		{"sampling: sequential\ndata: {name: pets, window: 2}", pets, "leave out one of them"},
		{"epoch_examples: 50000\ndata: {name: pets, window: 2}", pets, "with data.window, an epoch has at most"},
		{"class_weights: []", pets, "want none, balanced, or classes with their weights"},
		{"class_weights: {}", pets, "want none, balanced"},
		{"class_weights: {cat: 0}", pets, `class "cat" has the weight 0`},
		{"class_weights: {cat: much}", pets, `the weight of class "cat" is "much"`},
		{"class_weights: {cat: }", pets, `the weight of class "cat" is empty`},
		{"class_weights: {cat: 1, cat: 2}", pets, "twice"},
		{"data: {name: pets, label_column: {a: b}}", pets, "want a column's heading"},
	} {
		if _, err := resolved(c.lines, c.d); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.lines, err, c.want)
		}
	}
	f, _ := resolved("", pets)
	large.Target = "boxes"
	if err := f.Recipe(large).Check(); err == nil || !strings.Contains(err.Error(), `targets of the type "boxes"`) {
		t.Errorf("an unknown target: %v", err)
	}
	err := ClassWeights{ByName: map[string]float32{"cats": 2}}.CheckNames([]string{"dog", "cat"})
	if err == nil || !strings.Contains(err.Error(), `did you mean "cat"?`) {
		t.Errorf("an unknown class: %v", err)
	}
}

func TestDataChoosesTheMetricOfASweep(t *testing.T) {
	for _, c := range []struct {
		section string
		d       Data
		want    string
	}{
		{"parameters: {seed: [1, 2]}", pets, MetricAccuracy},
		{"parameters: {seed: [1, 2]}", tagged, MetricMeanAP},
		{"parameters: {class_weights: [none, {cat: 3}]}", pets, MetricBalancedAccuracy},
		{"metric: accuracy, parameters: {seed: [1, 2]}", tagged, MetricAccuracy},
		{"metric: micro_f1, parameters: {seed: [1, 2]}", pets, "sweep.metric micro_f1 needs multi-label data"},
	} {
		s, err := ParseSweep([]byte("model: lenet-relu\ndata: pets\nsweep: {"+c.section+"}"), "sweep.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if err := s.ChooseMetric([]Data{c.d, c.d}); err == nil && s.Metric != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %s and %v, want %s", c.section, s.Metric, err, c.want)
		}
	}
}
