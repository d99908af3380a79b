package evaluate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/cluster/compute"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/kernels"
)

// This file compares the model of a finished job with its teacher: their figures on the job's test examples, and
// their time for an image on this machine.

// StudentOptions say how to compare a student with its teacher.
type StudentOptions struct {
	Threads  int                   // at least 1
	Progress func(done, total int) // of an evaluation; may be nil
}

// CompareStudent compares the job with status s, which from has under id. It returns nil unless the job has
// finished and has a teacher. The teacher's own run may be gone.
func CompareStudent(ctx context.Context, from runs.Reader, id string, s *api.JobStatus, o StudentOptions) (_ *runs.ComparisonJSON, err error) {
	r, err := job.ParseRecipe([]byte(s.GetRecipe()))
	if err != nil || !r.Taught() || s.GetPhase() != api.Phase_PHASE_FINISHED {
		return nil, nil // a recipe of another release has no teacher that this one could run
	}
	finder := &runs.Finder{Note: func(string) {}, Dial: func() (*client.Client, error) {
		if cl, remote := from.(*client.Client); remote {
			return cl, nil
		}
		return nil, errors.New("no cluster")
	}}
	defer func() { err = errors.Join(err, finder.Close()) }()
	c := studentComparison{StudentOptions: o, finder: finder, status: s}
	if err := c.open(ctx, from, id, r); err != nil {
		return nil, err
	}
	j := &runs.ComparisonJSON{Taught: int(s.GetCopies().GetTaughtTest()), Threads: o.Threads}
	j.Teacher.Model, j.Student.Model = c.teacher.Recipe.Model, r.Model
	if err := c.evaluate(ctx, from, j); err != nil {
		return nil, err
	}
	if j.Teacher.Latency, err = latency(ctx, c.teacher, o.Threads); err == nil {
		j.Student.Latency, err = latency(ctx, c.student, o.Threads)
	}
	if err != nil {
		return nil, err
	}
	return j, nil
}

// StudentFailure is the note for an error of CompareStudent.
func StudentFailure(id string, err error) string {
	return fmt.Sprintf("the model is trained, but not compared with its teacher: %v: `%s` tries again", err, platform.Coordinator("job", "watch", platform.Operand(id)))
}

// studentComparison is a call of CompareStudent.
type studentComparison struct {
	StudentOptions
	finder           *runs.Finder
	status           *api.JobStatus // of the student
	student, teacher *scoring.Network
}

// open reads the student's last checkpoint, and the copy of the teacher that the job has used.
func (c *studentComparison) open(ctx context.Context, from runs.Reader, id string, r job.Recipe) error {
	m, err := from.Manifest(ctx, job.Data{Name: "of the teacher", Manifest: r.Teacher.Loaded.Manifest})
	if err != nil {
		return err
	}
	blob, err := core.OpenBlob(m, func(sha digest.Sum) ([]byte, error) { return from.Shard(ctx, sha) })
	if err != nil {
		return err
	}
	model, err := compute.UnpackTeacherBlob(blob, r.Teacher.Loaded)
	if err != nil {
		return err
	}
	if c.teacher, err = scoring.OfModel("the teacher", *model); err != nil {
		return err
	}
	run, err := c.finder.Run(ctx, id)
	if err != nil {
		return err
	}
	path, err := run.Model(ctx, false)
	if err == nil {
		c.student, err = scoring.Open(path)
	}
	return err
}

// A teacher evaluates fewestCompared examples, and more while they take at most mostMMACs: a few
// minutes on two cores.
const fewestCompared, mostMMACs = 1000, 5_000_000

// evaluate fills in the figures of both networks.
func (c *studentComparison) evaluate(ctx context.Context, from runs.Reader, j *runs.ComparisonJSON) error {
	r := c.student.Recipe
	if j.TestExamples = r.Data.Test; j.TestExamples == 0 {
		return nil
	}
	set, err := runs.SetOf(ctx, from, r.Data)
	if err != nil {
		return err
	}
	var ofTeacher *api.Scores
	switch run, status := c.teachersRun(ctx); {
	case run == nil:
	case c.testedAlike(ctx, run, status, set):
		ofTeacher = status.Test()
	case j.Taught > 0:
		if h, _ := runs.HeldOut(ctx, run.Reader(), status, nil); h != nil { // the other figures do not need it
			j.Teacher.CrossValidated = &runs.CrossValidationOf(h).Accuracy
		}
	}
	ofStudent := c.status.Test()
	if ofTeacher == nil {
		j.TestExamples = min(j.TestExamples, max(fewestCompared, mostMMACs/max(1, r.Teacher.Loaded.MMACs)))
		ofTeacher, err = c.test(ctx, c.teacher, set, j.TestExamples)
	}
	if err == nil && (j.TestExamples < r.Data.Test || ofStudent == nil) {
		ofStudent, err = c.test(ctx, c.student, set, j.TestExamples)
	}
	j.Teacher.SetScores(ofTeacher)
	j.Student.SetScores(ofStudent)
	return err
}

// teachersRun returns nil unless the run that the job names still has the teacher as its last state.
func (c *studentComparison) teachersRun(ctx context.Context) (runs.Run, *api.JobStatus) {
	run, err := c.finder.Run(ctx, fileOf(c.status).Teacher.From)
	if err != nil {
		return nil, nil
	}
	s, err := run.Status(ctx)
	if err != nil || s.GetPhase() != api.Phase_PHASE_FINISHED || s.GetDigest() != c.teacher.Digest.String() {
		return nil, nil
	}
	return run, s
}

// testedAlike reports whether the teacher's run had the test examples of set: the same shards, or the
// same files, which it may have stored at another size.
func (c *studentComparison) testedAlike(ctx context.Context, run runs.Run, s *api.JobStatus, set *core.Set) bool {
	own, err := runs.SetOf(ctx, run.Reader(), c.teacher.Recipe.Data)
	if err != nil || !slices.Equal(own.Manifest.ClassNames, set.Manifest.ClassNames) {
		return false
	}
	if slices.Equal(testShards(own), testShards(set)) {
		return true
	}
	a, b := fileOf(s).Data, fileOf(c.status).Data
	ownFiles, _ := own.Files(core.Test) // without names, the teacher is evaluated
	files, _ := set.Files(core.Test)
	return a.Dir != "" && a.Dir == b.Dir && files != nil && slices.Equal(ownFiles, files) && sameLabels(ctx, own, set)
}

func sameLabels(ctx context.Context, a, b *core.Set) bool {
	first, errA := a.Labels(ctx, core.Test)
	second, errB := b.Labels(ctx, core.Test)
	return cmp.Or(errA, errB) == nil && slices.EqualFunc(first, second, func(i, k int32) bool {
		return slices.Equal(a.Manifest.ClassesOf(int(i)), b.Manifest.ClassesOf(int(k)))
	})
}

func testShards(set *core.Set) []core.Shard {
	return slices.DeleteFunc(slices.Clone(set.Manifest.Shards), func(s core.Shard) bool { return s.Split != core.Test })
}

// fileOf returns the zero File if a job's file cannot be read.
func fileOf(s *api.JobStatus) job.File {
	f, _ := job.Parse([]byte(s.GetJobFile()), s.GetJob())
	return f
}

// test evaluates n test examples that are spread evenly over the split.
func (c *studentComparison) test(ctx context.Context, t *scoring.Network, set *core.Set, n int) (*api.Scores, error) {
	pool := kernels.NewPool(c.Threads)
	defer pool.Close()
	e, err := t.Evaluate(ctx, pool, set, scoring.EvalOptions{Most: n, Progress: c.Progress})
	if err != nil {
		return nil, err
	}
	return e.Figures(), nil
}
