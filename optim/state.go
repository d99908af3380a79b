package optim

import (
	"fmt"
	"slices"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/job"
)

// DigestTag is the format under which a state's digest is taken.
const DigestTag = "convoy state 1"

// Tensor is a part of the vector of parameters, as gradient.Tensor describes it.
type Tensor struct {
	Name     string // PyTorch's, such as "0.weight"
	Dims     []int
	Role     gradient.Role
	Factors  bool    // the gradient can travel as factors
	Frozen   bool    // training does not change it
	Momentum float32 // for a running statistic: the weight of each step's measurement; 0: all count alike
	LRFactor float32 // multiplies the learning rate; 0 means 1
	NoDecay  bool    // weight decay does not apply
}

// Len is the number of elements.
func (t Tensor) Len() int { return gradient.Tensor(t).Len() }

// State is everything that a training step changes.
type State struct {
	Layout []Tensor
	Params []float32
	Slots  [][]float32 // the optimizer's state vectors; each as long as Params, or within a stage as Slotted
	Names  []string    // a name for each slot; unset: those of SGD

	snapshots []*Snapshot // that may not have all leaves yet

	recipe *job.Recipe // if it has stages
	stage  *stage      // nil without stages, and between two
	model  []float32   // memory for the result of Model, within a stage
}

// StateOf returns the state before the first step: params, which it keeps, and a rule's
// slots of zeros. It panics unless layout adds up to the length of params.
func StateOf(r Rule, layout []Tensor, params []float32) *State {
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

// Blank returns a state of zeros, into which another state of the same job can be read.
func (s *State) Blank() *State {
	blank := &State{Layout: s.Layout, Params: floats.Make(len(s.Params)), recipe: s.recipe}
	if s.recipe != nil {
		return blank
	}
	blank.Names = s.Names
	for _, v := range s.Slots {
		blank.Slots = append(blank.Slots, floats.Make(len(v)))
	}
	return blank
}

// Bytes is the size of the parameters and the slots.
func (s *State) Bytes() int64 {
	return 4 * (int64(len(s.Params)) + int64(len(s.Slots))*int64(s.slotAt(len(s.Params))))
}

// Inherit makes s, whose slots are zeros, continue a state of the same network, whose memory it
// takes over. Slots that from lacks, or has for a stage, stay zeros. A frozen tensor is its own average.
func (s *State) Inherit(from *State) {
	s.Params = from.Params
	for i, name := range s.Names {
		if j := slices.Index(from.Names, name); j >= 0 && from.stage == nil {
			s.Slots[i] = from.Slots[j]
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

// Form is gradient.New of the state's tensors. For a job use job.Recipe.Form.
func (s *State) Form(batch int) *gradient.Form { return gradient.New(s.Tensors(), batch) }

// Tensors returns Layout as package gradient takes it.
func (s *State) Tensors() []gradient.Tensor {
	layout := make([]gradient.Tensor, len(s.Layout))
	for i, t := range s.Layout {
		layout[i] = gradient.Tensor(t)
	}
	return layout
}

// vector returns the parameters for 0, and slot i−1 otherwise.
func (s *State) vector(i int) []float32 {
	if i == 0 {
		return s.Params
	}
	return s.Slots[i-1]
}

// window returns the elements of vector i that belong to parameters [low, high).
func (s *State) window(i, low, high int) []float32 {
	if i == 0 {
		return s.Params[low:high]
	}
	return s.Slots[i-1][s.slotAt(low):s.slotAt(high)]
}

// leaf returns the range of the parameters in leaf i.
func (s *State) leaf(i int) (low, high int) {
	return i * digest.LeafFloats, min((i+1)*digest.LeafFloats, len(s.Params))
}

// slot is the name of slot i in the state's digest.
func (s *State) slot(i int) string {
	if s.Names == nil {
		return SGD{Momentum: 1}.Slots()[i]
	}
	return s.Names[i]
}

// Digest hashes the state: the parameters, then each slot.
func (s *State) Digest() digest.Sum {
	vectors := []digest.Vector{{Name: "params", Floats: s.Params}}
	for i, v := range s.Slots {
		vectors = append(vectors, digest.Vector{Name: s.slot(i), Floats: v})
	}
	return digest.Tensors(DigestTag, vectors...)
}
