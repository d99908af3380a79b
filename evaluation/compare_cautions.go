package evaluation

import (
	"context"
	"slices"

	"convoy/api"
	"convoy/client/runs"
	"convoy/data"
	"convoy/data/core"
	"convoy/internal/lists"
	"convoy/scoring"
)

// qualify returns the cautions of a comparison. One that holds for only one network names it.
func (r *Comparison) qualify(ctx context.Context) (cautions []runs.Caution) {
	ofOld, ofNew := r.cautionsOf(ctx, r.Older), r.cautionsOf(ctx, r.Newer)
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
func (r *Comparison) cautionsOf(ctx context.Context, m *Contender) []runs.Caution {
	cautions := lists.Where(r.aboutImages(ctx, m), func(c runs.Caution) bool { return c.IsAboutCoverage() || c.IsWarning() })
	wasTested := func(p scoring.Position) bool {
		return r.images.stored && p.Split == data.Test || core.Tested(m.Images, p.Split, p.Index)
	}
	if slices.ContainsFunc(r.images.positions, wasTested) {
		cautions = append(cautions, m.runCautions(ctx, func(c runs.Caution) bool { return c.Chose(m.Best) })...)
	}
	if m.folds != nil {
		cautions = append(cautions, r.foldCautions(ctx, m)...)
	}
	return append(cautions, runs.ThresholdCautions(m.Network, m.Images.Manifest, r.images.split)...)
}

// aboutImages returns all cautions of an evaluation of one network on the compared images.
func (r *Comparison) aboutImages(ctx context.Context, m *Contender) []runs.Caution {
	if r.images.stored {
		return runs.CautionsOf(m.status(ctx))
	}
	t, names := m.Network, m.Network.ClassNames()
	return runs.CautionsFor(runs.Evaluated{
		Scores: &api.Scores{Measured: api.NewMeasured(m.answers.Result)}, Examples: r.Examples,
		Recipe: t.Recipe, Name: func(class int) string { return names[class] }, Set: runs.FactsOfSet(m.Images), Foreign: true, Published: t.IsPublished(),
		Unlike:  t.Unlike(m.Images),
		Overlap: runs.Overlap{Untraced: mayHaveTrained(t, m.Images, r.Data().Len(r.images.split)), Grouped: r.images.suspected + r.acrossFolds(m)},
	})
}
