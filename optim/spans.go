package optim

import (
	"cmp"
	"sort"

	"convoy/gradient"
	"convoy/kernels"
)

// A uniformUpdateSpan is a range of the parameter vector that an optimizer step updates
// with the same rule and hyperparameters. The range begins where the previous
// uniformUpdateSpan ends, and ends before endParam.
type uniformUpdateSpan struct {
	endParam int
	tensorUpdate
}

// A tensorUpdate describes how one optimizer step updates a tensor: with which
// update rule and hyperparameters, or not at all if the tensor is frozen.
type tensorUpdate struct {
	isFrozen, isRunningStatistic bool
	// isMatrix is true if the tensor is updated as a matrix, by Muon or from a
	// low-rank sketch. The element-wise update then skips the tensor.
	isMatrix        bool
	group           *paramGroupUpdate
	hyperparameters kernels.Scalars
}

// buildParamSpans computes each tensor's hyperparameters for an optimizer step,
// and merges adjacent tensors with equal hyperparameters into one entry of
// o.paramSpans. It also lists Muon's matrix row blocks in o.muonRowBlocks, and the
// matrices whose gradient is a sketch in o.sketchedMatrices.
func (o *Optimizer) buildParamSpans(step Step) {
	o.paramGroups.prepareStep(o.rule, o.state, step)
	end := 0
	o.paramSpans, o.muonRowBlocks = o.paramSpans[:0], o.muonRowBlocks[:0]
	o.sketchedMatrices = o.sketchedMatrices[:0]
	layout := o.state.currentStageTensors()
	for i, t := range layout {
		end += t.Len()
		s := uniformUpdateSpan{endParam: end}
		switch {
		case t.Frozen:
			s.isFrozen = true
			// In local SGD, the replicas have already updated the running mean or
			// variance, so the mean of their values replaces the old value.
		case t.Role == gradient.Statistic && step.Round > 0:
			s.isRunningStatistic, s.hyperparameters.LR = true, 1
		case t.Role == gradient.Statistic && t.Momentum == 0:
			s.isRunningStatistic, s.hyperparameters.LR = true, 1/float32(step.Before+1)
		case t.Role == gradient.Statistic:
			s.isRunningStatistic, s.hyperparameters.LR = true, max(t.Momentum, step.BatchNormMomentum)
		default:
			s.group = o.paramGroups.updateForTensor(i)
			s.hyperparameters = s.group.hyperparametersByTensorRole[t.Role]
			s.hyperparameters.LR *= cmp.Or(t.LRFactor, 1)
			if t.NoDecay {
				s.hyperparameters.Decay = 0
			}
			switch sketch, isSketched := o.grad.SketchAt(end - t.Len()); {
			case isSketched:
				s.isMatrix = true
				o.sketchedMatrices = append(o.sketchedMatrices, sketchedMatrix{Sketch: o.grad.Sketches[sketch], hyperparameters: s.hyperparameters, beta: s.group.sketchMomentum})
			case o.muon != nil && isMuonMatrix(layout, i):
				s.isMatrix = true
				o.addMuonBlocks(t, end-t.Len(), s.hyperparameters)
			case o.muon != nil:
				s.hyperparameters.LR *= muonAdamLRFactorFor(t)
			}
		}
		if n := len(o.paramSpans); n > 0 && o.paramSpans[n-1].tensorUpdate == s.tensorUpdate {
			o.paramSpans[n-1].endParam = end
		} else {
			o.paramSpans = append(o.paramSpans, s)
		}
	}
	o.sortMuonBlocksLargestFirst()
}

// updateParamRange applies the optimizer step to parameters [low, high), and
// updates their exponential moving average. It does not update frozen
// parameters or the tensors that are updated as matrices.
func (o *Optimizer) updateParamRange(low, high int) {
	for i := sort.Search(len(o.paramSpans), func(i int) bool { return o.paramSpans[i].endParam > low }); low < high; i++ {
		s := &o.paramSpans[i]
		end := min(high, s.endParam)
		if !s.isMatrix {
			o.ema.initRangeIfNeeded(o.state, low, end)
		}
		if !s.isMatrix && !s.isFrozen {
			o.applyRuleToSpan(s, low, end)
			o.ema.updateRange(o.state, low, end)
		}
		low = end
	}
}

// applyRuleToSpan runs the optimizer's update rule on parameters [low, high),
// which must lie within the span s and so share the same hyperparameters.
func (o *Optimizer) applyRuleToSpan(s *uniformUpdateSpan, low, high int) {
	rule := kernels.Rule(runningStatisticsRule{})
	if !s.isRunningStatistic {
		rule = s.group.rule
	}
	// gap counts the frozen parameters before low that have no optimizer
	// state. Skipping that many parameters aligns the parameters' indices
	// with those of the optimizer state.
	gap := low - o.state.paramIndexToSlotIndex(low)
	params := o.state.Params[gap:]
	for low < high {
		end, layer := o.factoredGradientLayers.nextFactoredOrDenseSegment(low, high)
		switch {
		case layer == nil:
			first, last := o.grad.Window(low, end)
			kernels.Apply(rule, s.hyperparameters, params, o.state.Slots, low-gap, o.grad.Data[first:last])
		case o.expandedGradientCache.sourceGradFactorsAddr != nil:
			kernels.Apply(rule, s.hyperparameters, params, o.state.Slots, low-gap, o.expandedGradientCache.gradientRange(low, end))
		default:
			layer.Apply(rule, s.hyperparameters, params, o.state.Slots, low-gap, end-low, low-layer.firstParam)
		}
		low = end
	}
}
