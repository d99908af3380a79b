package prepare

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"convoy/data"
	"convoy/internal/data/decode"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/system/failure"
	"convoy/job"
)

// Named opens a data set by its name, its folder or both, without a job file.
func (o Opener) Named(ctx context.Context, from job.Source) (*data.Set, error) {
	f := job.Default()
	f.Data, f.Input.Photos = from, job.PhotosReduced
	return o.dataWith(ctx, &f, optionsOf(f))
}

// Shown is Named for looking at a set: photos of different sizes are reduced for side × side pixels.
func (o Opener) Shown(ctx context.Context, from job.Source, side int) (*data.Set, error) {
	set, err := o.Named(ctx, from)
	if !errors.Is(err, decode.ErrSizes) {
		return set, err
	}
	f := job.Default()
	f.Data, f.Input.Height, f.Input.Width, f.Input.Fit = from, side, side, job.FitCrop
	f.Input.Photos = job.PhotosReduced
	return o.dataWith(ctx, &f, optionsOf(f))
}

// ScoredBy returns an opener of sets that these networks will score. A folder's images get the preprocessing of a
// prediction. If the last network is a regression model, its targets are the default of --target-column.
func (o Opener) ScoredBy(networks ...*scoring.Network) Opener {
	o.scorers = networks
	return o
}

// targetColumn returns that default. The earlier run's own folder needs none, because it is read as in that run.
func (o Opener) targetColumn(f job.File) string {
	dir := folderOf(f)
	if len(o.scorers) == 0 || dir == "" || dir == o.earlier.data.Dir || data.IsImported(dir) || f.Data.Table.LabelColumn != "" {
		return ""
	}
	return strings.Join(o.scorers[len(o.scorers)-1].TargetNames(), ",")
}

// ForRecipe opens a data set for a network that was trained by r. It converts a folder's images as
// that job did. The job's own set gets the same splits. Nothing is set aside from another set: if
// it has no test examples, all its examples are test examples. Later corrections do not make the job's
// set another one: see Amended.
func (o Opener) ForRecipe(ctx context.Context, from job.Source, r job.Recipe) (*data.Set, error) {
	set, err := o.forRecipe(ctx, from, r)
	if err != nil || !o.correctedSince(set, r) {
		return set, err
	}
	then, silent := from, o
	then.Corrected, then.Layout.Corrections, silent.Notify = cmp.Or(o.earlier.data.Corrected, job.TableNone), job.TableNone, nil
	own, err := silent.forRecipe(ctx, then, r)
	switch {
	case err != nil: // today's corrections may exclude a broken file
		return set, ctx.Err()
	case !scoring.SameSet(own.Manifest, r.Data):
		return set, own.Close()
	}
	amended, err := o.Amended(ctx, own, from)
	return amended, errors.Join(err, set.Close())
}

func (o Opener) forRecipe(ctx context.Context, from job.Source, r job.Recipe) (*data.Set, error) {
	f, was := fileFor(from, r), r.Data
	f.Sampling = r.Sampling // which decides the order of the examples
	o.values, o.model = was.Values, o.inputOfScorer(0)
	set, err := o.toEvaluate(ctx, f, true)
	o.Notify = nil // further attempts read the same files
	if err != nil || scoring.SameSet(set.Manifest, was) {
		return set, err
	}
	m := set.Manifest
	f.Data.Outputs = o.earlier.data.Outputs
	if n := labelledImages(was); max(m.Classes, f.Data.Outputs) == was.Classes && (m.Train+m.Val+m.Test == n || m.Train+m.Test == n || mayLackLeaks(m, was)) {
		if own := o.dividedLike(ctx, f, r); own != nil {
			return own, set.Close()
		}
	}
	if err = ctx.Err(); err == nil && was.ValShare > 0 && m.Val == 0 && m.Train == was.Labelled()+was.Val {
		var divided *data.Set
		if divided, err = set.Divided(ctx, data.Options{Val: was.ValShare, Rules: o.earlier.data.Rules}); err == nil {
			return divided, nil
		}
	}
	if err != nil {
		return nil, errors.Join(err, set.Close())
	}
	return set, nil
}

// mayLackLeaks reports whether a recipe's set may be that of m without some examples of its own splits.
func mayLackLeaks(m data.Manifest, d job.Data) bool {
	trained := d.Labelled()
	if d.ValShare > 0 && m.ValAside == nil {
		trained += d.Val
	}
	return m.Train == trained && m.Test >= d.Test && m.Train+m.Val+m.Test > labelledImages(d)
}

// labelledImages returns the number of labelled images from which a recipe's set was made.
func labelledImages(d job.Data) int {
	if d.TrainAll { // its test examples repeat training examples
		return d.Labelled()
	}
	return d.Labelled() + d.Val + d.Test
}

// fileFor returns a job file that converts the images of a source like the job of r.
func fileFor(from job.Source, r job.Recipe) job.File {
	f, was := job.Default(), r.Data
	f.Data, f.Input = from, scoring.AsPredicted(r.Input, was)
	f.Input.Photos = cmp.Or(f.Input.Photos, job.PhotosReduced)
	f.Data.Background = cmp.Or(from.Background, was.Photos.Background)
	if r.Taught() || was.Exact {
		f.Data.Side = was.Photos.Side
	}
	switch {
	case was.Photos != job.Reduction{}:
		f.Input.Fit = cmp.Or(f.Input.Fit, job.FitCrop)
		f.Input.Height, f.Input.Width = was.Height, was.Width
	case scoring.Squashes(was):
		f.Input.Fit = ""
		f.Input.Height, f.Input.Width = was.Height, was.Width
	}
	return f
}

func (o Opener) toEvaluate(ctx context.Context, f job.File, whole bool) (*data.Set, error) {
	f.Data.Table.TargetColumn = cmp.Or(f.Data.Table.TargetColumn, o.targetColumn(f))
	own := o.earlier.data.Dir != "" && o.earlier.data.Dir == folderOf(f)
	if own {
		f.Data.Rules = cmp.Or(f.Data.Rules, o.earlier.data.Rules)
	}
	options := optionsOf(f)
	options.HugeBytes, options.Whole, options.Recorded = 0, whole, own
	if whole && !own {
		options.Model = o.model
	}
	set, err := o.dataWith(ctx, &f, options)
	if err != nil || options.Model == nil || set.Manifest.Exact {
		return set, err
	}
	if err := options.Model.CheckRepeatable("evaluate it in Python, on a Dataset with that code"); err != nil {
		return nil, errors.Join(failure.Usage(err), set.Close())
	}
	return set, nil
}

// inputOfScorer returns the preprocessing that the file of a network of ScoredBy records, or nil.
func (o Opener) inputOfScorer(i int) *card.Input {
	if i >= len(o.scorers) {
		return nil
	}
	return o.scorers[i].RecordedInput()
}

// waysToDivide has the settings that change a set's splits, but are not part of a recipe.
var waysToDivide = []job.Source{
	{Rules: job.CurrentDataRules, Copies: job.CopiesTogether},
	{Rules: job.CurrentDataRules, Copies: job.CopiesIgnore},
	{Rules: job.FirstDataRules, Copies: job.CopiesTogether},
	{Rules: job.FirstDataRules, Copies: job.CopiesIgnore},
}

// dividedLike divides the set of f into splits as a job does, and returns it if the result equals
// r's. A recipe says neither which rules drew its splits nor whether duplicates were kept in one, so
// it tries each way. A set that cannot be divided like that is a different set.
func (o Opener) dividedLike(ctx context.Context, f job.File, r job.Recipe) *data.Set {
	was := r.Data
	l, _ := storedLineage(o.earlier.run, r.Stored()) // without them, only the usual splits are tried
	teacher, _ := storedLineage(o.earlier.run, r.Teacher.Stored())
	defer o.endProgress()
	if r.Taught() && r.Input.Height == 0 && was.Photos.Side == min(was.Height, was.Width) { // the photos have kept their own size
		f.Input.Height, f.Input.Width = 0, 0
	}
	f.Data.Validation, f.Data.Folds = was.ValShare, was.Folds
	f.Data.HeldOut = cmp.Or(o.earlier.data.HeldOut, job.HeldOutFilled)
	if was.Val == 0 {
		f.Data.Validation = job.ValidationNone
	}
	for _, way := range waysToDivide {
		if known := o.earlier.data.Rules; known != 0 && known != way.Rules {
			continue
		}
		f.Data.Rules, f.Data.Copies = way.Rules, way.Copies
		set, err := o.toEvaluate(ctx, f, false)
		if dealt := f; err == nil && was.Folds > 0 { // it may rename the set
			set, err = o.inFolds(ctx, &dealt, set)
		}
		if err != nil {
			continue
		}
		if l != nil && !scoring.SameSet(set.Manifest, was) {
			if again, err := o.avoiding(ctx, &f, set, l); err == nil {
				set = again
			}
		}
		if !scoring.SameSet(set.Manifest, was) {
			if set, err = o.untaught(ctx, &f, set, lineages{l, teacher}); err != nil {
				continue
			}
		}
		if scoring.SameSet(set.Manifest, was) {
			return set
		}
		_ = set.Close() // it was only read
	}
	return nil
}
