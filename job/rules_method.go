package job

import (
	"slices"
)

// A trainingMethod selects the rules that choose a job's batch, optimizer, schedule and augmentation.
type trainingMethod int

const (
	noDefaults        trainingMethod = iota // none of those rules applies, because the job has no network yet, or all its settings are final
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
	transfer := f.Weights.From != "" && !f.Weights.Partial // main layers that stay random must train from scratch
	hasMuon := f.origin != nil && f.Optimizer.muon()
	switch {
	case f.awaitsChoice(), f.wasCutShort():
		f.method = noDefaults
	case f.hasEffort() && !transfer:
		f.method = effortFromScratch
	case hasMuon && !transfer:
		f.method = muonFromScratch
	case f.hasEffort(), hasMuon:
		f.method = f.transferMethod()
	case f.module() != nil && (f.Weights.Partial || f.fromScript()):
		f.method = moduleDefaults
	case f.module() != nil, transfer && (f.wasParsed() || f.published()):
		f.method = f.transferMethod()
	case f.wasParsed():
		f.method = modelDefaults
	default:
		f.method = noDefaults
	}
}

// transferMethod chooses a linear probe for the networks that are meant for one. The probe's weight decay would wipe
// out a backbone, so a job whose own stages train the backbone with weight decay gets the usual fine-tuning.
func (f File) transferMethod() trainingMethod {
	if m, _ := family(f.Model); !m.Probe {
		return fineTuning
	}
	unfrozen := f.Effort > 1 || f.stagesTrainBackbone()
	if f.Gives("model.freeze") {
		unfrozen = !f.headOnly()
	}
	sparesBackbone := slices.ContainsFunc(f.Stages, func(s Stage) bool { return s.NoBackboneDecay })
	if f.Gives("stages") && unfrozen && !sparesBackbone {
		return fineTuning
	}
	return linearProbe
}

// stagesTrainBackbone reports whether the job's stages have settings for a backbone that trains in some of them.
func (f File) stagesTrainBackbone() bool {
	return slices.ContainsFunc(f.Stages, func(s Stage) bool { return len(s.Freeze) > 0 || s.BackboneLRFactor != [2]float32{} })
}
