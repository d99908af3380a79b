package job

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/internal/jobfacts"
	"convoy/nn"
)

// A jobKind is a job that gets its defaults from one group of rules.
type jobKind struct {
	overrides string
	adapt     func(*Facts) // changes those of photoFacts; it may be nil
}

func withoutConfig(facts *Facts) { facts.Published = nil }

func withModule(isPretrained bool) func(*Facts) {
	return func(facts *Facts) {
		facts.Published, facts.Measures = nil, &jobfacts.ModuleMeasures{FanIn: 100, Features: 30, Sensitivity: 1}
		facts.Module = &jobfacts.Module{ModuleConfig: jobfacts.ModuleConfig{Pretrained: isPretrained, Classes: 2, Shape: [3]int{3, 32, 32}}}
		facts.ModuleLayers = List(nn.Chain{nn.Flatten{}, nn.Linear{Out: 2}})
	}
}

func withRun(overrides string) func(*Facts) {
	return func(facts *Facts) {
		run, err := ParseOverrides(strings.Fields(overrides)...)
		if err != nil {
			panic(err)
		}
		facts.Published, facts.Run = nil, new(forData(run, photos900).Recipe(photos900))
		facts.Update, facts.Trainable = &Update{SameTask: true, SameClasses: true}, map[string]bool{"": true}
		for _, k := range keys {
			facts.Trainable[k.path] = true
		}
	}
}

const fromScratch = " model.pretrained=false"

var jobKinds = map[string]jobKind{
	"lenet":               {"model=lenet-relu", withoutConfig},
	"lenet-5":             {"model=lenet5", withoutConfig},
	"resnet":              {"model=resnet20", withoutConfig},
	"vgg with adam":       {"model=vgg11/4 optimizer=adam", withoutConfig},
	"balanced":            {"model=resnet20 sampling=balanced", withoutConfig},
	"layers":              {"model.layers=[{type:\tflatten},{type:\tlinear,out:\t2}]", withoutConfig},
	"effort":              {"effort=3" + fromScratch, withoutConfig},
	"effort with a model": {"model=resnet20 effort=2", withoutConfig},
	"muon":                {"model=resnet20 optimizer=muon", withoutConfig},
	"low rank":            {"model=resnet20 low_rank=8", withoutConfig},
	"fine-tuning":         {"model=resnet18 model.pretrained=true", nil},
	"tuning with effort":  {"model=resnet18 model.pretrained=true effort=2", nil},
	"scaled fine-tuning":  {"model=mobilenet-v2 model.pretrained=true", nil},
	"frozen backbone":     {"model=resnet18 model.pretrained=true model.freeze=backbone", nil},
	"file of weights":     {"model=resnet18 model.weights=net.pt", withoutConfig},
	"probe":               {"model=dinov2-small model.pretrained=true", nil},
	"probe with effort":   {"model=dinov2-small model.pretrained=true effort=2", nil},
	"update":              {"model.weights=run", withRun("model=resnet20 augment.flip=true augment.shift=2 class_weights=balanced focal_gamma=2 model.freeze=[conv1] model.update_statistics=[bn1]")},
	"untrained module":    {"model.weights=net", withModule(false)},
	"module with sgd":     {"model.weights=net optimizer=sgd", withModule(false)},
	"pretrained module":   {"model.weights=net", withModule(true)},
}

func (kind jobKind) parse(more ...string) (File, error) {
	return ParseOverrides(slices.Concat([]string{"data=cats"}, strings.Split(kind.overrides, " "), more)...)
}

// A variedJob is a job of one kind, to which the tests add single keys.
type variedJob struct {
	jobKind
	typed, usual File // usual is resolved
	facts        Facts
}

func (kind jobKind) job(t *testing.T) variedJob {
	t.Helper()
	typed, err := kind.parse()
	if err != nil {
		t.Fatal(err)
	}
	facts := photoFacts(typed)
	facts.Network.Size = jobfacts.Facts{Layers: 20, Parameters: 270_000, Normalised: true}
	if kind.adapt != nil {
		kind.adapt(&facts)
	}
	return variedJob{kind, typed, withFacts(typed, facts), facts}
}

// with returns the resolved job with one more key, or an error if that is refused.
func (j variedJob) with(k *key, value string) (File, error) {
	if err := j.typed.Set(k.path + "=" + value); err != nil {
		return File{}, err
	}
	f, _, err := Resolve(j.typed, j.facts)
	return f, cmp.Or(err, f.Check())
}

// forEachKey calls check with each kind of job, and each key of how it is trained.
func forEachKey(t *testing.T, check func(t *testing.T, j variedJob, usual File, k *key)) {
	for name, kind := range jobKinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := kind.job(t)
			for _, k := range byGroup() {
				isWrittenByProgram := k.isIn("model.loaded") || k.isIn("schedule.start") || k.path == "record"
				if !subject(k.path) && !isWrittenByProgram && !j.usual.Gives(k.path) {
					check(t, j, j.usual, k)
				}
			}
		})
	}
}

// changedKeys returns the keys whose values differ between two jobs.
func changedKeys(a, b File) (paths []string) {
	for _, k := range byGroup() {
		if k.path != "record" && !reflect.DeepEqual(k.fields(&a), k.fields(&b)) {
			paths = append(paths, k.path)
		}
	}
	return paths
}

func TestTypingADefaultChangesNothing(t *testing.T) {
	forEachKey(t, func(t *testing.T, j variedJob, usual File, k *key) {
		value := strings.Trim(k.written(&usual), `"`)
		if items := strings.Split(value, "\n  - "); len(items) > 1 {
			value = "[" + strings.Join(items[1:], ", ") + "]"
		}
		isOtherOptimizers := k.path == "optimizer.momentum" && usual.Optimizer.kind().lacks("momentum") // typing it selects SGD
		if k.path == "augment.transforms" || isOtherOptimizers {                                        // a list states the whole augmentation
			return
		}
		f, err := j.with(k, value)
		if err == nil && k.used(&usual) {
			_, err = j.parse(k.path + "=" + value) // it checks the job before the data set is known
		}
		switch {
		case err != nil && k.used(&usual):
			t.Errorf("%s=%s is refused: %v", k.path, value, err)
		case err == nil && f.Recipe(photos900).Hash() != usual.Recipe(photos900).Hash():
			t.Errorf("%s=%s is the default, and changes %v", k.path, value, changedKeys(usual, f))
		}
	})
}

// computedFrom has the defaults that the rules compute from each key.
var computedFrom = map[string]string{
	"batch":          "micro_batches epochs stages optimizer.lr optimizer.weight_decay optimizer.batchnorm_momentum schedule.warmup_steps",
	"epochs":         "stages batch optimizer.lr schedule.warmup_steps",
	"epoch_examples": "epochs stages optimizer.lr schedule.warmup_steps",
	"max_steps":      "epochs epoch_examples stages schedule.warmup_steps",
	"drop_last":      "share_last epochs stages schedule.warmup_steps",
	"optimizer.lr":   "stages", // the head keeps its rate in the first stage

	// The two ways of warming up, of moving images and of balancing classes exclude each other.
	"schedule.warmup_epochs": "schedule.warmup_steps stages",
	"schedule.warmup_steps":  "stages",
	"augment.crop":           "augment.shift",
	"class_weights":          "focal_gamma batch optimizer.lr optimizer.clip_norm",
	"sampling":               "class_weights focal_gamma optimizer.clip_norm augment.shift",
	"criterion.reduction":    "class_weights focal_gamma optimizer.clip_norm",

	"augment.flip":            "evaluation.flip evaluation.views",
	"augment.transforms":      "augment.flip augment.shift augment.cutout augment.resized_crop evaluation.flip evaluation.views",
	"evaluation.flip":         "evaluation.views",
	"early_stop.patience":     "early_stop.metric evaluation.views",
	"loss":                    "label_smoothing",
	"input.fit":               "input.crop_pct augment.resized_crop",
	"input.normalize":         "input.low input.high",
	"input.pad":               "model.layers",
	"input.resize":            "model.layers augment.shift augment.cutout",
	"model.update_statistics": "model.freeze",
	"model.freeze":            "model.update_statistics stages epochs batch micro_batches optimizer.lr augment.flip augment.resized_crop",
}

// methodKeys are the keys that may select a kind of training. A momentum selects SGD in place of Adam, which has none.
var methodKeys = strings.Fields("effort low_rank model.weights_partial stages optimizer.type optimizer.momentum optimizer.nesterov")

// selectsMethod reports whether a job has another kind of training than the usual one, which has defaults of its own.
func selectsMethod(usual, f File) bool {
	otherOptimizer := usual.Optimizer.canonical().Type != f.Optimizer.canonical().Type
	return otherOptimizer || usual.Effort != f.Effort || usual.Weights.Partial != f.Weights.Partial
}

// isComputedFrom reports whether the rules compute one key of the job f from a typed one.
func isComputedFrom(f File, key string, typed *key) bool {
	switch {
	case typed.isIn("augment") && key == "epochs": // augmented features cannot be cached, so a probe takes fewer passes
		return f.headOnly()
	case typed.path == "stages":
		m, _ := family(f.Model)
		return m.Probe || slices.Contains([]string{"epochs", "optimizer.lr", "schedule.warmup_steps"}, key)
	}
	return slices.Contains(strings.Fields(computedFrom[typed.path]), key)
}

func TestATypedKeyChangesOnlyWhatIsComputedFromIt(t *testing.T) {
	forEachKey(t, func(t *testing.T, j variedJob, usual File, k *key) {
		values := valuesOf(k.kind)
		if k.samples != nil {
			values = k.samples
		}
		for _, value := range values {
			if value == k.written(&usual) {
				continue
			}
			f, err := j.with(k, value)
			if err != nil {
				continue // it contradicts the job, or needs another key
			}
			if selectsMethod(usual, f) {
				if !slices.Contains(methodKeys, k.path) {
					t.Errorf("%s=%s selects another kind of training", k.path, value)
				}
				continue
			}
			for _, other := range changedKeys(usual, f) {
				if other != k.path && !isComputedFrom(f, other, k) {
					t.Errorf("%s=%s also changes %s", k.path, value, other)
				}
			}
		}
	})
}

// If this test fails, a rule has a new default for a key that job.yaml leaves out when it is off. Add that key to
// migrate.ImpliedKeys.
func TestARecordGetsNoDefaults(t *testing.T) {
	forEachKey(t, func(t *testing.T, j variedJob, usual File, k *key) {
		if !k.used(&usual) {
			return
		}
		f := usual
		k.copy(&f, &defaultFile)
		f.Weights.Loaded = Loaded{Digest: strings.Repeat("1", 64), Manifest: strings.Repeat("1", 64)}
		if f.Weights.From == "" {
			f.Weights.Loaded = Loaded{}
		}
		if f.Check() != nil {
			return // other keys need this one
		}
		facts := Facts{Data: &photos900, Network: usual.Facts().Network}
		if again := withFacts(mustParse(t, f.YAML()), facts); again.Recipe(photos900).Hash() != f.Recipe(photos900).Hash() {
			t.Errorf("the record of a job without %s gets defaults for %v", k.path, changedKeys(f, again))
		}
	})
}

func TestAProgramsFieldsStay(t *testing.T) {
	f := typedJob(t, "model=resnet20")
	f.Batch, f.Optimizer.Momentum = 64, 0.5
	if f = forData(f, photos900); f.Batch != 64 || f.Optimizer.Momentum != 0.5 || f.Optimizer.LR != 0.1 {
		t.Errorf("the job has the batch %d and %+v", f.Batch, f.Optimizer)
	}
}

func TestAScriptsOptimizerGetsNoDefaults(t *testing.T) {
	for _, isPretrained := range []bool{false, true} {
		f := jobKind{"model.weights=net optimizer=sgd optimizer.lr=0.01", func(facts *Facts) {
			withModule(isPretrained)(facts)
			facts.Module.Script = true
		}}.job(t).usual
		if want := (Optimizer{Type: OptimizerSGD, LR: 0.01, DecayBiases: true}); f.Optimizer != want || f.Schedule.Type != ScheduleConstant || f.Stages != nil {
			t.Errorf("the job has %+v, %+v and %v", f.Optimizer, f.Schedule, f.Stages)
		}
	}
}

// Python writes a group as JSON, whose keys have quotes.
func TestKeysInQuotesCountAsTyped(t *testing.T) {
	f, err := ParseOverrides("data=photos", `model={"layers": [{"type": "gap"}, {"type": "linear", "out": 3}]}`, `optimizer={"momentum": 0}`)
	if err != nil || f.Model != Listed || f.Origin("optimizer.momentum") != OriginTyped {
		t.Errorf("the model is %s, and the momentum has the origin %s: %v", f.Model, f.Origin("optimizer.momentum"), err)
	}
}

// A translated script has weights, a rate and a curve, and is checked before its module is known.
func TestACurveOfRatesLeavesNoRoomForDefaultStages(t *testing.T) {
	f, err := ParseOverrides("model.weights=module", "optimizer.lr=0.1", "schedule={type: curve, curve: [[2, 1], [1, 0.1]]}")
	if err == nil {
		f, _, err = Resolve(f, Facts{Data: &pets})
	}
	if err != nil || f.Stages != nil {
		t.Errorf("the stages are %v: %v", f.Stages, err)
	}
}
