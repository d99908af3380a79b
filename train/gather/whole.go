package gather

import (
	"context"

	"convoy/data"
	"convoy/data/core"
	"convoy/internal/notice"
	"convoy/job"
)

// uncropped is dataWith for a job whose default must not crop, if its targets are counts or sizes. Photos are
// stored for the fit, so files are read again if only they have told the kind of target.
func (o Opener) uncropped(ctx context.Context, f *job.File) (*data.Set, error) {
	changed := f.ShowWhole(f.Data.Expected())
	unopened := *f
	set, err := o.dataWith(ctx, f, optionsOf(*f))
	if err != nil {
		return nil, err
	}
	if d := set.Manifest.ForRecipe(); f.ShowWhole(d) {
		changed = true
		if f.Data.Dir != "" && o.held == nil && !data.IsImported(f.Data.Dir) && set.Manifest.HasPhotos() {
			if err := set.Close(); err != nil {
				return nil, err
			}
			unopened.ShowWhole(d)
			*f, o.Notify = unopened, nil
			if set, err = o.dataWith(ctx, f, optionsOf(*f)); err != nil {
				return nil, err
			}
		}
	}
	if changed && f.Origin("input.fit") != job.OriginTyped && f.Input.Fit == job.FitSquash {
		core.Tell(set, notice.Notef("uncropped", "images are resized without a crop, which would change counts and sizes").
			Advise("`--fit pad` also keeps their aspect ratio"))
	}
	return set, nil
}
