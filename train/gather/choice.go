package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"convoy/cluster/resolve"
	"convoy/data"
	"convoy/inspect/folds"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/train/auto"
)

// chooseModel gathers the fact for a job whose model is auto. It reads the job's images with the stages of a
// second preparation, because the winner may need them stored in another way.
func (p *preparation) chooseModel(ctx context.Context) error {
	typed := p.File
	p.resolution.Offer(jobfacts.NeedChoice, func(r *resolve.Resolution) error {
		others := *p.cache
		others.Notify = func(n notice.Notice) { p.show(n) } // the job's own stages collect its cautions
		reader := others.preparation(typed, p.use)
		reader.resolution = auto.ForReading(typed)
		if err := reader.readForChoice(ctx); err != nil {
			return err
		}
		defer p.endProgress()
		winner, comparison, err := p.chooser.Choose(ctx, typed, reader.resolution, reader.Set)
		r.Facts.Choice, p.Choice = &winner, comparison
		return choiceError(ctx, reader.File, err)
	})
	return p.resolution.Resolve()
}

// readForChoice runs the stages that open the data set.
func (p *preparation) readForChoice(ctx context.Context) error {
	if err := p.resolution.Resolve(); err != nil {
		return failure.Usage(err)
	}
	p.File = p.resolution.File
	if p.use == forVisitor {
		return p.run(ctx, []stage{{p.divideHeldData, p.use}})
	}
	return p.run(ctx, []stage{{p.openTeacher, p.use}, {p.openData, p.use}})
}

// choiceError gives an error of the comparison its remedy. err may be nil.
func choiceError(ctx context.Context, f job.File, err error) error {
	switch {
	case err != nil && ctx.Err() != nil:
		return failure.Interruptedf("interrupted while the networks were compared: nothing was written, and the same command makes the same choice")
	case errors.Is(err, failure.ErrUnreachable):
		fromScratch := platform.Coordinator("train", "--data", cmp.Or(f.Data.Dir, f.Data.Name), "--effort", "1")
		return fmt.Errorf("model auto needs pretrained weights for its comparison. To train from scratch without a download, use `%s`. The cause: %w", fromScratch, err)
	}
	return err
}

// newChooser returns the chooser for the jobs of one call.
func (o Opener) newChooser() *auto.Chooser {
	o.Notify = nil // the notices of a trial do not concern the job
	return &auto.Chooser{
		Threads: cmp.Or(o.Threads, threads.Cores()), FeatureCache: o.FeatureCache, Progress: o.progress(),
		Prepare: func(ctx context.Context, f job.File, sample *data.Set) (auto.Prepared, error) {
			j, err := o.ForVisitor(ctx, f, sample)
			return auto.Prepared{FoldJob: j.asFold(), Folds: lists.Map(j.Folds, Job.asFold)}, failure.Usage(err)
		},
	}
}

func (j Job) asFold() folds.FoldJob {
	return folds.FoldJob{Recipe: j.Recipe, Set: j.Set, Initial: j.Initial}
}
