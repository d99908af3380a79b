package prepare

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/job"
)

// The splits that Convoy draws avoid the images that a job's weights and teachers have seen. That fails if too few
// others are left, and a set's own test split is never drawn again. Such images then count in no test figure.

// leaveOutSeenTests returns a set whose test examples have trained neither the weights nor a teacher. The result
// replaces set.
func (o Opener) leaveOutSeenTests(ctx context.Context, f job.File, set *data.Set, l lineages) (*data.Set, error) {
	leaks, before := set.Leaks, set.Manifest.Test
	if leaks.Trained.Test+leaks.Taught.Test == 0 || f.DataRules().First() || set.Manifest.TrainAll {
		return set, nil
	}
	defer o.endProgress()
	without, err := o.withoutSeenTests(ctx, set, l)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), failure.Usage(errors.Join(err, set.Close())))
	}
	who := text.If(leaks.Trained.Test > 0, "the initial weights") + text.If(leaks.Trained.Test > 0 && leaks.Taught.Test > 0, " or ") + text.If(leaks.Taught.Test > 0, "a teacher")
	told := notice.Cautionf(cautions.SeenLeftOut, "the test figures leave out %d of the %d test images, which have trained %s", before-without.Manifest.Test, before, who)
	if without.Manifest.Test == 0 {
		told = notice.Cautionf(cautions.SeenLeftOut, "there is no test figure, because all images that could test the model have trained %s", who).
			Advise("measure it on new images, with `coordinator model eval RUN --data FOLDER`")
	}
	o.tell(told)
	return without, nil
}

func (o Opener) withoutSeenTests(ctx context.Context, set *data.Set, l lineages) (*data.Set, error) {
	weights, teacher := cmp.Or(l.weights, &lineage{}), cmp.Or(l.teacher, &lineage{})
	earlier, err := o.readTeachers(ctx, slices.Concat(weights.Teachers, teacher.Teachers))
	if err != nil {
		return nil, err
	}
	seen, err := set.After(ctx, slices.Concat(weights.Images, teacher.Images, earlier.Images), o.progress())
	if err != nil {
		return nil, err
	}
	seen = core.AfterGroups(seen, weights.Groups.With(teacher.Groups).With(earlier.Groups))
	return core.WithoutSeenTests(ctx, set, func(i int) bool { return seen.Trained(data.Test, i) || core.IsRelated(seen, data.Test, i) }, o.progress())
}
