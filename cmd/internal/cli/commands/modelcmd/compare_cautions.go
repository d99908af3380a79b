package modelcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client/runs"
	"convoy/data/core"
	"convoy/internal/lists"
	"convoy/scoring"
)

// qualify returns the cautions of a comparison. One that holds for only one network names it.
func (r compared) qualify(c *cobra.Command) (cautions []runs.Caution) {
	ofOld, ofNew := r.cautionsOf(c, r.older), r.cautionsOf(c, r.newer)
	among := func(caution runs.Caution, others []runs.Caution) bool {
		return slices.ContainsFunc(others, func(other runs.Caution) bool { return other.Text == caution.Text })
	}
	for _, caution := range ofOld {
		if !among(caution, ofNew) {
			caution.Text = "old model: " + caution.Text
			cautions = append(cautions, caution)
		}
	}
	for _, caution := range ofNew {
		if !among(caution, ofOld) {
			caution.Text = "new model: " + caution.Text
		}
		cautions = append(cautions, caution)
	}
	return runs.GravestFirst(append(cautions, runs.Warned(r.unequalFolds())...))
}

// cautionsOf returns those about what the images cover for one network. The comparison itself says how good the
// answers are, how much chance matters, and which classes the network lacks.
func (r compared) cautionsOf(c *cobra.Command, m *contender) []runs.Caution {
	t, names := m.network, m.network.ClassNames()
	cautions := lists.Where(runs.CautionsFor(runs.Evaluated{
		Scores: &api.Scores{Measured: api.NewMeasured(m.answers.Result)}, Examples: r.Examples,
		Recipe: t.Recipe, Name: func(class int) string { return names[class] }, Set: runs.FactsOfSet(m.set), Foreign: true, Published: t.IsPublished(),
		Unlike:  t.Unlike(m.set),
		Overlap: runs.Overlap{Untraced: mayHaveTrained(t, m.set, r.data().Len(r.images.split)), Grouped: r.images.suspected + r.acrossFolds(m)},
	}), func(c runs.Caution) bool { return c.IsAboutCoverage() || c.IsWarning() })
	if slices.ContainsFunc(r.images.positions, func(p scoring.Position) bool { return core.Tested(m.set, p.Split, p.Index) }) {
		cautions = append(cautions, m.cautions(c, func(c runs.Caution) bool { return c.Chose(m.best) })...)
	}
	if m.folds != nil {
		cautions = append(cautions, r.foldCautions(c, m)...)
	}
	return append(cautions, runs.ThresholdCautions(t, m.set.Manifest, r.images.split)...)
}
