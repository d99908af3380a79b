package source

import (
	"cmp"
	"context"
	"errors"

	"convoy/data"
	"convoy/job"
)

// Named opens a data set by its name, its folder or both, without a job file.
func (o Opener) Named(ctx context.Context, from job.Source) (*data.Set, error) {
	f := job.Default()
	f.Data = from
	return o.dataWith(ctx, &f, optionsOf(f))
}

// Shown is Named for looking at a set: photos of different sizes are reduced for side × side pixels.
func (o Opener) Shown(ctx context.Context, from job.Source, side int) (*data.Set, error) {
	set, err := o.Named(ctx, from)
	if !errors.Is(err, data.ErrSizes) {
		return set, err
	}
	f := job.Default()
	f.Data, f.Input.Height, f.Input.Width, f.Input.Fit = from, side, side, job.FitCrop
	return o.dataWith(ctx, &f, optionsOf(f))
}

// ForRecipe opens a data set for a network that was trained by r. It converts a folder's images as
// that job did, and the job's own set gets the same splits.
func (o Opener) ForRecipe(ctx context.Context, from job.Source, r job.Recipe) (*data.Set, error) {
	f, was := job.Default(), r.Data
	f.Data, f.Input = from, r.Input
	f.Data.Background = cmp.Or(from.Background, was.Photos.Background)
	photos := was.Photos != job.Reduction{}
	if photos {
		f.Input.Fit = cmp.Or(f.Input.Fit, job.FitCrop)
	}
	if photos || f.Input.Fit == "" || f.Input.Height == 0 {
		f.Input.Height, f.Input.Width = was.Height, was.Width
	}
	options := optionsOf(f)
	options.HugeBytes = 0
	set, err := o.dataWith(ctx, &f, options)
	if err != nil {
		return nil, err
	}
	switch m := set.Manifest; {
	case was.ValShare > 0 && m.Val == 0 && m.Train == was.Train+was.Val:
		divided, err := set.WithValidation(ctx, was.ValShare, nil)
		if err != nil {
			return nil, errors.Join(err, set.Close())
		}
		return divided, nil
	case was.Val == 0 && m.ValAside == nil:
		if without, err := set.WithValidation(ctx, job.ValidationNone, nil); err == nil && without.Manifest.Digest().String() == was.Manifest {
			return without, nil
		}
	}
	return set, nil
}
