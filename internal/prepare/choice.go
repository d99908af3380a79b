package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"convoy/data"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/prepare/auto"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/job"
)

// chooseModel gathers the fact for a job whose model is auto. It reads the job's images with the stages of a
// second preparation, because the winner may need them stored in another way.
func (p *preparation) chooseModel(ctx context.Context) error {
	typed := p.typed
	read := func(ctx context.Context, r *resolve.Resolution) (*data.Set, error) {
		others := *p.cache
		others.Notify = func(n notice.Notice) { p.show(n) } // the job's own stages collect its cautions
		others.sets = map[string]*data.Set{}                // the notes of a set may be about the input that it was read for
		reader := others.preparation(typed, p.use)
		reader.resolution = *r
		err := reader.readForChoice(ctx)
		*r = reader.resolution
		return reader.Set, err
	}
	p.resolution.Offer(jobfacts.NeedChoice, func(r *resolve.Resolution) error {
		defer p.endProgress()
		winner, comparison, err := p.chooser.Choose(ctx, typed, read, p.needing(jobfacts.AutoModel).trialPreparer(nil))
		r.Facts.Choice, p.Choice = &winner, comparison
		if err == nil && p.trials { // a sweep shows no table of candidates
			p.tell(notice.Notef("chosen_network", "model auto has chosen %s", runs.ModelChoiceOf(comparison).Winner()))
		}
		return offerNoDownload(typed, trialError(ctx, err))
	})
	return p.resolution.Resolve()
}

// trialError replaces the error of an interrupted trial. err may be nil.
func trialError(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return failure.Interruptedf("interrupted while the networks were compared: nothing was written, and the same command makes the same choice")
	}
	return err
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

// offerNoDownload adds a remedy to the error of a job with the model auto or with default weights, if that is about
// weights which could not be downloaded. It returns other errors, and nil, as they are.
func offerNoDownload(typed job.File, err error) error {
	if !errors.Is(err, failure.ErrUnreachable) || !typed.HasDefaultWeights() && typed.Model != jobfacts.AutoModel {
		return err
	}
	return fmt.Errorf("model %s needs pretrained weights, unless you add `--pretrained=false` to train from scratch: %w", typed.Model, err)
}

// newChooser returns the chooser for the jobs of one call.
func (o Opener) newChooser() *auto.Chooser {
	return &auto.Chooser{
		Threads: cmp.Or(o.Threads, threads.Cores()), Device: o.Device, DeviceNote: o.DeviceNote, FeatureCache: o.FeatureCache, Progress: o.progress(),
	}
}

// trialPreparer returns the function that prepares the jobs of trials. They start from g, or from the pinned weights
// of their model if g is nil.
func (o Opener) trialPreparer(g *initialWeights) auto.Prepare {
	o.Notify = nil // the notices of a trial do not concern the job
	o.isTrial, o.trialWeights = true, g
	return func(ctx context.Context, f job.File, sample *data.Set) (auto.Prepared, error) {
		j, err := o.ForVisitor(ctx, f, sample)
		if err != nil {
			return auto.Prepared{}, failure.Usage(err)
		}
		return auto.Prepared{FoldJob: j.asFold(), Folds: lists.Map(j.Folds, Job.asFold)}, nil
	}
}

func (j Job) asFold() crossval.FoldJob {
	return crossval.FoldJob{Recipe: j.Recipe, Set: j.Set, Initial: j.Initial}
}
