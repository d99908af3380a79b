package evaluate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// qualify returns the cautions of a comparison. One that holds for only one network names it.
func (r *Comparison) qualify(ctx context.Context) (found []cautions.Caution) {
	ofOld, ofNew := r.cautionsOf(ctx, r.Older), r.cautionsOf(ctx, r.Newer)
	among := func(caution cautions.Caution, others []cautions.Caution) bool {
		return slices.ContainsFunc(others, func(other cautions.Caution) bool { return other.Text == caution.Text })
	}
	for _, caution := range ofOld {
		if !among(caution, ofNew) {
			caution.Text = "old model: " + caution.Text
			found = append(found, caution)
		}
	}
	for _, caution := range ofNew {
		if !among(caution, ofOld) {
			caution.Text = "new model: " + caution.Text
		}
		found = append(found, caution)
	}
	aboutVerdict := cautions.Warned(slices.Concat(r.hiddenLosses(), r.aboutPositive()))
	replacing := r.Newer.Replacing(ctx, cautions.OutputsOf(r.Older.Network))
	return cautions.GravestFirst(slices.Concat(aboutVerdict, replacing, found, cautions.Warned(r.unequalFolds())))
}

// hiddenLosses names the classes or targets for which the new model is clearly worse, if the verdict calls it better.
func (r *Comparison) hiddenLosses() notice.List {
	var losses []string
	if r.Errors != nil {
		format := target.MetricNamed(measure.MAE).Format
		losses = lists.Map(r.Errors.declined(), func(t TargetChange) string {
			return fmt.Sprintf("the MAE of %.40q is %s instead of %s", t.New.Name, format(t.New.MAE), format(t.Old.MAE))
		})
	}
	for _, s := range r.declined() {
		if r.Newer.answers.Knows(s.Class) { // a lacking class has its own caution
			losses = append(losses, fmt.Sprintf("it finds %d of the %d %.40q images instead of %d", s.New, s.Examples, r.ClassName(s), s.Old))
		}
	}
	if losses == nil || r.Verdict() != Better {
		return nil
	}
	return notice.List{notice.Cautionf("partly_worse", "The new model is significantly worse in part: %s.", lists.First(losses, 5)).
		Advise("If that matters more than the other images, keep the old model.")}
}

// aboutPositive cautions if the comparison cannot say how the models find their positive class.
func (r *Comparison) aboutPositive() notice.List {
	ofOld, ofNew := r.Older.Network.PositiveName(), r.Newer.Network.PositiveName()
	switch untested := r.Rates == nil || r.Rates.Sensitivity.Examples == 0; {
	case ofOld == "" && ofNew == "":
	case untested:
		return notice.List{notice.Cautionf("untested_sensitivity", "No compared image has the positive class %.40q, so the verdict says nothing about the sensitivity.", cmp.Or(ofNew, ofOld)).
			Advise("Add images of that class.")}
	case ofOld != "" && ofNew != "" && ofOld != ofNew:
		return notice.List{notice.Cautionf("different_positives", "The old model has the positive class %.40q, but the new one %.40q. The sensitivity is that of %.40q.", ofOld, ofNew, r.Rates.Class).
			Advise("--positive chooses the class for both.")}
	}
	return nil
}

// cautionsOf returns those about what the images cover for one network. The comparison itself says how good the
// answers are, how much chance matters, and which classes the network lacks.
func (r *Comparison) cautionsOf(ctx context.Context, m *Contender) []cautions.Caution {
	found := lists.Where(r.aboutImages(ctx, m), func(c cautions.Caution) bool { return c.IsAboutCoverage() || c.IsWarning() })
	wasTested := func(p scoring.Position) bool {
		return r.images.stored && p.Split == data.Test || core.Tested(m.Images, p.Split, p.Index)
	}
	if slices.ContainsFunc(r.images.positions, wasTested) {
		found = append(found, m.runCautions(ctx, func(c cautions.Caution) bool { return c.Chose(m.Best) })...)
	}
	if m.folds != nil {
		found = append(found, r.foldCautions(ctx, m)...)
	}
	// What the new model has lost since its own predecessor may not matter here, and qualify compares it with the old one.
	found = slices.DeleteFunc(cautions.AfterModel(m.Cautions(ctx), found), cautions.Caution.IsAboutReplacing)
	return append(found, cautions.OfThreshold(m.Network, m.Images.Manifest, r.images.split)...)
}

// aboutImages returns all cautions of an evaluation of one network on the compared images.
func (r *Comparison) aboutImages(ctx context.Context, m *Contender) []cautions.Caution {
	if r.images.stored {
		return cautions.OfJobs(m.status(ctx))
	}
	t, names := m.Network, m.Network.ClassNames()
	return cautions.For(cautions.Evaluated{
		Scores: &api.Scores{Measured: api.NewMeasured(m.answers.Result)}, Examples: r.Examples,
		Recipe: t.Recipe, Name: func(class int) string { return names[class] }, Set: cautions.FactsOfSet(m.Images), Foreign: true, Published: t.IsPublished(),
		Unlike:  t.Unlike(m.Images),
		Overlap: cautions.Overlap{Untraced: mayHaveTrained(t, m.Images, r.Data().Len(r.images.split)), Grouped: r.acrossFolds(m), Doubts: core.GroupDoubts(m.Images)},
	})
}
