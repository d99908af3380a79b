package job

import (
	"errors"
	"fmt"
	"slices"

	"convoy/nn"
)

// This file has the limits of the key low_rank. Whether a rank suits a network depends on the built layers, so
// package internal/prepare/resolve checks that.

// RecommendedLowRank is the value of low_rank that plans choose and that advice suggests.
const RecommendedLowRank = 32

// maxLowRank is the largest value of the key low_rank. The cost of an update grows
// with the square of the rank.
const maxLowRank = 512

// AllowsLowRank reports whether the recipe's other settings can be combined with low-rank gradients.
func (r Recipe) AllowsLowRank() bool {
	f := FileOf(r)
	f.Weights.From = "" // so that the check does not wait for the weights
	return f.lowRankConflict() == nil
}

func (f File) checkLowRank() error {
	if f.LowRank == 0 {
		return nil
	}
	return f.lowRankConflict()
}

// lowRankConflict returns an error for the first setting that cannot be combined with low-rank gradients.
func (f File) lowRankConflict() error {
	o := f.Optimizer
	isSupported := o.muon() || o.kind().name == OptimizerAdamW || o.kind().name == OptimizerAdam && !f.decaysBackbone()
	weightsMayChoose := o.Type == "" && f.Weights.From != "" // the check of the recipe sees their choice
	switch {
	case f.LocalSteps > 1:
		return errors.New("low_rank cannot be combined with local_steps, whose workers exchange weights and not gradients: leave out one of them")
	case o.ClipValue != 0:
		return errors.New("low_rank cannot be combined with optimizer.clip_value, because no process has the full gradient to clip: give optimizer.clip_norm instead")
	case isSupported, weightsMayChoose, o.kind().name == "": // optim.Check rejects an unknown type
		return nil
	case o.kind().name == OptimizerAdam:
		return errors.New("low_rank cannot be combined with the weight decay of optimizer adam, which is added to the full gradient: " +
			"set optimizer.type to adamw, or optimizer.weight_decay to 0")
	case o.Type == "":
		return errors.New("low_rank needs optimizer adamw, adam or muon, but the job's momentum or dampening makes it use sgd: " +
			"leave that out, or set optimizer.type")
	}
	return fmt.Errorf("low_rank needs optimizer adamw, adam or muon, not %s, because it replaces their update of wide layers: "+
		"set optimizer.type to one of them, with a learning rate that suits it, or leave out low_rank", o.kind().name)
}

// decaysBackbone reports whether weight decay may reach a layer before the head in some training stage.
func (f File) decaysBackbone() bool {
	groupDecays := slices.ContainsFunc(f.ParameterGroups, func(g ParameterGroup) bool { return g.WeightDecay.Or(0) != 0 })
	if decays := f.Optimizer.WeightDecay != 0 || groupDecays; !decays || f.headOnly() {
		return false
	}
	return len(f.Stages) == 0 || slices.ContainsFunc(f.Stages, func(s Stage) bool {
		return !s.NoBackboneDecay && !slices.Contains(s.Freeze, nn.Backbone)
	})
}
