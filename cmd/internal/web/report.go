package web

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client/runs"
	"convoy/cluster/resolve"
	"convoy/internal/text/printable"
	"convoy/job"
)

// A report collects the views of a job for one file. If the model cannot be examined, the file says why.
type report struct {
	*jobView
	reader runs.Reader
	status *api.JobStatus // unlike the view's, it has the ID by which the reader knows the job
	loaded download
}

// newReport returns one with the job's figures and curves.
func newReport(ctx context.Context, reader runs.Reader, id string) (*report, error) {
	j, err := reader.Status(ctx, id)
	if err != nil {
		return nil, err
	}
	shown := proto.CloneOf(j)
	shown.Job = printable.Text(j.Job) // that of a run is its folder
	d := &jobView{visit: &visit{Static: true}, Run: run{JobStatus: shown, History: newHistory(j)}}
	for row, err := range reader.Rows(ctx, j.Job, 0) {
		if err != nil {
			return nil, err
		}
		d.Run.History.add(row)
		d.Ledger.Rows = keepLast(d.Ledger.Rows, row, pageRows)
		d.Ledger.Pager.Total++
	}
	d.Curves = d.curvesOf(d.Run)
	d.addStored(ctx, reader, j.Job)
	return &report{jobView: d, reader: reader, status: j}, nil
}

// examine adds the mistakes and plots of the newest or the best checkpoint, or those of the folds.
func (r *report) examine(ctx context.Context, best bool, within effort) {
	j := r.status
	hasFolds := r.Run.CrossValidates() && j.Phase == api.Phase_PHASE_FINISHED
	err := r.loaded.renew(ctx, r.reader, j, best)
	if err == nil {
		r.Mistakes.Examination, err = r.loaded.examine(ctx, r.reader, j, within, r.Run.Untested() || hasFolds && !best)
	}
	if err != nil {
		r.Mistakes = mistakesView{Note: "The mistakes are not shown: " + err.Error()}
	}
}

// write renders the parts that every report has, and further ones.
func (r *report) write(ctx context.Context, further ...string) ([]byte, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	parts := []string{"job", "folds", "summary", "choice", "images", "targets", "curves", "examined", "plots", "mistakes", "results", "notes"}
	return r.document(view{r.Run.Job, r.jobView, append(parts, further...)})
}

// Report returns all views of a job as one file. It examines the newest checkpoint or the best one.
func Report(ctx context.Context, reader runs.Reader, id string, best bool) ([]byte, error) {
	r, err := newReport(ctx, reader, id)
	if err != nil {
		return nil, err
	}
	j := r.status
	if err := reader.Logs(ctx, j.Job, false, runs.Readable(reader, r.Log.add)); err != nil && !errors.Is(err, runs.ErrNoLog) {
		return nil, err
	}
	r.examine(ctx, best, atRest)
	if err = r.loaded.renew(ctx, reader, j, best); err == nil {
		r.Network.Drawing, err = r.loaded.draw(ctx, reader, "", 0)
	}
	if err != nil {
		r.Network.Note = "The network is not drawn: " + err.Error()
	}
	r.Folds = reportedFolds(ctx, reader, j)
	if r.Folds.Result != nil || r.Mistakes.Examination != nil {
		r.Review = r.review(j, nil, nil)
	}
	return r.write(ctx, "suspects", "corrections", "timing", "network", "log", "ledger")
}

// ResultReport returns the part of a Report that shows the result of a finished run, with these cautions. It costs
// little beside the training. threads is the number that each of the run's workers had.
func ResultReport(ctx context.Context, reader runs.Reader, id string, cautions []runs.Caution, threads int) ([]byte, error) {
	r, err := newReport(ctx, reader, id)
	if err != nil {
		return nil, err
	}
	if r.Run.Result != nil {
		r.Run.Result.Cautions = cautions
	}
	within, err := afterTraining(r.status, threads)
	if err != nil {
		return nil, err
	}
	r.examine(ctx, false, within)
	r.Folds = foldsOf(crossValidationOf(ctx, reader, r.status, true))
	return r.write(ctx)
}

// afterTraining returns the effort for a run that has kept no scores, because other machines have evaluated too, or
// because they are too many. It is a hundredth of a worker's arithmetic and of the images that it has read. The lower
// bounds take under a second.
func afterTraining(j *api.JobStatus, threads int) (effort, error) {
	r, err := job.ParseRecipe([]byte(j.Recipe))
	if err != nil {
		return effort{}, err
	}
	work, err := resolve.EstimateOf(r)
	share := 0.01 * float64(j.Epoch) / float64(r.Epochs) / float64(max(1, len(j.WorkersUsed))) // it may have stopped early
	images := int(share * float64(r.Data.Train) * float64(r.Epochs))
	return effort{max(2e10, share*work.MACs()), whileRunning.bytes, min(max(200, images), maxExamined), threads}, err
}
