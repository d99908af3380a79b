package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/job"
)

// inFolds gives a set the folds that f asks for. The result replaces set.
func (o Opener) inFolds(ctx context.Context, f *job.File, set *data.Set) (*data.Set, error) {
	m := set.Manifest
	switch {
	case f.Data.Folds == 0 && m.Test == 0 && m.Folds > 0:
		defer o.endProgress()
		tested, err := core.WithTestForFolds(ctx, set, o.progress())
		if err != nil {
			return nil, cmp.Or(ctx.Err(), failure.Usage(f.Errorf("data.folds", "%w", err)))
		}
		return tested, nil
	case f.Data.Folds == 0 && m.Folds > 0: // the cluster has it from another job
		without := *set
		without.Manifest.Folds, without.Manifest.FoldOf, without.Manifest.GroupOf = 0, nil, nil
		return &without, nil
	case f.Data.Folds == 0:
		return set, nil
	}
	defer o.endProgress()
	dealt, err := core.InFolds(ctx, set, data.Options{Folds: f.Data.Folds, IgnoreDuplicates: f.Data.Copies == job.CopiesIgnore, Rules: f.DataRules(), Progress: o.progress()})
	if err != nil {
		return nil, cmp.Or(ctx.Err(), failure.Usage(errors.Join(f.Errorf("data.folds", "%w", err), set.Close())))
	}
	f.Data.Name = dealt.Manifest.Name
	recordRules(f)
	return dealt, nil
}

// readyForValidation takes a stored set out of its folds if f sets a validation split aside, because the folds are
// dealt from the examples that remain. The result replaces set.
func (o Opener) readyForValidation(ctx context.Context, f job.File, set *data.Set) (*data.Set, error) {
	m := set.Manifest
	if m.FoldOf == nil || f.Data.Validation <= 0 || m.Val > 0 {
		return set, nil
	}
	if f.Data.Folds > 0 && m.Test == 0 {
		err := f.Errorf("data.validation", "the folds already hold each image of %s out once: leave out --validation or --folds", m.Name)
		return nil, failure.Usage(errors.Join(err, set.Close()))
	}
	f.Data.Folds = 0
	return o.inFolds(ctx, &f, set)
}

// trainedInFolds counts the examples in a set's folds that have trained the weights of l, which may be nil.
// After must have compared the set with l.Images. Those lack the job's own set, and the built-in one.
func (l *lineage) trainedInFolds(set *data.Set) int {
	d := set.Manifest.ForRecipe()
	same := func(s earlierSet) bool {
		return generated(s.Data.Name) && generated(d.Name) || cmp.Or(s.Data.LabelledManifest, s.Data.Manifest) == cmp.Or(d.LabelledManifest, d.Manifest)
	}
	if l != nil && slices.ContainsFunc(l.Sets, same) {
		return len(set.Manifest.FoldOf)
	}
	return core.TrainedInFolds(set)
}

// addFolds adds the jobs of the job's folds, if they need some.
func (p *preparation) addFolds(ctx context.Context) error {
	if !p.Recipe.CrossValidates() {
		if p.Recipe.Data.Folds > 0 {
			p.tell(notice.Notef("no_more_folds", "a run that continues another one is not cross-validated again, because its weights have seen all folds"))
		}
		return nil
	}
	if n := p.lineage.weights.trainedInFolds(p.Set); n > 0 {
		return failure.Usage(p.File.Errorf("data.folds", "the given weights were trained on %d of the %d images, so no fold could hold them out: leave out --folds, or start from the weights that their run started from", n, p.Recipe.Data.Labelled()))
	}
	if n := p.Set.Leaks.Folds.Taught; n > 0 && !p.File.DataRules().First() {
		return failure.Usage(p.File.Errorf("data.folds", "a teacher was trained on %d of the %d images, and would teach each fold about its held-out ones: leave out --folds, or take a teacher that was trained on other images", n, p.Recipe.Data.Labelled()))
	}
	if !crossval.NeedJobs(p.Recipe) {
		return nil
	}
	defer p.endProgress()
	sets, err := core.FoldSets(ctx, p.Set, p.progress())
	if err != nil {
		return err
	}
	for fold, set := range sets {
		own := Job{Set: set, Initial: p.Initial, Teacher: p.Teacher}
		if own.File, own.Recipe, err = resolve.Job(p.File.OfFold(p.Recipe, fold, set.Manifest.ForRecipe()), set.Manifest); err != nil {
			return failure.Usage(fmt.Errorf("fold %d: %w", fold+1, err))
		}
		p.Folds = append(p.Folds, own)
	}
	return nil
}
