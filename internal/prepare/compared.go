package prepare

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"convoy/data"
	"convoy/internal/job/reading"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/job"
)

// LikeBoth is Like for the comparison of two runs, each of which may be nil. The newer run decides how files
// are read. The older one supplies the groups if the newer one names none, and everything if that
// remembers nothing. Each network keeps its own intensity window and bands.
func (o Opener) LikeBoth(ctx context.Context, older, newer runs.Run) Opener {
	old := o.Like(ctx, older).earlier
	if o = o.Like(ctx, newer); o.earlier.data.Dir == "" {
		o.earlier = old
	}
	r := reading.Of(o.earlier.data).OfSets()
	if r.GroupColumn == "" && r.GroupPattern == "" {
		r.GroupColumn, r.GroupPattern = old.data.Table.GroupColumn, old.data.Layout.GroupPattern
	}
	o.earlier.data = r.Source(o.earlier.data)
	o.earlier.data.SkipBroken = o.earlier.data.SkipBroken || old.data.SkipBroken && old.data.Dir == o.earlier.data.Dir
	return o
}

// Folder returns the folder of the data set of the run that o is Like, or "".
func (o Opener) Folder() string { return o.earlier.data.Dir }

// ForBoth opens a data set once for each of two networks, which were trained by these recipes. Each result has
// the images in the form of its network, but both have the same examples in the same order. Unlike
// ForRecipe it never repeats a job's splits: if the set has no test examples, all are test examples.
func (o Opener) ForBoth(ctx context.Context, from job.Source, recipes [2]job.Recipe) (sets [2]*data.Set, err error) {
	o.values, o.model = recipes[0].Data.Values, o.inputOfScorer(0)
	if sets[0], err = o.toEvaluate(ctx, fileFor(from, recipes[0]), true); err != nil {
		return sets, err
	}
	o.values, o.model = recipes[1].Data.Values, o.inputOfScorer(1)
	o.Notify = nil // the notes would be the same
	if sets[1], err = o.toEvaluate(ctx, fileFor(from, recipes[1]), true); err != nil {
		return sets, errors.Join(err, sets[0].Close())
	}
	if err = sameExamples(ctx, sets[0], sets[1]); err != nil {
		return sets, errors.Join(err, sets[0].Close(), sets[1].Close())
	}
	return sets, nil
}

// sameExamples returns an error unless two readings of a set have the same files and labels.
func sameExamples(ctx context.Context, a, b *data.Set) error {
	same := slices.Equal(a.Manifest.ClassNames, b.Manifest.ClassNames) && slices.EqualFunc(a.Manifest.LabelSets, b.Manifest.LabelSets, slices.Equal)
	for _, split := range []string{data.Train, data.Val, data.Test} {
		filesA, errFilesA := a.Files(split)
		filesB, errFilesB := b.Files(split)
		labelsA, errLabelsA := a.Labels(ctx, split)
		labelsB, errLabelsB := b.Labels(ctx, split)
		if err := cmp.Or(errFilesA, errFilesB, errLabelsA, errLabelsB); err != nil {
			return err
		}
		same = same && slices.Equal(filesA, filesB) && slices.Equal(labelsA, labelsB)
	}
	if !same {
		return failure.Usagef("data set %s gave the two models different images or labels: if its files have just changed, try again", a.Manifest.Name)
	}
	return nil
}
