package modelcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli/inputs"
	"convoy/data/core"
	"convoy/inspect"
)

// qualify returns the cautions of a comparison.
func (r compared) qualify(c *cobra.Command) (cautions []runs.Caution) {
	for _, m := range r.both() {
		for _, caution := range r.cautionsOf(c, m) {
			if !slices.ContainsFunc(cautions, func(other runs.Caution) bool { return other.Text == caution.Text }) {
				cautions = append(cautions, caution)
			}
		}
	}
	return append(cautions, runs.Warned(inputs.Lines(r.newer.set.Warnings))...)
}

// cautionsOf returns those about one of the networks.
func (r compared) cautionsOf(c *cobra.Command, m *contender) (cautions []runs.Caution) {
	if was := m.network.Recipe.Data; m.set.Leaks.Untraced && (r.data().Name == was.Name || r.data().Len(r.images.split) >= was.Labelled()) {
		cautions = append(cautions, runs.UnknownTraining())
	}
	if slices.ContainsFunc(r.images.positions, func(p inspect.Position) bool { return core.Tested(m.set, p.Split, p.Index) }) {
		cautions = append(cautions, m.cautions(c, func(c runs.Caution) bool { return c.Chose(m.best) })...)
	}
	return cautions
}
