package prepare

import (
	"context"

	"convoy/data"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/system/failure"
	"convoy/job"
)

// CheckClasses returns an error if the job f would forget classes or targets of a predecessor of the same task, and has
// not accepted that. trained is the predecessor's set. Nobody relies on a model of digits to keep them: a job whose
// classes are numbers too is a transfer to a new task.
func (p Predecessor) CheckClasses(ctx context.Context, f job.File, set *data.Set, trained job.Data) error {
	lost := p.Losses(ctx, set).Named(cautions.LostClasses)
	if len(lost) == 0 || f.DropClasses || trained.IsDigitSet() {
		return nil
	}
	return failure.Usagef("this update would forget what its data does not show. %s Add their images to the data, or accept the loss with --drop-classes", lost[0].Text)
}

// checkDroppedClasses is the stage of CheckClasses. A run's job file repeats what its user has accepted.
func (p *preparation) checkDroppedClasses(ctx context.Context) error {
	g := p.weights
	if g == nil || p.typed.Weights.Loaded != (job.Loaded{}) && p.typed.Recorded() || !g.source.KnowsTask(p.Set.Manifest) {
		return nil
	}
	trained, _ := g.source.Recipe()
	return g.predecessor.CheckClasses(ctx, p.typed, p.Set, trained.Data)
}
