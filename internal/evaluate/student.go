package evaluate

import (
	"context"
	"errors"
	"fmt"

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
		j.Teacher.CrossValidated = c.crossValidated(ctx)
		return nil
	}
	set, err := runs.SetOf(ctx, from, r.Data)
	if err != nil {
		return err
	}
	var ofTeacher *api.Scores
	if run, status := c.teachersRun(ctx); run != nil {
		readers := []runs.Reader{run.Reader(), from}
		both := runs.WithExampleDigests(ctx, []*api.JobStatus{status, c.status}, func(i int) runs.Reader { return readers[i] })
		if status.HasTest && runs.SameExamples(both[0], both[1]) {
			ofTeacher = status.Test()
		} else if j.Taught > 0 {
			j.Teacher.CrossValidated = c.crossValidated(ctx)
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

// crossValidated returns the pooled accuracy of the teacher's folds, or nil. The other figures do not need it.
func (c *studentComparison) crossValidated(ctx context.Context) *float64 {
	run, status := c.teachersRun(ctx)
	if run == nil {
		return nil
	}
	h, _ := runs.HeldOut(ctx, run.Reader(), status, nil)
	if h == nil {
		return nil
	}
	return &runs.CrossValidationOf(h).Accuracy
}

// teachersRun returns nil unless the run that the job names still has the teacher as its last state.
func (c *studentComparison) teachersRun(ctx context.Context) (runs.Run, *api.JobStatus) {
	f, _ := job.Parse([]byte(c.status.JobFile), c.status.Job) // a file that cannot be read names no run
	run, err := c.finder.Run(ctx, f.Teacher.From)
	if err != nil {
		return nil, nil
	}
	s, err := run.Status(ctx)
	if err != nil || s.GetPhase() != api.Phase_PHASE_FINISHED || s.GetDigest() != c.teacher.Digest.String() {
		return nil, nil
	}
	return run, s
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
