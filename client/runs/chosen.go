package runs

import "slices"

// Chose reports whether c says that a job's test examples have chosen the network that is evaluated: its best
// checkpoint, or else its last one.
func (c Caution) Chose(best bool) bool {
	return c.Kind == ChosenByTest && (best || !slices.Equal(c.Chosen, []string{chosenBest}))
}
