package optim

import (
	"slices"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/job"
)

// A stage is the shape of a state within a stage of its job. The slots then have elements only
// for the tensors that the stage trains, and the other parameters do not change.
type stage struct {
	layout []Tensor
	form   *gradient.Form
}

// StateFor is StateOf for a recipe. With stages the state has no slots until Enter.
func StateFor(r job.Recipe, layout []Tensor, params []float32) *State {
	if len(r.Stages) == 0 {
		return StateOf(RuleFor(r), layout, params)
	}
	s := StateOf(SGD{}, layout, params)
	s.recipe = &r
	return s
}

// Enter prepares a state that lies between two stages for step t: it gets slots of zeros for the
// tensors that the step's stage trains. Enter does nothing with other states. It panics if the
// stage does not fit the layout.
func (s *State) Enter(t int) {
	if s.recipe == nil || s.stage != nil {
		return
	}
	if err := s.enter(t); err != nil {
		panic("optim: " + err.Error())
	}
}

func (s *State) enter(t int) error {
	layout, err := s.recipe.StageAt(t).Layout(s.Tensors())
	if err != nil {
		return err
	}
	s.stage = &stage{form: s.recipe.Form(layout)}
	for _, t := range layout {
		s.stage.layout = append(s.stage.layout, Tensor(t))
	}
	s.Names = RuleFor(*s.recipe).Slots()
	for range s.Names {
		s.Slots = append(s.Slots, floats.Make(s.slotAt(len(s.Params))))
	}
	return nil
}

// Leave ends a stage, and drops the slots. If it is the last one, the parameters become their
// average, so that the state is the job's model and nothing else.
func (s *State) Leave(last bool) {
	if average := s.average(); last && average != nil {
		for i := range digest.Leaves(len(s.Params)) {
			s.keep(i)
		}
		s.spread(average, s.Params)
	}
	s.leave()
}

func (s *State) leave() { s.stage, s.Names, s.Slots, s.model = nil, nil, nil, nil }

// Reshape gives s the slots that state t of a recipe has, to be read into. It does nothing if
// the recipe has no stages.
func (s *State) Reshape(r job.Recipe, t int) error {
	if len(r.Stages) == 0 {
		return nil
	}
	s.recipe = &r
	if s.leave(); r.BetweenStages(t) {
		return nil
	}
	return s.enter(t)
}

// Slotted returns the tensors that each slot has elements for, in order.
func (s *State) Slotted() []Tensor {
	if s.stage == nil {
		return s.Layout
	}
	return slices.DeleteFunc(slices.Clone(s.stage.layout), func(t Tensor) bool { return t.Frozen })
}

// training returns the layout by which steps update the state.
func (s *State) training() []Tensor {
	if s.stage == nil {
		return s.Layout
	}
	return s.stage.layout
}

// slotAt returns the place in a slot that belongs to a parameter, or to the next one that has one.
func (s *State) slotAt(parameter int) int {
	if s.stage == nil {
		return parameter
	}
	return s.stage.form.Unfrozen(parameter)
}

// fixed reports whether parameters [low, high) have no slots, and keep their values in the stage.
func (s *State) fixed(low, high int) bool { return s.slotAt(low) == s.slotAt(high) }

// spread copies a slot's elements to their parameters' places in dst.
func (s *State) spread(slot, dst []float32) {
	for low := 0; low < len(dst); {
		frozen := s.stage.form.Frozen(low, len(dst))
		copy(dst[low:frozen.First], slot[s.slotAt(low):])
		low = frozen.End
	}
}

// stageDigests are the digests of the leaves of a state within a stage. Those of frozen
// parameters are computed once.
type stageDigests struct {
	of     *stage
	hashed []digest.Hashed
}

// stageDigest is the digest of o.state, which is within a stage.
func (o *Optimizer) stageDigest() digest.Sum {
	s, d := o.state, &o.stageDigests
	known := d.of == s.stage
	if !known {
		d.of, d.hashed = s.stage, nil
		for i, name := range append([]string{"params"}, s.Names...) {
			n := len(s.vector(i))
			d.hashed = append(d.hashed, digest.Hashed{Name: name, Len: n, Leaves: make([]digest.Leaf, digest.Leaves(n))})
		}
	}
	o.run(len(d.hashed[0].Leaves), 1, func(leaf int) {
		for i, h := range d.hashed {
			if leaf < len(h.Leaves) && (i > 0 || !known || !s.fixed(s.leaf(leaf))) {
				h.Leaves[leaf] = digest.LeafOf(digest.LeafAt(s.vector(i), leaf))
			}
		}
	})
	return digest.OfLeaves(DigestTag, d.hashed...)
}
