package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/job"
)

// origin names the weights that a job starts from.
type origin struct {
	name      string // a path or a cluster's job; "" if only a stored lineage counts
	continued string // see lineage
}

// Continuing returns an opener for a job that continues the checkpoint in path, which was trained on d.
func (o Opener) Continuing(path string, d job.Data) Opener {
	o.origin, o.values = origin{path, cmp.Or(d.LabelledManifest, d.Manifest)}, d.Values
	return o
}

// progress returns nil, and not a nil function, for a silent opener.
func (o Opener) progress() data.Progress {
	if o.Progress == nil {
		return nil
	}
	return o.Progress
}

func (o Opener) endProgress() {
	if o.Progress != nil {
		o.Progress("", 0, 0)
	}
}

// lineageOf returns that of the weights of f, or nil. The job file of a run gets the one that the run
// has stored, unless its weights come from another run by now.
func (o Opener) lineageOf(ctx context.Context, f job.File) (*lineage, error) {
	stored, err := storedLineage(cmp.Or(o.Home, f.At("")), f.Recipe(job.Data{}).Stored())
	if err != nil || o.origin.name == "" {
		return stored, err
	}
	l, err := o.trace(ctx, o.origin.name, mostAncestors)
	if err != nil || stored != nil && stored.Origin == l.Origin {
		return stored, err
	}
	l.Continued, l.unrecorded = o.origin.continued, f.Overridden("model.weights")
	return l, nil
}

// applyLineages gives a set the splits that suit what the job's weights and teacher have seen, and adds its
// unlabelled images. The result replaces set.
func (o Opener) applyLineages(ctx context.Context, f *job.File, set *data.Set, l lineages) (_ *data.Set, err error) {
	if set, err = o.avoidTrainedImages(ctx, f, set, l); err != nil {
		return nil, err
	}
	if set, err = o.untaught(ctx, f, set, l); err != nil {
		return nil, err
	}
	if set, err = o.countEarlierTeachers(ctx, set, l); err != nil {
		return nil, err
	}
	if set, err = o.leaveOutSeenTests(ctx, *f, set, l); err != nil {
		return nil, err
	}
	o.tell(slices.Concat(cmp.Or(l.weights, &lineage{}).doubts, cmp.Or(l.teacher, &lineage{}).doubts).Unique()...)
	labelled := core.Labelled(set).Manifest
	if set, err = o.withUnlabelled(ctx, f, set); err != nil {
		return nil, err
	}
	if err := recordSkipped(f, set); err != nil {
		return nil, errors.Join(err, set.Close())
	}
	if l.weights.isUpdate() && !generated(set.Manifest.Name) {
		set = core.AsUpdate(set, l.weights.hasUnreadSet())
	}
	if l != (lineages{}) {
		l.weights.rename(labelled, set.Manifest.ForRecipe())
		l.teacher.rename(labelled, set.Manifest.ForRecipe())
	}
	return set, nil
}

// avoidTrainedImages returns a set that holds out no image that has trained the job's weights, if that is possible. The
// result replaces usual.
func (o Opener) avoidTrainedImages(ctx context.Context, f *job.File, usual *data.Set, seen lineages) (*data.Set, error) {
	l := seen.weights
	if l == nil {
		return usual, nil
	}
	defer o.endProgress()
	set, err := o.after(ctx, f, usual, l, seen.teacher)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), failure.Usage(errors.Join(err, usual.Close())))
	}
	set.Leaks.Trained.Val = max(set.Leaks.Trained.Val, l.generatedVal(set.Manifest))
	set.Leaks.Untraced = set.Leaks.Untraced || l.Lost && !generated(set.Manifest.Name)
	return set, nil
}

// after returns a set with splits that suit the lineage. It does not read an earlier set that equals
// the result, as it does when a job goes on with the same files.
func (o Opener) after(ctx context.Context, f *job.File, usual *data.Set, l, teacher *lineage) (*data.Set, error) {
	m := usual.Manifest
	all := func(fits func(job.Data) bool) bool {
		return !slices.ContainsFunc(l.Sets, func(s earlierSet) bool { return !generated(s.Data.Name) && !fits(s.Data) })
	}
	mayLackSeenTests := l.Continued != "" && !f.DataRules().First()
	if mayLackSeenTests || all(func(d job.Data) bool { return d.Labelled()+d.Val+d.Test == m.Labelled()+m.Val+m.Test }) {
		set, err := o.avoiding(ctx, f, usual, l)
		same := func(d job.Data) bool { return scoring.SameSet(set.Manifest, d) }
		if err == nil && !all(same) && l.Continued != "" && teacher != nil { // the run's splits may have avoided its teacher's images
			set, err = o.avoidTaught(ctx, f, set, lineages{&lineage{Images: l.Images, Groups: l.Groups}, teacher})
		}
		if err == nil && !all(same) && mayLackSeenTests {
			set, err = o.withoutSeenTests(ctx, set, lineages{l, teacher})
		}
		if err != nil || all(same) {
			return set, err
		}
	}
	l.unrecorded = l.unrecorded || o.origin.continued != ""
	l.unlabelled = l.mayExtend(*f) // older runs have held them out, and keep their digests
	if err := o.readSets(ctx, l); err != nil {
		return nil, err
	}
	return o.avoiding(ctx, f, usual, l)
}

// avoiding returns a copy of a set without trained images in the splits that were set aside. A job
// that repeats or continues a run keeps that run's splits, and only counts them.
func (o Opener) avoiding(ctx context.Context, f *job.File, usual *data.Set, l *lineage) (*data.Set, error) {
	m := usual.Manifest
	if generated(m.Name) {
		return usual.After(ctx, nil, nil)
	}
	set, err := usual.After(ctx, l.Images, o.progress())
	if err != nil {
		return nil, err
	}
	set = core.AfterGroups(core.AfterExclusions(set, l.Corrected), l.Groups)
	l.keepDoubts(set)
	if l.Continued == m.Digest().String() || ranOn(*f, m) {
		return set, nil
	}
	return o.dividedAgain(ctx, f, set, l.mayExtend(*f), set.Leaks.Trained, "the given weights")
}

// dividedAgain sets other images aside than those that After has found to be trained, and notes why.
// extends chooses job.HeldOutExtended. leaked counts the held-out images that trained the network called
// who. It returns set if nothing changes.
func (o Opener) dividedAgain(ctx context.Context, f *job.File, set *data.Set, extends bool, leaked core.Duplicates, who string) (divided *data.Set, err error) {
	options := data.Options{IgnoreDuplicates: optionsOf(*f).IgnoreDuplicates, Rules: f.DataRules(), Progress: o.progress()}
	if extends {
		divided, err = core.Extended(ctx, set, options)
	} else {
		divided, err = set.Divided(ctx, options)
	}
	if err != nil || divided == set {
		return set, err
	}
	if divided.Regrouped {
		f.Data.Copies = cmp.Or(f.Data.Copies, job.CopiesTogether)
	}
	note := notice.Notef("split_again", "the usual split would hold out %s that trained %s, so it is chosen again: %s",
		text.NumberOf(leaked.Val+leaked.Test, "image"), who, splitSizes(divided.Manifest))
	if extends {
		f.Data.HeldOut = job.HeldOutExtended
		note = notice.Detailf("split_again", "the splits follow those of the run that trained %s, so that most new images train: %s", who, splitSizes(divided.Manifest))
	}
	core.Tell(divided, note)
	return divided, nil
}

func splitSizes(m data.Manifest) string {
	return fmt.Sprintf("%d training%s and %d test images", m.Train, text.If(m.Val > 0, fmt.Sprintf(", %d validation", m.Val)), m.Test)
}

// ranOn reports whether f is the job file of a run that has loaded its weights for this set.
func ranOn(f job.File, m data.Manifest) bool {
	was := f.Weights.Loaded.For
	if was == "" {
		return false
	}
	f.Weights.Loaded = job.Loaded{}
	_, r, err := resolve.Job(f, m)
	return err == nil && r.LoadedFor() == was
}

// SeenBy returns a copy of a set that knows which of its examples have trained, validated or tested a run's weights.
// That includes the runs that it has started from, their teachers, and a student's unlabelled images.
func (o Opener) SeenBy(ctx context.Context, run runs.Run, set *data.Set) (*data.Set, error) {
	if generated(set.Manifest.Name) {
		return set, nil
	}
	defer o.endProgress()
	if cl, inCluster := run.Reader().(*client.Client); inCluster {
		o.Cluster = func(do func(*client.Client) error) error { return do(cl) }
	}
	own, err := o.traceRun(ctx, run, mostAncestors)
	if err == nil {
		own.unlabelled = true
		err = o.readSets(ctx, own)
	}
	teachers := &lineage{}
	if err == nil {
		teachers, err = o.readTeachers(ctx, own.Teachers)
	}
	if err != nil {
		return nil, err
	}
	if set, err = set.After(ctx, slices.Concat(own.Images, teachers.Images), o.progress()); err != nil {
		return nil, err
	}
	set = core.AfterGroups(set, own.Groups.With(teachers.Groups))
	set.Leaks.Untraced = set.Leaks.Untraced || own.Lost || teachers.Lost
	return set, nil
}
