package prepare

import (
	"cmp"
	"context"
	"errors"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/jobfacts"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/job"
)

// The resolver asks for a job's data set in two steps. First the images are read. Its rules then choose what
// depends on them, such as a validation split for a multi-label set, and the examples are divided. Each step
// works on a copy of the job, in which it completes the data keys with what it has found. Only those keys
// return to the resolver, as a part of the fact.

// Data opens the data set of f, and resolves f as far as that allows. f then has the set's name and folder,
// and whatever else a run's job file needs to open the same set again. If only a folder is
// given, the set is named after it. If only a name is given, it may be a folder's path.
// It holds out no image that trained the weights of a run's job file.
// A large set is not in memory: check its Err after reading examples.
func (o Opener) Data(ctx context.Context, f *job.File) (*data.Set, error) {
	r := resolve.NewResolution(*f)
	s, err := o.gatherData(ctx, &r)
	if err != nil {
		return nil, err
	}
	*f = r.File
	return s.set, nil
}

// gatherData opens a job's data set, and resolves the job with the facts about it.
func (o Opener) gatherData(ctx context.Context, r *resolve.Resolution) (*setReader, error) {
	s := &setReader{Opener: o}
	r.Offer(jobfacts.NeedImages, func(r *resolve.Resolution) error { return s.gatherImages(ctx, r) })
	r.Offer(jobfacts.NeedSplits, func(r *resolve.Resolution) error { return s.gatherSplits(ctx, r) })
	return s, r.Resolve()
}

// A setReader gathers the facts about one data set. After an error it has closed the set.
type setReader struct {
	Opener
	set     *data.Set
	lineage lineages
	readFor job.File // the job for which the images were read
}

// gatherImages finds out what the job's weights and teacher have seen, and reads the images.
func (s *setReader) gatherImages(ctx context.Context, r *resolve.Resolution) (err error) {
	f := r.File
	if err := locateUnlabelled(&f); err != nil { // before the labelled set, which can take minutes
		return err
	}
	if s.lineage.teacher, err = s.teacherLineage(ctx, f); err != nil {
		return failure.Usage(err)
	}
	if s.lineage.weights, err = s.lineageOf(ctx, f); err != nil {
		return failure.Usage(err)
	}
	r.Facts.Images, err = s.read(ctx, f)
	return err
}

// read reads the images of a job.
func (s *setReader) read(ctx context.Context, f job.File) (_ *job.OpenedSet, err error) {
	s.readFor = f
	if s.set, err = s.dataWith(ctx, &f, optionsOf(f)); err != nil {
		return nil, err
	}
	return s.describe(f), nil
}

// describe returns the fact about the set, whose data keys are those of f.
func (s *setReader) describe(f job.File) *job.OpenedSet {
	fromFiles := f.Data.Dir != "" && !data.IsImported(f.Data.Dir)
	return &job.OpenedSet{Source: f.Data, Data: s.set.Manifest.ForRecipe(), FromFiles: fromFiles}
}

// gatherSplits gives the set its final splits, and its unlabelled images.
func (s *setReader) gatherSplits(ctx context.Context, r *resolve.Resolution) error {
	f, err := s.divideAsAsked(ctx, r)
	if err != nil {
		return err
	}
	scorable, err := core.ForJob(ctx, s.set, s.progress())
	if s.endProgress(); err != nil {
		return cmp.Or(ctx.Err(), failure.Usage(errors.Join(err, s.set.Close())))
	}
	if s.set, err = s.applyLineages(ctx, &f, scorable, s.lineage); err != nil {
		return err
	}
	r.Facts.Splits = s.describe(f)
	return nil
}

// divideAsAsked gives the set the folds and the validation split of the job, whatever its weights have seen.
// It returns the job with the data keys that give these splits again.
func (s *setReader) divideAsAsked(ctx context.Context, r *resolve.Resolution) (f job.File, err error) {
	f = r.File
	images := r.Facts.Images
	if images.FromFiles && s.set.Manifest.HasPhotos() && s.wasReadForOtherCrop(f) {
		if err := s.set.Close(); err != nil {
			return f, err
		}
		notify := s.Notify
		f.Data, s.Notify = s.readFor.Data, nil // the files are the same, and so are their notices
		if images, err = s.read(ctx, f); err != nil {
			return f, err
		}
		f.Data, r.Facts.Images, s.Notify = images.Source, images, notify
	}
	core.Tell(s.set, r.Trace.Notices().Named(jobfacts.Uncropped)...)
	noteReducedTest(f, s.set)
	if s.set, err = s.inFolds(ctx, &f, s.set); err != nil || f.Data.Validation == images.Source.Validation {
		return f, err
	}
	if s.set, err = s.divided(ctx, &f, s.set, optionsOf(f)); err == nil {
		core.Tell(s.set, r.Trace.Notices().Named(jobfacts.DrawnValidation, jobfacts.ValidationForThresholds)...)
	}
	return f, err
}

// wasReadForOtherCrop reports whether the resolver has changed the job's crop after the images were read.
// That happens if only the files have told that the targets are numbers. Photos are stored for their crop.
func (s *setReader) wasReadForOtherCrop(f job.File) bool {
	was := s.readFor.Input
	return was.Fit != "" && (was.Fit != f.Input.Fit || was.CropPct != f.Input.CropPct)
}

// noteReducedTest notes if a job should test on original photos, but its set has only reduced ones.
func noteReducedTest(f job.File, set *data.Set) {
	if m := set.Manifest; m.HasPhotos() && f.ReadsOriginals() && !core.EvaluatesOriginals(m, f.Input) {
		remedy := text.If(f.Data.Dir == "" || data.IsImported(f.Data.Dir), "a set from `coordinator data import FOLDER --job JOB.yaml` avoids that")
		core.Tell(set, notice.Notef("reduced_test_photos", "the test photos of %s are stored reduced, so predictions from their files can differ slightly from the test", m.Name).Advise("%s", remedy))
	}
}

// withDataKeysOf returns the fact about a set for any job with the same DataKey. own has the data keys of that job.
func withDataKeysOf(opened job.OpenedSet, own job.Source) *job.OpenedSet {
	found := opened.Source
	own.Name, own.Dir, own.Validation = found.Name, found.Dir, found.Validation
	own.Table, own.Layout, own.Copies = found.Table, found.Layout, cmp.Or(own.Copies, found.Copies)
	own.UnlabelledDir, own.Corrected = found.UnlabelledDir, found.Corrected
	own.Outputs, own.HeldOut, own.Rules = found.Outputs, found.HeldOut, found.Rules
	own.SkipBroken, own.Skipped = found.SkipBroken, found.Skipped
	if found.Copies == job.CopiesGroups {
		own.Copies = job.CopiesGroups
	}
	opened.Source = own
	return &opened
}
