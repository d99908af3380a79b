package prepare

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"convoy/client"
	"convoy/data"
	"convoy/internal/cluster/compute"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/nn"
)

const wantTeacher = "name the folder of a run, a model file of Convoy, or a cluster's job"

// A teacherModel is a resolved value of teacher.from.
type teacherModel struct {
	from   string // as a run's job file has it
	blob   *data.Blob
	loaded job.LoadedTeacher
	card   *card.Card
	// calibrate is the remedy in the note about a teacher that cannot tell unfamiliar images.
	calibrate  string
	unfinished notice.List // cautions about its training
}

// teacherOf opens the teacher of f. It returns nil for a job without one.
// A run's job file keeps the teacher of that run, if the run's folder has it.
func (c *cache) teacherOf(ctx context.Context, f *job.File) (t *teacherModel, err error) {
	given := f.Teacher
	if given.From == "" && given.Loaded == (job.LoadedTeacher{}) {
		return nil, nil
	}
	if f.Overridden("teacher.from") || f.Overridden("teacher") {
		given.Loaded = job.LoadedTeacher{}
	}
	given.Temperature = 0
	if t = c.teachers[given]; t == nil {
		if t, err = c.storedTeacher(*f, given); err != nil {
			t, err = c.findTeacher(ctx, f)
		}
		if err != nil {
			return nil, interruption(ctx, failure.Usage(f.Errorf("teacher.from", "teacher: %w", err)))
		}
		c.teachers[given] = t
	}
	if given.Loaded != (job.LoadedTeacher{}) && given.Loaded != t.loaded {
		c.tell(notice.Notef("changed_teacher", "the teacher has changed since the job file was written: this job learns from the new one"))
	}
	return t, nil
}

// storedTeacher opens the copy of a teacher in the folder of the run whose job file is f.
func (o Opener) storedTeacher(f job.File, t job.Teacher) (*teacherModel, error) {
	home := o.Home
	if home == "" {
		home = filepath.Dir(f.At(""))
	}
	blob, err := scoring.Start(home, t.Stored())
	if err != nil {
		return nil, err
	}
	var m *modelfile.Model
	if m, err = compute.UnpackTeacherBlob(blob, t.Loaded); err != nil {
		return nil, err
	}
	return &teacherModel{from: t.From, blob: blob, loaded: t.Loaded, card: m.Card, calibrate: ": this run keeps its copy of the teacher, so train another with a calibrated one to keep them out"}, nil
}

// findTeacher opens the teacher of f on this machine, or else in the cluster.
func (c *cache) findTeacher(ctx context.Context, f *job.File) (t *teacherModel, err error) {
	from := f.Teacher.From
	path, missing := findPath(f, from, "teacher.from", "teacher")
	switch {
	case from == "":
		return nil, fmt.Errorf("the job file does not say where it is: with --teacher, %s", wantTeacher)
	case missing == nil:
		return c.packTeacher(ctx, &runs.Finder{Note: c.trouble}, path)
	case !MayBeJob(from) || c.Cluster == nil:
		return nil, fmt.Errorf("%w%s: %s", missing, nearRun(from), wantTeacher)
	}
	err = c.Cluster(func(cl *client.Client) (err error) {
		t, err = c.packTeacher(ctx, &runs.Finder{Note: c.trouble, Dial: func() (*client.Client, error) { return cl, nil }}, from)
		return err
	})
	if absent, is := noCluster(err); is {
		return nil, fmt.Errorf("%w%s: %s (%s)", missing, nearRun(from), wantTeacher, absent)
	} else if runs.NotInCluster(err) {
		return nil, fmt.Errorf("%w%s, and in the cluster (%s names it): %w", missing, nearRun(from), client.AddressVariable, err)
	}
	return t, err
}

// packTeacher reads a model, with the calibration of its run if there is one. It closes the finder.
func (c *cache) packTeacher(ctx context.Context, finder *runs.Finder, name string) (_ *teacherModel, err error) {
	defer func() { err = errors.Join(err, finder.Close()) }()
	trained, run, err := c.trainedTeacher(ctx, finder, name)
	if err != nil {
		return nil, err
	}
	t := &teacherModel{from: name, unfinished: unfinished(ctx, run, trained, name, "unfinished_teacher", "The teacher")}
	if t.card, err = trained.Card(); err != nil {
		return nil, err
	}
	if t.card.Calibration.Summary == nil && !trained.IsPublished() {
		t.calibrate = "to keep them out, calibrate it first with " + runmodel.AdviseCalibration(ctx, run, trained, name, false).String()
	}
	file, err := trained.ExportAsTrained()
	if err != nil {
		return nil, err
	}
	t.blob, t.loaded, err = compute.PackTeacherBlob(file, trained.Net, nn.Views(t.card.Input.Views))
	return t, err
}

// trainedTeacher returns no run for a model file.
func (c *cache) trainedTeacher(ctx context.Context, finder *runs.Finder, name string) (*scoring.Network, runs.Run, error) {
	if runs.IsPath(name) && !runs.IsFolder(name) {
		trained, err := scoring.Open(name)
		return trained, nil, err
	}
	run, err := finder.Run(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	trained, err := runmodel.Open(ctx, run, runmodel.Options{OptionalData: true})
	if err == nil && trained.UnusedCalibration != nil {
		c.tell(notice.Notef("uncalibrated_teacher", "%v, so the teacher is not calibrated", trained.UnusedCalibration))
	}
	return trained, run, err
}

// check returns an error if the teacher cannot teach a set. t may be nil.
func (t *teacherModel) check(f job.File, set *data.Set, tell func(...notice.Notice)) error {
	if t == nil {
		return nil
	}
	if _, err := compute.MatchClassesToOutputs(t.card, set.Manifest); err != nil {
		return failure.Usage(f.Errorf("teacher.from", "%w", err))
	}
	if err := t.card.Input.CheckRepeatable("train the student in Python, on a Dataset with that code"); err != nil && !set.Manifest.Exact {
		return failure.Usage(f.Errorf("teacher.from", "%w", err))
	}
	tell(t.unfinished...)
	if set.Manifest.Unlabelled > 0 && t.card.Calibration.Summary == nil {
		tell(notice.Notef("uncalibrated_teacher", "the teacher is not calibrated, so it also labels images of none of the classes").Advise("%s", t.calibrate))
	}
	return nil
}
