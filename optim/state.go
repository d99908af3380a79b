package optim

import (
	"fmt"
	"slices"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/job/plateau"
	"convoy/internal/numeric/floats"
	"convoy/job"
)

// DigestTag is the format tag that is hashed into the digest of every training
// state.
const DigestTag = "convoy state 1"

// State is the training state: the network's parameters and the optimizer's
// state vectors (slots), which are all that a training step changes. Layout
// lists the tensors in Params, in order and without gaps. A State is not safe
// for concurrent use; take a Snapshot to read it while training continues.
type State struct {
	Layout []gradient.Tensor
	Params []float32
	// Slots holds the optimizer's state vectors, such as Adam's moments. Each
	// vector is as long as Params, except within a stage of a multi-stage job,
	// where it covers only the trained tensors (see Slotted).
	Slots [][]float32
	// Names holds the name of each optimizer state vector in Slots. If Names is
	// nil, SGD's names apply.
	Names []string
	// Plateau holds the state of a plateau schedule, and is nil for other
	// schedules. Like the slots, it is dropped between two stages. A step
	// replaces the slice and never changes its elements, so snapshots share it.
	Plateau []float32

	// pendingSnapshots lists the copy-on-write snapshots that may still need
	// data from this state. An optimizer step copies data into them before
	// overwriting it.
	pendingSnapshots []*Snapshot

	// multiStageRecipe is the job's configuration if the job has several training
	// stages, and nil otherwise.
	multiStageRecipe *job.Recipe
	// currentTrainingStage describes which tensors the current training stage trains. It is
	// nil between two stages, and in a job without stages.
	currentTrainingStage *trainingStageLayout
	// emaModelBuffer is the buffer in which Model merges the frozen parameters
	// with the exponential moving average of the trained ones. It is used only
	// within a training stage.
	emaModelBuffer []float32
}

// StateOf returns the training state before the first step: the parameters
// params, which it does not copy, and zeroed optimizer state for the update
// rule r. It panics if the tensor sizes in layout do not add up to len(params).
func StateOf(r Rule, layout []gradient.Tensor, params []float32) *State {
	n := 0
	for _, t := range layout {
		n += t.Len()
	}
	if n != len(params) {
		panic(fmt.Sprintf("optim: a layout of %d elements for %d parameters", n, len(params)))
	}
	s := &State{Layout: layout, Params: params, Names: r.Slots()}
	for range s.Names {
		s.Slots = append(s.Slots, floats.Make(n))
	}
	return s
}

// Blank allocates a zeroed training state for the same job as s, into which a
// checkpoint or a transferred state can be loaded.
func (s *State) Blank() *State {
	blank := &State{Layout: s.Layout, Params: floats.Make(len(s.Params)), multiStageRecipe: s.multiStageRecipe}
	if s.multiStageRecipe != nil {
		return blank
	}
	blank.Names = s.Names
	if s.Plateau != nil {
		blank.Plateau = make([]float32, len(s.Plateau))
	}
	for _, v := range s.Slots {
		blank.Slots = append(blank.Slots, floats.Make(len(v)))
	}
	return blank
}

// Bytes returns the size of the parameters and the optimizer state, in bytes.
func (s *State) Bytes() int64 {
	return 4 * (int64(len(s.Params)+len(s.Plateau)) + int64(len(s.Slots))*int64(s.paramIndexToSlotIndex(len(s.Params))))
}

// Vectors returns all vectors of the state in the order in which they are
// hashed, transferred and stored: Params, the Slots, and Plateau if s has it.
func (s *State) Vectors() [][]float32 {
	vectors := append([][]float32{s.Params}, s.Slots...)
	if s.Plateau != nil {
		vectors = append(vectors, s.Plateau)
	}
	return vectors
}

// Inherit initialises s from the training state of an earlier run of the same
// network, and takes over that state's memory. s gets the parameters, and each
// optimizer state vector with a matching name. The other vectors of s must be
// zeros and stay so, as do all vectors if previous is within a training stage.
// For frozen tensors, Inherit sets the exponential moving average to the
// parameters' values.
func (s *State) Inherit(previous *State) {
	s.Params = previous.Params
	for i, name := range s.Names {
		if j := slices.Index(previous.Names, name); j >= 0 && previous.currentTrainingStage == nil {
			s.Slots[i] = previous.Slots[j]
		}
	}
	model, first := s.Model(), 0
	for _, t := range s.Layout {
		if t.Frozen {
			copy(model[first:][:t.Len()], s.Params[first:])
		}
		first += t.Len()
	}
}

// Form returns the gradient layout for the state's tensors and a batch size, as
// gradient.New computes it. For a job, use job.Recipe.Form, which also
// considers the job's settings.
func (s *State) Form(batchSize int) *gradient.Form { return gradient.New(s.Layout, batchSize) }

// paramsOrSlot returns the parameter vector if vectorIndex is 0, and otherwise
// optimizer state vector vectorIndex−1.
func (s *State) paramsOrSlot(vectorIndex int) []float32 {
	if vectorIndex == 0 {
		return s.Params
	}
	return s.Slots[vectorIndex-1]
}

// paramsOrSlotRange returns the elements that belong to parameters [low, high),
// either in the parameter vector (vectorIndex 0) or in optimizer state vector
// vectorIndex−1.
func (s *State) paramsOrSlotRange(vectorIndex, low, high int) []float32 {
	if vectorIndex == 0 {
		return s.Params[low:high]
	}
	return s.Slots[vectorIndex-1][s.paramIndexToSlotIndex(low):s.paramIndexToSlotIndex(high)]
}

// digestLeafParamRange returns the range [low, high) of the parameters in digest leaf
// i. A leaf is a 64 KiB piece of the parameter vector that is hashed
// separately.
func (s *State) digestLeafParamRange(i int) (low, high int) {
	return i * digest.LeafFloats, min((i+1)*digest.LeafFloats, len(s.Params))
}

// slotName returns the name under which optimizer state vector i enters the
// hash of the training state.
func (s *State) slotName(i int) string {
	if s.Names == nil {
		return SGD{Momentum: 1}.Slots()[i]
	}
	return s.Names[i]
}

// Digest returns the hash of the training state: the parameters, followed by
// each optimizer state vector.
func (s *State) Digest() digest.Sum {
	vectors := []digest.Vector{{Name: "params", Floats: s.Params}}
	for i, v := range s.Slots {
		vectors = append(vectors, digest.Vector{Name: s.slotName(i), Floats: v})
	}
	if s.Plateau != nil {
		vectors = append(vectors, digest.Vector{Name: plateau.Name, Floats: s.Plateau})
	}
	return digest.Tensors(DigestTag, vectors...)
}
