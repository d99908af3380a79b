package job

import (
	"cmp"
	"errors"

	"convoy/internal/jobfacts"
)

// This file has the last rules, which adjust a job to its built network and to its loaded weights.

// buildsNetwork reports whether the job's network has been built, or is about to be.
func buildsNetwork(f *draft) bool {
	return hasNetwork(f) || f.facts.Pending&jobfacts.NeedNetwork != 0
}

func (f *draft) addLogit() {
	defer f.adjusted(f.File, lookup("model.layers"))
	if layers := f.facts.Network.WithLogit; layers != nil {
		f.Layers = layers
	}
}

// dropHeadStage removes the stage in which the defaults train only the head, if the network cannot do that.
func (f *draft) dropHeadStage() {
	if f.facts.Network.HeadStageFails && len(f.Stages) == 2 {
		choose(f, OriginWeights, "stages", &f.Stages, f.Stages[1:])
	}
}

// shareLastBatch leaves a job alone that continues a run, or that was not parsed.
func (f *draft) shareLastBatch() {
	if f.origin == nil || f.Schedule.Start != (Start{}) {
		return
	}
	if r := f.Recipe(f.data); r.Sequence().lastIsTiny() && r.measures(f.facts.Network.Layout) {
		choose(f, OriginData, "share_last", &f.LastBatch.Share, true)
	}
}

func hasNormalisation(f *draft) bool {
	return f.facts.Normalisation != nil && f.Input.Normalize == NormalizeAuto
}

func (f *draft) takeNormalisation() {
	in, trained := &f.Input, f.facts.Normalisation
	in.Low, in.High, in.Mean, in.Std = trained.Low, trained.High, trained.Mean, trained.Std
	err := errors.Join(
		f.chooseSetting(OriginWeights, "input.normalize", trained.Normalize),
		f.chooseSetting(OriginWeights, "input.order", cmp.Or(in.Order, trained.Order)))
	if err != nil {
		f.fail(f.Errorf("model.weights", "%w", err))
	}
}

func (f *draft) recordLoaded() {
	defer f.adjusted(f.File, lookup("model.loaded.digest"))
	f.Weights.Loaded = *f.facts.Loaded
}
