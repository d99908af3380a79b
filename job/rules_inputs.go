package job

import (
	"strings"

	"convoy/internal/jobfacts"
	"convoy/internal/transform"
)

// This file has the rules that prepare the defaults of training. Most of them store a fact in the job, where
// it stays for the jobs of the folds, which are resolved without the weights and the images.

// hasData reports whether the job's data set is described, or is about to be.
func hasData(f *draft) bool { return f.facts.Data != nil || f.facts.Pending&jobfacts.NeedData != 0 }

// asksMirroring reports whether the job has an effort, and a client that has its images completes it.
func asksMirroring(f *draft) bool { return f.hasEffort() && f.facts.Splits != nil && hasData(f) }

// typesMirroring reports whether the job itself says if its images are mirrored.
func (f File) typesMirroring() bool { return f.Gives("augment.flip") || f.Gives(transform.Key) }

func knowsMirroring(f *draft) bool {
	return asksMirroring(f) && (f.typesMirroring() || f.facts.WeightsUnmirrored)
}

// takeMirroring follows the job's own augmentation. A job that starts from a run without mirroring has none either.
func (f *draft) takeMirroring() {
	f.change().learned.Symmetric = f.typesMirroring() && f.Augment.Mirrors()
}

func testsMirroring(f *draft) bool { return asksMirroring(f) && !knowsMirroring(f) }

func (f *draft) takeSymmetry() {
	if s := f.facts.Symmetry; s != nil {
		f.change().learned.Symmetric = s.Symmetric
	}
}

func loadsWeights(f *draft) bool { return f.facts.Loaded != nil }

// forgetLoaded drops the record of initial values that will be replaced. The rules below treat a job that
// has one as settled.
func (f *draft) forgetLoaded() { f.Weights.Loaded = Loaded{} }

// spellClasses writes class names as the data set does, because workers look them up exactly. It also gives
// two classes their usual loss, which for them is the same function as binary cross-entropy.
func (f *draft) spellClasses() {
	spelling := f.facts.Spelling
	if spelling == nil {
		return
	}
	defer f.adjusted(f.File, lookup("class_weights"), lookup("positive"), lookup("loss"))
	if !f.ClassWeights.IsZero() {
		f.ClassWeights = spelling.ClassWeights
	}
	if f.Positive != "" {
		f.Positive = spelling.Positive
	}
	if f.Loss == LossBinary && f.Criterion.IsZero() && f.data.twoClasses() {
		f.Loss = LossCrossEntropy
	}
}

func measuresModule(f *draft) bool { return f.module() != nil && !f.fromScript() }

func (f *draft) takeMeasures() {
	if m := f.facts.Measures; m != nil {
		f.change().module = &module{f.module().ModuleConfig, *m}
	}
}

func hasNetwork(f *draft) bool { return f.facts.Network != nil }

// takeNetworkSize applies when the resolver is called again with the network that it has asked for.
func (f *draft) takeNetworkSize() {
	if f.origin != nil {
		size := f.facts.Network.Size
		size.Symmetric = f.learned().Symmetric
		f.change().learned = size
	}
}

// wantsPlan reports whether the job has a plan to take, or asks for one that it does not have yet.
func wantsPlan(f *draft) bool {
	return f.facts.Plan != nil || f.PlanFor > 0 && !f.hasChoiceOf(OriginPlan)
}

// takePlan leaves out the settings of typed keys. The learning rates then follow the planned batch.
func (f *draft) takePlan() {
	for _, setting := range f.facts.Plan {
		key, value, _ := strings.Cut(setting, "=")
		f.fail(f.chooseSetting(OriginPlan, key, value))
	}
}
