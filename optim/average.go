package optim

import "slices"

// averageSlot names the slot that has the average of the parameters.
const averageSlot = "average"

// Model returns the parameters to evaluate and to export: their average if the state has
// one, else Params. It shares the state's memory.
func (s *State) Model() []float32 {
	if i := slices.Index(s.Names, averageSlot); i >= 0 && begun(s.Slots[i]) {
		return s.Slots[i]
	}
	return s.Params
}

// begun reports whether an average has values. Like every slot it starts with zeros, wherever
// the parameters come from. The next step then begins by copying the parameters.
func begun(average []float32) bool {
	return slices.ContainsFunc(average, func(v float32) bool { return v != 0 })
}
