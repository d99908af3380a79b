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
	ByFolder bool   // only the data set's folder can pair the jobs' held-out answers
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
	bothHaveFolds := run{JobStatus: older}.CrossValidates() && run{JobStatus: newer}.CrossValidates()
	p.ByFolder = why != "" && (bothHaveFolds || evaluate.DifferInCorrections(older, newer))
	if why != "" && !(p.ByFolder && v.page.Local) {
		p.Note = "There is no paired test, because " + why + "."
	} else if p.ByFolder && bothHaveFolds || dataOf(older).Untested() {
		p.Note = cmp.Or(v.withoutHeldOut(older), v.withoutHeldOut(newer))
	}
	if p.Note != "" {
		return p
	}
	var err error
	corrections := [2]string{v.correctionsVersion(older), v.correctionsVersion(newer)}
	p.Test, err = v.page.pairs.get(v.ctx, identity(older)+"\n"+identity(newer), corrections, func(ctx context.Context, _ *pairedTest) (*pairedTest, time.Duration, error) {
		test, err := v.page.painter.compare(ctx, v.page.reader, *p, v.page.Local)
		return test, lifeOf(err), err
	})
	if _, pending := errors.AsType[pendingError](err); pending || errors.Is(err, errResting) {
		v.Pending, p.Note = v.Pending || pending, "Comparing the answers…"
	} else if err != nil {
		p.Note = "There is no paired test: " + err.Error() + "."
	}
	return p
}

// compare holds both models at once, and takes a sample of the images if they would compute too long. It reads the
// folders of the jobs' data sets only if they are local.
func (p *painter) compare(ctx context.Context, from runs.Reader, pair pairedView, local bool) (test *pairedTest, err error) {
	older, newer := pair.Old, pair.New
	if err := p.checkSize(older); err != nil {
		return nil, err
	}
	ofOld, ofNew := runs.Only(ctx, from, older.Job), runs.Only(ctx, from, newer.Job)
	err = p.work(ctx, ofNew, newer, &p.examinationsPaid, false, func() error {
		network, err := fetchCheckpoint(ctx, ofOld, older.Job, false)
		if err != nil {
			return err
		}
		e := evaluate.Evaluator{Pool: kernels.NewPool(atRest.threads), AtOnce: scoring.SamplesAtOnce, MaxImages: atRest.examplesFor}
		defer e.Pool.Close()
		if !local {
			e.Reading.Layout.Corrections = job.TableNone
		}
		a := evaluate.Model{Network: network, Name: older.Job, Run: runs.RunOf(ctx, ofOld, older)}
		b := evaluate.Model{Network: p.loaded.model.Network, Name: newer.Job, Run: runs.RunOf(ctx, ofNew, newer)}
		var r *evaluate.Comparison
		if pair.ByFolder {
			r, err = e.Compare(ctx, a, b, job.Source{})
		} else {
			r, err = e.CompareRuns(ctx, a, b)
		}
		if err != nil {
			return err
		}
		test = &pairedTest{r.Conclusion(), r.Rows(), r.Cautions}
		return r.Close()
	})
	return test, err
}
