package web

import (
	"context"
	"errors"
	"time"

	"convoy/api"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
)

// modelFacts are what a job's run says about a checkpoint. A user may change them at any time, by calibrating.
type modelFacts struct {
	cautions []cautions.Caution
}

// modelFacts returns nil while they are not known, and for a running job, whose progress says that its model is
// unfinished. No view depends on them, so an error is not shown.
func (v *visit) modelFacts(j *api.JobStatus) *modelFacts {
	if j.Phase.Running() || j.CheckpointSha256 == "" || !v.MaySee(j.Owner) {
		return nil
	}
	p := v.page
	facts, err := p.models.get(v.ctx, identity(j), [2]any{modelVersion(v.ctx, p.reader, j, false), j.Phase}, func(ctx context.Context, _ *modelFacts) (facts *modelFacts, _ time.Duration, err error) {
		from := runs.Only(ctx, p.reader, j.Job)
		err = p.painter.work(ctx, from, j, &p.painter.factsPaid, false, func() error {
			t := p.painter.loaded.model.Network
			facts = &modelFacts{cautions: runmodel.Cautions(ctx, runs.RunOf(ctx, from, j), t, j.Job, false)}
			return nil
		})
		return facts, lifeOf(err), err
	})
	if _, pending := errors.AsType[pendingError](err); pending {
		v.Pending = true
	}
	return facts
}

// addModelCautions adds what every user of the job's model must know to the view's cautions.
func (d *jobView) addModelCautions() { d.facts = d.modelFacts(d.Run.JobStatus) }

// A threshold describes a model's decision threshold.
type threshold struct {
	Rule     string
	Wanted   float64            // the sensitivity for which the threshold was chosen, or 0
	Figures  []figure           // of the answers without the threshold, which are those of the training
	cautions []cautions.Caution // that the examined images have chosen the threshold
}

// thresholdOf takes the metrics of t without its threshold.
func thresholdOf(t *scoring.Network, s *scoredSplit, second *evaluate.Metrics) *threshold {
	figures := examinedFigures(second, s.evaluated(second))
	const ratesAndAccuracy = 3
	return &threshold{
		Rule: t.Rule(), Wanted: t.WantedSensitivity(),
		Figures: figures[:min(len(figures), ratesAndAccuracy)], cautions: cautions.OfThreshold(t, s.set.Manifest, s.cardName()),
	}
}
