package job

import (
	"slices"
)

// A trainingMethod selects the rules that choose a job's batch, optimizer, schedule and augmentation.
type trainingMethod int

const (
	ownSettings       trainingMethod = iota // none of those rules applies, because the job has its own learning rate, or no network yet
	modelDefaults                           // from random weights, with the tuned settings of the model
	effortFromScratch                       // from random weights, with the settings of an effort
	muonFromScratch                         // from random weights with Muon, but without an effort
	moduleDefaults                          // a converted module that is untrained, or has its script's optimizer
	fineTuning                              // from pretrained weights
	linearProbe                             // from pretrained weights whose backbone is frozen by default
)

// trainsBy returns the condition that a job has one of these methods.
func trainsBy(methods ...trainingMethod) func(*draft) bool {
	return func(f *draft) bool { return slices.Contains(methods, f.method) }
}

// chooseMethod decides on the method once, because its rules change the keys on which the decision depends.
func (f *draft) chooseMethod() {
	// Weights that leave main layers random need the defaults of training from scratch. Published
	// ones keep those of fine-tuning despite a learning rate, but only in a new job.
	published := f.published() && !f.Recorded() && !f.Gives("model.loaded")
	transfer := f.Weights.From != "" && !f.Weights.Partial
	switch {
	case f.awaitsChoice():
		f.method = ownSettings
	case f.hasEffort() && !transfer:
		f.method = effortFromScratch
	case f.hasMuonDefaults() && !transfer:
		f.method = muonFromScratch
	case f.hasEffort(), f.hasMuonDefaults():
		f.method = f.transferMethod()
	case f.module() != nil && (f.Weights.Partial || f.hasOwnOptimizer()):
		f.method = moduleDefaults
	case f.module() != nil, transfer && (f.tuned() || published):
		f.method = f.transferMethod()
	case f.tuned():
		f.method = modelDefaults
	default:
		f.method = ownSettings
	}
}

func (f File) transferMethod() trainingMethod {
	if m, _ := family(f.Model); m.Probe && !f.Gives("stages") {
		return linearProbe
	}
	return fineTuning
}

// tuned reports whether Parse found no learning rate. Tuned defaults only work together, so a job
// with its own learning rate gets none of them. Nor does a File that a program has put together.
func (f File) tuned() bool { return f.chosen("optimizer.lr") != "" }
