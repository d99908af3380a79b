package prepare

import (
	"context"
	"slices"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/outputs"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

// run returns the recipe of weights that have been read. Weights with a config.json follow that instead.
func (g *initialWeights) run() (job.Recipe, bool) {
	r, ok := g.source.Recipe()
	return r, ok && g.config.Architecture == ""
}

// resolveWithRun resolves a job with the facts about the run that trained its weights, which have been read.
func (g *initialWeights) resolveWithRun(r *resolve.Resolution) error {
	trained, isOurs := g.source.Recipe()
	r.Facts.WeightsUnmirrored = isOurs && !trained.Augment.Mirrors()
	if run, ok := g.run(); ok {
		r.Facts.Run = &run
		_, r.Facts.RunHasLogit = outputs.SingleLogitClass(run.Layers)
	}
	return r.Resolve()
}

// compareWithRun finds out whether the job has the task of that run.
func (p *preparation) compareWithRun(context.Context) error {
	facts := &p.resolution.Facts
	if facts.Run == nil {
		return nil
	}
	m, given := p.Set.Manifest, p.weights.source
	facts.Update = &job.Update{
		SameTask:    !scoring.IsPublished(*facts.Run) && given.KnowsTask(m),
		SameClasses: slices.Equal(given.Classes, m.NamesOfClasses()),
		Scripted:    m.Exact,
	}
	return nil
}
