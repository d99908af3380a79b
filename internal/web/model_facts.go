package web

import (
	"context"
	"errors"
	"fmt"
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
	cautions    []cautions.Caution
	calibration string // identifies the decision threshold of the run's calibrated file; "" without one
}

// modelFacts returns nil while they are not known, and for a running job, whose progress says that its model is
// unfinished. No view depends on them, so an error is not shown.
func (v *visit) modelFacts(j *api.JobStatus) *modelFacts {
	if j.Phase.Running() || j.CheckpointSha256 == "" || !v.MaySee(j.Owner) {
		return nil
	}
	p := v.page
	facts, err := p.models.get(v.ctx, identity(j), [2]any{j.CheckpointSha256, j.Phase}, func(ctx context.Context, _ *modelFacts) (facts *modelFacts, _ time.Duration, err error) {
		from := runs.Only(ctx, p.reader, j.Job)
		err = p.painter.work(ctx, from, j, &p.painter.factsPaid, false, func() error {
			t := p.painter.loaded.model.Network
			facts = &modelFacts{cautions: runmodel.Cautions(ctx, runs.RunOf(ctx, from, j), t, j.Job, false)}
			if c := calibratedCopy(ctx, from, j, t); c != nil && c.Threshold() != nil {
				facts.calibration = fmt.Sprint(c.File, c.Rule(), *c.Threshold(), c.WantedSensitivity(), c.ChosenOn())
			}
			return nil
		})
		if !v.HasCluster() { // only a folder can gain a calibrated file
			return facts, seldom, err
		}
		return facts, lifeOf(err), err
	})
	if _, pending := errors.AsType[pendingError](err); pending {
		v.Pending = true
	}
	return facts
}

// addModelCautions adds what every user of the job's model must know to the view's cautions.
func (d *jobView) addModelCautions() { d.facts = d.modelFacts(d.Run.JobStatus) }

// calibratedCopy returns the run's calibrated file with the weights of t, or nil. The model's cautions mention a file
// with other weights.
func calibratedCopy(ctx context.Context, from runs.Reader, j *api.JobStatus, t *scoring.Network) *scoring.Network {
	local := runs.LocalRun(ctx, from, j.Job)
	if local == nil {
		return nil
	}
	calibrated, _ := local.Calibrated(t.Digest)
	return calibrated
}

// A threshold describes the decision threshold of a calibrated file, beside the answers of its run.
type threshold struct {
	File, Rule string
	Wanted     float64 // the sensitivity for which the threshold was chosen, or 0
	// If Leads is true, the examination has the file's answers, and Figures are those of the run. Otherwise Figures
	// are those of the file.
	Leads    bool
	Figures  []figure
	cautions []cautions.Caution // that the examined images have chosen the threshold
}

// thresholdOf takes the metrics of the network that is not the examination's own.
func thresholdOf(of subject, s *scoredSplit, second *evaluate.Metrics) *threshold {
	t, figures := of.calibrated, examinedFigures(second, s.evaluated(second))
	const ratesAndAccuracy = 3
	if second.Network.Positive() == nil {
		figures = figures[:1]
	}
	return &threshold{
		File: t.File, Rule: t.Rule(), Wanted: t.WantedSensitivity(), Leads: of.named,
		Figures: figures[:min(len(figures), ratesAndAccuracy)], cautions: cautions.OfThreshold(t, s.set.Manifest, s.cardName()),
	}
}
