package web

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/kernels"
)

// pairedView shows the comparison of two jobs' models, which is that of `model compare`.
type pairedView struct {
	Old, New *api.JobStatus
	Test     *pairedTest
	Note     string // why it may be missing
	ByFolder bool   // the command pairs the jobs' held-out answers by the data set's folder
	Stored   bool   // the page may not read that folder, nor its corrections
}

// pairedTest has the texts of an evaluate.Comparison, which also holds both models.
type pairedTest struct {
	Conclusion string
	Rows       [][]string
	Cautions   []cautions.Caution
}

// Command returns the command that compares the jobs by their folder, or else on any images.
func (p pairedView) Command() string {
	args := []string{"model", "compare", platform.Operand(p.Old.Job), platform.Operand(p.New.Job)}
	if !p.ByFolder {
		args = append(args, "--data", "FOLDER")
	}
	return platform.Coordinator(args...)
}

// Cautions returns those of the compared jobs that the paired test does not repeat.
func (c comparison) Cautions() []cautions.Caution {
	if c.Paired == nil || c.Paired.Test == nil {
		return c.Curves.Cautions()
	}
	return slices.DeleteFunc(c.Curves.Cautions(), func(ofJob cautions.Caution) bool {
		return slices.ContainsFunc(c.Paired.Test.Cautions, func(paired cautions.Caution) bool { return paired.Kind == ofJob.Kind })
	})
}

// paired returns nil unless there are two jobs whose data the visitor may see.
func (v *visit) paired(jobs []*api.JobStatus) *pairedView {
	if len(jobs) != 2 || !v.MaySee(jobs[0].Owner) || !v.MaySee(jobs[1].Owner) {
		return nil
	}
	older, newer := jobs[0], jobs[1]
	if newer.SubmittedUnixNanos < older.SubmittedUnixNanos {
		older, newer = newer, older
	}
	p := &pairedView{Old: older, New: newer}
	why := evaluate.WhyNotPaired(older, newer)
	withFolds := lists.Where(jobs, func(j *api.JobStatus) bool { return run{JobStatus: j}.CrossValidates() })
	p.ByFolder = evaluate.NeedFolder(len(withFolds) > 0, older, newer)
	p.Stored = !v.page.Local && cautions.FactsOfJob(newer).Source().Dir != ""
	finished := older.Phase == api.Phase_PHASE_FINISHED && newer.Phase == api.Phase_PHASE_FINISHED
	if why != "" && !(p.ByFolder && v.page.Local && finished) {
		p.Note = "There is no paired test, because " + why + "."
	}
	for _, j := range jobs {
		if p.ByFolder && v.page.Local && slices.Contains(withFolds, j) || dataOf(j).Untested() {
			p.Note = cmp.Or(p.Note, v.withoutHeldOut(j))
		}
	}
	if p.Note != "" {
		return p
	}
	var err error
	corrections := [2]string{v.correctionsVersion(older), v.correctionsVersion(newer)}
	p.Test, err = v.page.pairs.get(v.ctx, identity(older)+"\n"+identity(newer), corrections, func(ctx context.Context, _ *pairedTest) (*pairedTest, time.Duration, error) {
		began := time.Now()
		test, err := v.page.painter.compare(ctx, v.page.reader, *p, v.page.Local)
		if p.ByFolder && v.page.Local { // nothing tells of photos that move between its classes
			return test, min(lifeOf(err), seldom+restFactor*time.Since(began)), err
		}
		return test, lifeOf(err), err
	})
	if _, pending := errors.AsType[pendingError](err); pending || errors.Is(err, errResting) {
		v.Pending, p.Note = v.Pending || pending, "Comparing the answers…"
	} else if err != nil {
		p.Note = "There is no paired test: " + err.Error() + "."
	}
	return p
}

// compare holds both models at once, and takes a sample of the images if they would compute too long. For local runs
// whose folder exists, it makes the same call as `model compare`. Otherwise it reads no images but the stored ones.
func (p *painter) compare(ctx context.Context, from runs.Reader, pair pairedView, local bool) (test *pairedTest, err error) {
	older, newer := pair.Old, pair.New
	if err := p.checkSize(older); err != nil {
		return nil, err
	}
	ofOld, ofNew := runs.Only(ctx, from, older.Job), runs.Only(ctx, from, newer.Job)
	err = p.work(ctx, ofNew, newer, &p.examinationsPaid, false, func() error {
		var other download
		if err := other.renew(ctx, ofOld, older, false); err != nil {
			return err
		}
		e := evaluate.Evaluator{Pool: kernels.NewPool(atRest.threads), AtOnce: scoring.SamplesAtOnce, MaxImages: atRest.examplesFor}
		defer e.Pool.Close()
		if !local {
			e.Reading.Layout.Corrections = job.TableNone
		}
		a := evaluate.Model{Network: other.model.Network, Name: older.Job, Run: runs.RunOf(ctx, ofOld, older)}
		b := evaluate.Model{Network: p.loaded.model.Network, Name: newer.Job, Run: runs.RunOf(ctx, ofNew, newer)}
		compare := e.CompareRuns
		if local && rundir.Exists(e.Opener.LikeBoth(ctx, a.Run, b.Run).Folder()) {
			compare = func(ctx context.Context, a, b evaluate.Model) (*evaluate.Comparison, error) {
				return e.Compare(ctx, a, b, job.Source{})
			}
		}
		r, err := compare(ctx, a, b)
		if err != nil {
			return err
		}
		test = &pairedTest{r.Conclusion(), r.Rows(), r.Cautions}
		return r.Close()
	})
	return test, err
}
