package prepare

import (
	"context"
	"fmt"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/classnames"
	"convoy/internal/job/card"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/job"
)

// This file lets an update keep the aim of the earlier model's decision threshold, and checks before the training
// that a job can get the threshold that it asks for.

const dropThreshold = "`--set decision.probability=0.5` for a model that answers the more probable class"

// earlierDecision returns the aim that a job f on the set m takes from its predecessor. It returns nil if the job has
// its own, or another task. It returns an error if the job would lose the threshold.
func (p Predecessor) earlierDecision(f job.File, m data.Manifest) (*job.EarlierDecision, error) {
	hasOwn := f.Decision != job.Decision{} && f.Positive != "" || f.Decision.Threshold == job.NoThreshold
	repeatsRun := f.Recorded() && !f.Overridden("model.weights")
	if p.decision.Positive == "" || hasOwn || repeatsRun {
		return nil, nil
	}
	names := classnames.List{Names: m.NamesOfClasses()}
	positive, isBinary := names.Match([]string{p.decision.Positive})[0], card.Binary(m.Kind(), m.Classes)
	if keepsAll := !slices.Contains(names.Match(p.outputs.Names), classnames.Unknown); positive == classnames.Unknown || !isBinary && !keepsAll || !p.isUpdatedBy(m) {
		return nil, nil
	}
	earlier := job.EarlierDecision{Positive: names.Names[positive]}
	lost := fmt.Sprintf("the earlier model has a decision threshold for the class %.40q", p.decision.Positive)
	switch {
	case f.Decision != job.Decision{}:
		return &earlier, nil
	case !isBinary:
		return nil, failure.Usagef("%s, but only a single-label model of two classes can have one: add %s", lost, dropThreshold)
	case f.Positive != "" && names.Match([]string{f.Positive})[0] != positive:
		return nil, failure.Usagef("%s, but this job's positive class is %.40q: add `--set decision.sensitivity=0.95` with the share of that class to find, or %s", lost, f.Positive, dropThreshold)
	case p.decision.Decision == job.Decision{}:
		return nil, failure.Usagef("%s, but does not record for which sensitivity: add `--set decision.sensitivity=0.95` with the share to find, or %s", lost, dropThreshold)
	}
	earlier.Decision = p.decision.Decision
	return &earlier, nil
}

// Decision returns the aim of the predecessor's threshold, for a job that continues its training. That is the zero
// value if it has none. The earlier job's file does not tell, because the user may have calibrated the model since.
func (p Predecessor) Decision() (job.EarlierDecision, error) {
	if p.decision.Positive != "" && p.decision.Decision == (job.Decision{}) {
		return p.decision, failure.Usagef("the earlier model has a decision threshold, but does not record for which sensitivity: add `--set decision.sensitivity=0.95` with the share to find, or %s", dropThreshold)
	}
	return p.decision, nil
}

// checkSensitivity returns an error if the job holds out too few images to choose a threshold for its sensitivity.
func (p *preparation) checkSensitivity(ctx context.Context) error {
	wanted, positive := job.Decimal(p.Recipe.Decision.Sensitivity), p.Recipe.Positive
	if wanted == 0 {
		return nil
	}
	split, positives, negatives, err := scoring.SplitForSensitivity(ctx, p.Set, positive, wanted)
	if err != nil {
		return err
	}
	if d := p.Recipe.Data; d.TrainAll || split == core.Train && !p.Recipe.CrossValidates() {
		positives, negatives = 0, 0
	}
	needed, enough := scoring.FewestPositives(wanted), negatives > 0 && positives+negatives >= scoring.FewestToCalibrate
	if enough && positives >= needed {
		return nil
	}
	const largerShare = job.Validation(3 * job.ValidationUnit / 10)
	lower := fmt.Sprintf("`--set decision.sensitivity=%v`, which these images allow; ", scoring.HighestSensitivity(positives))
	return failure.Usagef("the model must get a threshold for a sensitivity of %.4g %%%s. That needs %d held-out images, of both classes, with %d of %.40q, and the job holds out %d with %d. "+
		"Add images, or one of these: %s%s%s",
		100*wanted, text.If(!p.typed.Gives("decision.sensitivity"), ", like the earlier one"), max(scoring.FewestToCalibrate, needed+1), needed, positive, positives+negatives, positives,
		text.If(p.Recipe.Data.ValShare < largerShare, "`--validation 0.3`, or another share, to hold out more; "), text.If(enough && positives > 0, lower), dropThreshold)
}
