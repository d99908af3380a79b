package optim

import (
	"slices"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/job/plateau"
	"convoy/internal/numeric/floats"
	"convoy/job"
)

// A trainingStageLayout describes which tensors are trained in one stage of a
// multi-stage job, for example a stage that trains only the head. During the
// stage, the optimizer state has elements only for the trained tensors, and the
// other parameters do not change.
type trainingStageLayout struct {
	tensors        []gradient.Tensor
	gradientLayout *gradient.Form
}

// StateFor returns the initial training state of the job with recipe r, as
// StateOf does for the job's update rule. If the job has several training
// stages, the state has no optimizer slots until Enter is called.
func StateFor(r job.Recipe, layout []gradient.Tensor, params []float32) *State {
	if len(r.Stages) == 0 {
		s := StateOf(RuleFor(r), layout, params)
		s.Plateau = plateau.VectorOf(&r, plateau.Initial(&r))
		return s
	}
	s := StateOf(SGD{}, layout, params)
	s.multiStageRecipe = &r
	return s
}

// Enter begins the training stage that contains step: it allocates zeroed
// optimizer state for the tensors that the stage trains. Enter does nothing if
// the job has no stages, or if s is already within a stage. It panics if the
// stage's settings do not match the network's tensors.
func (s *State) Enter(step int) {
	if s.multiStageRecipe == nil || s.currentTrainingStage != nil {
		return
	}
	if err := s.enterStageAtStep(step); err != nil {
		panic("optim: " + err.Error())
	}
}

func (s *State) enterStageAtStep(t int) error {
	layout, err := s.multiStageRecipe.StageAt(t).Layout(s.Layout)
	if err != nil {
		return err
	}
	s.currentTrainingStage = &trainingStageLayout{gradientLayout: s.multiStageRecipe.Form(layout), tensors: layout}
	s.Plateau = plateau.VectorOf(s.multiStageRecipe, plateau.State{})
	s.Names = RuleFor(*s.multiStageRecipe).Slots()
	for range s.Names {
		s.Slots = append(s.Slots, floats.Make(s.paramIndexToSlotIndex(len(s.Params))))
	}
	return nil
}

// Leave ends the current training stage and drops its optimizer state. After
// the last stage, Leave first replaces the parameters by their exponential
// moving average, if there is one, so that the state holds exactly the job's
// final model.
func (s *State) Leave(isLastStage bool) {
	if average := s.emaParams(); isLastStage && average != nil {
		for i := range digest.Leaves(len(s.Params)) {
			s.copyDigestLeafToSnapshots(i)
		}
		s.scatterSlotToParamPositions(average, s.Params)
	}
	s.dropStageAndSlots()
}

func (s *State) dropStageAndSlots() {
	s.currentTrainingStage, s.Names, s.Slots, s.emaModelBuffer = nil, nil, nil, nil
	s.Plateau = nil
}

// Reshape allocates the optimizer state that a multi-stage job has before the
// given step, so that a checkpoint of that step can be loaded into s. If the
// recipe r has no training stages, it allocates only the state of a plateau
// schedule.
func (s *State) Reshape(r job.Recipe, step int) error {
	if len(r.Stages) == 0 {
		s.Plateau = plateau.VectorOf(&r, plateau.State{})
		return nil
	}
	s.multiStageRecipe = &r
	if s.dropStageAndSlots(); r.BetweenStages(step) {
		return nil
	}
	return s.enterStageAtStep(step)
}

// Slotted returns the tensors that have optimizer state, in order. Within a
// stage of a multi-stage job, those are the tensors that the stage trains.
// Otherwise they are all tensors.
func (s *State) Slotted() []gradient.Tensor {
	if s.currentTrainingStage == nil {
		return s.Layout
	}
	return slices.DeleteFunc(slices.Clone(s.currentTrainingStage.tensors), func(t gradient.Tensor) bool { return t.Frozen })
}

// currentStageTensors returns the tensor descriptions that optimizer steps use:
// those of the current training stage, with its frozen flags and learning-rate
// factors, or s.Layout if no stage is active.
func (s *State) currentStageTensors() []gradient.Tensor {
	if s.currentTrainingStage == nil {
		return s.Layout
	}
	return s.currentTrainingStage.tensors
}

// paramIndexToSlotIndex converts an index in the parameter vector to an index in an
// optimizer state vector, which omits the parameters that the current training
// stage freezes. For a frozen parameter, it returns the index of the next
// trained one.
func (s *State) paramIndexToSlotIndex(parameter int) int {
	if s.currentTrainingStage == nil {
		return parameter
	}
	return s.currentTrainingStage.gradientLayout.Unfrozen(parameter)
}

// isRangeFrozenInStage reports whether the current training stage freezes all
// of parameters [low, high). Such parameters have no optimizer state and keep
// their values.
func (s *State) isRangeFrozenInStage(low, high int) bool {
	return s.paramIndexToSlotIndex(low) == s.paramIndexToSlotIndex(high)
}

// scatterSlotToParamPositions copies an optimizer state vector, which omits frozen
// parameters, to the matching positions of the full-length parameter vector
// dst. The frozen positions of dst keep their values.
func (s *State) scatterSlotToParamPositions(slot, dst []float32) {
	for low := 0; low < len(dst); {
		frozen := s.currentTrainingStage.gradientLayout.Frozen(low, len(dst))
		copy(dst[low:frozen.First], slot[s.paramIndexToSlotIndex(low):])
		low = frozen.End
	}
}

// stageDigestCache keeps the hashes of a training state's 64 KiB leaves for the
// duration of one training stage, so that frozen parameters are hashed only
// once.
type stageDigestCache struct {
	stage         *trainingStageLayout
	hashedVectors []digest.Hashed
}

// stateDigestInStage returns the digest (hash) of o.state, which must be within
// a stage of a multi-stage job. It reuses the cached hashes of frozen
// parameters.
func (o *Optimizer) stateDigestInStage() digest.Sum {
	s, d := o.state, &o.stageDigestCache
	known := d.stage == s.currentTrainingStage
	if !known {
		d.stage, d.hashedVectors = s.currentTrainingStage, nil
		for i, name := range append([]string{"params"}, s.Names...) {
			n := len(s.paramsOrSlot(i))
			d.hashedVectors = append(d.hashedVectors, digest.Hashed{Name: name, Len: n, Leaves: make([]digest.Leaf, digest.Leaves(n))})
		}
	}
	o.runTasksOverDigestLeaves(len(d.hashedVectors[0].Leaves), 1, func(leaf int) {
		for i, h := range d.hashedVectors {
			if leaf < len(h.Leaves) && (i > 0 || !known || !s.isRangeFrozenInStage(s.digestLeafParamRange(leaf))) {
				h.Leaves[leaf] = digest.LeafOf(digest.LeafAt(s.paramsOrSlot(i), leaf))
			}
		}
	})
	return digest.OfLeaves(DigestTag, plateau.AppendHashed(d.hashedVectors, s.Plateau)...)
}
