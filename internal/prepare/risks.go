package prepare

import (
	"context"
	"fmt"
	"strings"

	"convoy/api"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/prepare/auto"
	"convoy/internal/system/failure"
	"convoy/internal/target"
)

// validateRisks finds out which of the job's defaults harm its data set, and gives the resolver that fact.
func (p *preparation) validateRisks(ctx context.Context) error {
	if p.isTrial || p.weights == nil {
		return nil
	}
	usual := p.resolution
	usual.SetData(p.Set.Manifest)
	if usual.Resolve() != nil || usual.File.Risks() == 0 { // a later stage reports the error
		return nil
	}
	if p.isCostlyToRead() {
		p.resolution.Facts.Harmful = auto.HarmfulWithoutTrials(usual.File)
		return nil
	}
	defer p.endProgress()
	v, err := p.chooser.Validate(ctx, usual.File, p.Set, p.trialPreparer(p.weights))
	if err != nil {
		return trialError(ctx, err)
	}
	if p.Choice != nil {
		p.Choice.Trainings = v.Trials
	}
	if p.Choice == nil || p.trials { // a sweep shows no table
		p.tell(trialsNotice(v))
	}
	p.resolution.Facts.Harmful = v.Harmful
	if v.Harmful&jobfacts.CentreCrop == 0 {
		return nil
	}
	// The test photos were stored for the crop.
	p.resolution.Facts.Images, p.resolution.Facts.Splits = nil, nil
	if err := p.resolution.Resolve(); err != nil {
		return failure.Usage(err)
	}
	p.File = p.resolution.File
	return p.openData(ctx)
}

// trialsNotice says what was tried. It is a note if the job does without a default.
func trialsNotice(v auto.Validation) notice.Notice {
	if v.Trials == nil {
		return notice.Notice{}
	}
	metric := target.MetricNamed(v.Metric)
	results := lists.Map(v.Trials, func(t *api.TrainingTrial) string {
		if t.ScoredImages == 0 {
			return fmt.Sprintf("%q has diverged", t.Training)
		}
		return fmt.Sprintf("%q %s", t.Training, metric.Format(t.Score))
	})
	chosen := lists.Find(v.Trials, (*api.TrainingTrial).GetChosen)
	n := notice.Detailf("tried_trainings", "trials on held-out training images have chosen %q by the %s: %s", chosen.GetTraining(), metric.Words, strings.Join(results, ", "))
	if v.Harmful != 0 {
		n.Weight = notice.Note
	}
	return n
}

// takeTrialWeights gives the job of a trial the weights of the job that it is run for.
func (p *preparation) takeTrialWeights() error {
	g := p.trialWeights
	p.weights = g
	if g.model != nil {
		if err := p.resolveWithPublished(&p.resolution, g); err != nil {
			return err
		}
	}
	return g.resolveWithRun(&p.resolution)
}
