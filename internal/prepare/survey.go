package prepare

import (
	"cmp"
	"context"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
	"convoy/job"
)

// surveyData looks for duplicates in a set that no earlier job has, and shows how its files were understood.
func (p *preparation) surveyData(ctx context.Context) error {
	if p.surveyed[p.Set] {
		return nil
	}
	p.surveyed[p.Set] = true
	defer func() { p.tell(core.NotesOf(p.Set)...) }()
	if isLargeInS3(p.File, p.Set) {
		p.tell(notice.Notef("duplicates_unsearched", "%s is not searched for duplicates, which would download it", p.Set.Manifest.Name).
			Advise("`coordinator data check %s` does that", platform.Quote(p.File.Data.Dir)))
		return nil
	}
	return failure.Usage(cmp.Or(p.countNear(ctx, p.Job), p.overview(ctx, p.File, p.Set)))
}

func isLargeInS3(f job.File, set *data.Set) bool {
	return objects.IsAddress(f.Data.Dir) && set.Manifest.Bytes() > core.MaxComparedDownload && data.IsImported(f.Data.Dir)
}

// countNear looks for near-duplicates across the splits, unless the set is built in or the cluster's.
func (o Opener) countNear(ctx context.Context, j Job) error {
	if j.File.Data.Dir == "" {
		return nil
	}
	defer o.endProgress()
	return j.Set.CountNearDuplicates(ctx, o.progress())
}

// overviewBytes is the size of the largest imported set whose shards are read for an overview.
const overviewBytes = 1 << 30

// overview shows how the files of a job were understood.
func (c *cache) overview(ctx context.Context, f job.File, set *data.Set) error {
	if f.Data.Dir == "" || set.Manifest.Bytes() > overviewBytes && data.IsImported(f.Data.Dir) {
		return nil
	}
	o, err := set.Overview(ctx)
	if err != nil {
		return err
	}
	classes := notice.Notef("labels", "%s", o.Classes())
	switch examples := o.Examples(); {
	case examples == "":
		c.tell(classes)
	case o.ByFolder(): // the names of the classes show a wrong reading
		c.tell(classes, notice.Detailf("label_examples", "for example: %s", examples))
	default:
		c.tell(classes.Advise("check that these labels are right: %s", examples))
	}
	return nil
}
