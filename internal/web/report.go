package web

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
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
	d := &jobView{visit: &visit{Static: true}, Run: run{JobStatus: shown, History: newHistory(j), rates: new(cautions.RatesOf(runs.WithRateCounts(ctx, reader, j)))}}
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

// examine adds the result and the mistakes of the loaded model, or those of the folds.
func (r *report) examine(ctx context.Context, best bool, within effort) {
	j, t := r.status, r.loaded.model.Network
	r.facts = &modelFacts{cautions: runmodel.Cautions(ctx, runs.RunOf(ctx, r.reader, j), t, j.Job, best)}
	if j.Phase.Running() { // the progress at the top says so
		r.facts.cautions = slices.DeleteFunc(r.facts.cautions, func(c cautions.Caution) bool { return c.Kind == cautions.UnfinishedTraining })
	}
	of := subject{split: mistakesSplit(j), corrected: runs.LocalRun(ctx, r.reader, j.Job) != nil}
	if j.Phase == api.Phase_PHASE_FINISHED {
		of.split = resultSplit(j, best)
	}
	x, err := r.loaded.examine(ctx, r.reader, j, of, within)
	if err != nil {
		r.withoutModel(best, err)
		return
	}
	r.Result = resultOf(r.Run, of.split, x)
	if of.split == cautions.TestSplit && mistakesSplit(j) == cautions.ValidationSplit {
		of.split = cautions.ValidationSplit
		x, err = r.loaded.examine(ctx, r.reader, j, of, within)
	}
	r.Mistakes.Examination = x
	if err != nil {
		r.Mistakes = mistakesView{Note: noMistakes + err.Error()}
	}
}

const noMistakes = "The mistakes are not shown: "

// withoutModel gives the report the recorded result of a job whose model cannot be examined.
func (r *report) withoutModel(best bool, why error) {
	r.Mistakes.Note = noMistakes + why.Error()
	if r.status.Phase == api.Phase_PHASE_FINISHED {
		r.Result = resultOf(r.Run, resultSplit(r.status, best), nil)
	}
}

// write renders the parts that every report has, and further ones. The result comes first, and the course and the
// speed of the training last. An unfinished job begins with its progress.
func (r *report) write(ctx context.Context, further ...string) ([]byte, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	parts := []string{"job", "result", "targets", "further plots", "folds", "mistakes", "curves", "summary", "choice", "images", "results", "notes"}
	if r.status.Phase != api.Phase_PHASE_FINISHED {
		parts = slices.Insert(slices.DeleteFunc(parts, func(part string) bool { return part == "summary" }), 1, "summary")
	}
	return r.document(view{r.Run.Job, r.jobView, append(parts, further...)})
}

// load fetches the job's newest or best model, unless the user has named a calibrated file.
func (r *report) load(ctx context.Context, best bool, named *scoring.Network) error {
	if named != nil {
		return r.loaded.load(ctx, r.reader, r.status, named, "")
	}
	return r.loaded.renew(ctx, r.reader, r.status, best)
}

// Report returns all views of a job as one file. It examines the newest checkpoint or the best one. If calibrated is
// not nil, it is a calibrated file of the job, and the report is about that file's answers.
func Report(ctx context.Context, reader runs.Reader, id string, best bool, calibrated *scoring.Network) ([]byte, error) {
	return wholeReport(ctx, reader, id, best, calibrated, true)
}

// wholeReport is Report. local lets it read the corrections in the folder that the job's file names.
func wholeReport(ctx context.Context, reader runs.Reader, id string, best bool, calibrated *scoring.Network, local bool) ([]byte, error) {
	r, err := newReport(ctx, reader, id)
	if err != nil {
		return nil, err
	}
	j := r.status
	if err := reader.Logs(ctx, j.Job, false, runs.Readable(reader, r.Log.add)); err != nil && !errors.Is(err, runs.ErrNoLog) {
		return nil, err
	}
	if err = r.load(ctx, best, calibrated); err != nil {
		r.withoutModel(best, err)
	} else {
		r.examine(ctx, best, atRest)
		r.Network.Drawing, err = r.loaded.draw(ctx, reader, "", 0)
	}
	if err != nil {
		r.Network.Note = "The network is not drawn: " + err.Error()
	}
	r.Folds = reportedFolds(ctx, reader, j, local)
	if r.Folds.Result != nil || r.Mistakes.Examination != nil {
		r.Review = r.review(j, nil, nil)
	}
	return r.write(ctx, "suspects", "corrections", "timing", "network", "log", "ledger")
}

// ResultReport returns the part of a Report that shows the result of a finished run, with these cautions. It costs
// little beside the training. threads is the number that each of the run's workers had.
func ResultReport(ctx context.Context, reader runs.Reader, id string, cautions []cautions.Caution, threads int) ([]byte, error) {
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
	if err := r.load(ctx, false, nil); err != nil {
		r.withoutModel(false, err)
	} else {
		r.examine(ctx, false, within)
	}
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
	work, err := resolve.EstimateJobTime(r)
	share := 0.01 * float64(j.Epoch) / float64(r.Epochs) / float64(max(1, len(j.WorkersUsed))) // it may have stopped early
	images := int(share * float64(r.Data.Train) * float64(r.Epochs))
	return effort{max(2e10, share*work.TotalForwardBackwardMACs()), whileRunning.bytes, min(max(200, images), maxExamined), threads}, err
}
