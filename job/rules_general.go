package job

import (
	"convoy/internal/jobfacts"
	"convoy/internal/target"
	"convoy/internal/zoo"
)

// This file has the rules that are the same for all methods of training.

func hasNoFile(f *draft) bool { return f.origin != nil && f.origin.example }

// chooseExample marks the model and the data set of ParseOverrides as defaults, so that weights may replace the model.
func (f *draft) chooseExample() {
	for _, key := range []string{"model.name", "data.name"} {
		f.claim(OriginDefault, key)
	}
}

func asksForPretrained(f *draft) bool { return f.Pretrained && !f.awaitsChoice() }

// choosePinnedWeights replaces Pretrained by the address of the model's pinned weights. An override of
// model.pretrained or model.weights replaces the other key of the file. If Pretrained stays, Check says why.
func (f *draft) choosePinnedWeights() {
	asked, named := f.Overridden("model.pretrained"), f.Overridden("model.weights")
	if f.Weights.From != "" && (named || !asked) {
		f.Pretrained = asked == named
		return
	}
	f.publish(&jobfacts.Published{Model: zoo.DefaultPretrainedModel})
	if m, _ := zoo.Find(f.Model); m.Pretrained != (zoo.Pin{}) {
		if f.claim(OriginModel, "model.weights") {
			f.change().start.pinned = m.Pretrained.Address()
		}
		f.Weights.From, f.Weights.Loaded, f.Pretrained = m.Pretrained.Address(), Loaded{}, false
	}
}

// withPinnedWeights returns the job as choosePinnedWeights leaves it, so that Check can judge a file that was not parsed.
func (f File) withPinnedWeights() File {
	f.apply(Facts{}, (*draft).choosePinnedWeights)
	return f
}

func namesAdamW(f *draft) bool {
	return f.wasParsed() && f.Optimizer.canonical().Type == OptimizerAdamW
}

func (f *draft) chooseAdamWDecay() {
	choose(f, OriginDefault, "optimizer.weight_decay", &f.Optimizer.WeightDecay, adamWDecay)
}

// chooseMetric names the leading metric in the file, so that its readers need no data set.
// Accuracy stays unnamed, as in released files.
func (f *draft) chooseMetric() {
	switch metric := f.leadingMetric(f.data); {
	case f.data.Train == 0 || metric == MetricAccuracy || f.EarlyStop.Metric != "":
	case f.EarlyStop.Patience > 0:
		choose(f, OriginData, "early_stop.metric", &f.EarlyStop.Metric, metric)
	case f.Checkpoint.Best == "":
		choose(f, OriginData, "checkpoint.best", &f.Checkpoint.Best, metric)
	}
}

func (f *draft) chooseThresholds() {
	if f.data.Val > 0 && f.data.Kind().Has(target.Thresholds) && f.Thresholds == "" {
		choose(f, OriginData, "thresholds", &f.Thresholds, ThresholdsSignificant)
	}
}

// defaultTemperature is from the experiment in docs/reference/studies.md.
const defaultTemperature = 2

// chooseTemperature gives a job with a teacher its default temperature. A typed 0 also stands for the default.
func (f *draft) chooseTemperature() {
	if hasTeacher(&f.File) && f.Teacher.Temperature == 0 {
		f.Teacher.Temperature = defaultTemperature
		f.claim(OriginModel, "teacher.temperature")
	}
}
