package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/query"
	"convoy/internal/notice"
	"convoy/internal/numeric/measure"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// jobView has the data of a job's views. Each fills in its own fields, and a report all.
type jobView struct {
	*visit
	Run      run
	Result   *result // nil unless the view begins with it, or is a report
	Curves   curves
	Network  networkView
	Mistakes mistakesView
	Folds    foldsView
	Review   *review
	Photo    photoView
	Log      eventLog
	Ledger   ledgerPage
	HasList  bool // of all images
	Notes    notice.List

	facts *modelFacts // nil unless the view uses the model
}

// ofJob returns a view with a job's heading above some parts, whose data fill collects. The summary comes
// first, unless the parts give it another place.
func (v *visit) ofJob(id string, fill func(*jobView), parts ...string) view {
	j := v.status(id)
	if j == nil {
		return v.blank()
	}
	data := &jobView{visit: v, Run: v.withFolds(v.withRates(run{JobStatus: j}))}
	fill(data)
	if !slices.Contains(parts, "summary") {
		parts = append([]string{"summary"}, parts...)
	}
	return view{j.Job, data, append([]string{"job"}, parts...)}
}

func (v *visit) job(id string) view {
	parts := []string{"summary", "folds", "targets", "curves", "timing", "files", "choice", "images", "results", "notes"}
	if v.status(id).GetPhase() == api.Phase_PHASE_FINISHED {
		parts = []string{"result", "files", "folds", "targets", "curves", "summary", "timing", "choice", "images", "results", "notes"}
	}
	return v.ofJob(id, func(d *jobView) {
		d.Run.History = v.history(d.Run.JobStatus)
		d.Curves = v.curvesOfJob(d.Run)
		d.Folds = v.folds(d.Run)
		d.addStored(v.ctx, v.page.reader, id)
		if slices.Contains(parts, "result") {
			d.addResult()
		}
	}, parts...)
}

// addStored adds what only the folder of a run has.
func (d *jobView) addStored(ctx context.Context, from runs.Reader, id string) {
	if local := runs.LocalRun(ctx, from, id); local != nil {
		all := local.Notices()
		d.HasList = rundir.Exists(filepath.Join(local.ID(), rundir.Images))
		d.Run.Result, d.Notes = local.Result(), append(all.OfWeight(notice.Note), all.OfWeight(notice.Detail)...)
	}
}

// run is a job as templates see it.
type run struct {
	*api.JobStatus
	Index   int                // chooses its colour and dashes
	History *history           // nil unless its curves are shown
	Result  *runs.Result       // nil unless it is a finished run that is shown by itself
	Folds   *runs.FoldProgress // nil unless it is unfinished, and has folds that are jobs

	foldJobs []*api.JobStatus
	rates    *cautions.SplitRates // nil unless they have been completed from what an earlier release has stored
}

// Rates returns the sensitivity and the specificity of a job with a positive class.
func (r run) Rates() cautions.SplitRates {
	if r.rates != nil {
		return *r.rates
	}
	return cautions.RatesOf(r.JobStatus)
}

// Model returns the name of the job's network. A list of layers has none, so it takes the name of the job.
func (r run) Model() string {
	var recipe struct {
		Model  string
		Layers []struct{}
	}
	_ = json.Unmarshal([]byte(r.Recipe), &recipe) // a run may have none
	if recipe.Model != job.Listed {
		return recipe.Model
	}
	name, _ := query.Lookup("name") // every job has that key
	return fmt.Sprintf("%s (%s)", cmp.Or(name.Show(r.JobStatus), job.Listed), text.NumberOf(len(recipe.Layers), "layer"))
}

// Data describes the job's data set, such as "flowers, 5 classes, 200 training examples".
func (r run) Data() string {
	d := dataOf(r.JobStatus)
	return text.If(d.Name != "", fmt.Sprintf("%s, %d %s, %s", d.Name, d.Classes, d.Kind().Noun(d.Classes), text.NumberOf(d.Labelled(), "training example")))
}

func runsOf(jobs ...*api.JobStatus) (runs []run) {
	for i, j := range jobs {
		runs = append(runs, run{JobStatus: j, Index: i})
	}
	return runs
}

func (r run) Paused() bool { return r.Phase == api.Phase_PHASE_PAUSED }

// Resumable reports whether the job has failed in a way from which it can continue.
func (r run) Resumable() bool {
	return r.Phase == api.Phase_PHASE_FAILED && r.Cause != api.Cause_CAUSE_DIVERGED
}

// Validates reports whether the job has validation examples.
func (r run) Validates() bool { return dataOf(r.JobStatus).Val > 0 }

// Untested reports whether the job has no examples to evaluate.
func (r run) Untested() bool { return dataOf(r.JobStatus).Untested() }

// HasAccuracy reports whether the job's steps count correct answers.
func (r run) HasAccuracy() bool { return dataOf(r.JobStatus).Kind().Measures(job.MetricAccuracy) }

// HasTop1 reports whether that accuracy is the top-1 accuracy.
func (r run) HasTop1() bool { return dataOf(r.JobStatus).Kind().Has(target.Ranking) }

// Cautions says why the job's result may mislead.
func (r run) Cautions() []cautions.Caution {
	if r.Result != nil {
		return r.Result.Cautions
	}
	return cautions.OfJobs(r.JobStatus)
}

// Images says what became of the images that were found for the job. It may be nil.
func (r run) Images() *runs.Account { return runs.AccountOf(r.JobStatus) }

// Choice says how the job's network was chosen. It is nil unless its model was auto.
func (r run) Choice() *runs.ModelChoiceJSON { return runs.ModelChoiceIn(r.JobStatus) }

// Took returns the time from start to end, "" if there is none.
func (r run) Took() string {
	if r.StartedUnixNanos == 0 || r.EndedUnixNanos == 0 {
		return ""
	}
	return text.Roughly(time.Duration(r.EndedUnixNanos - r.StartedUnixNanos))
}

// BestEpoch returns the epoch by which the job chooses its best checkpoint, or else the best one in
// the leading metric. It is nil before the first evaluation.
func (r run) BestEpoch() *epoch {
	if r.History.best.Evaluated == nil {
		return nil
	}
	return &r.History.best
}

// BestFigure returns the figure by which the BestEpoch was chosen.
func (r run) BestFigure() string {
	return labelled(r.History.best.Deciding(), r.History.metric, measure.Accuracy)
}

// SpeedAdvice returns paragraphs about the job's bottleneck and its remedies.
func (r run) SpeedAdvice() []string { return advice.ForSpeed(r.JobStatus) }

// bar is a worker's mean step. The ends of its parts are in percent of the longest bar.
type bar struct {
	*api.WorkerTiming
	ComputeEnd, SendEnd, WaitEnd int
}

func (r run) Bars() (bars []bar) {
	longest := 1e-9
	for _, w := range r.Timing.GetWorkers() {
		longest = max(longest, w.ComputeSeconds+w.SendSeconds+w.WaitSeconds)
	}
	at := func(seconds float64) int { return int(100*seconds/longest + 0.5) }
	for _, w := range r.Timing.GetWorkers() {
		sent := w.ComputeSeconds + w.SendSeconds
		bars = append(bars, bar{w, at(w.ComputeSeconds), at(sent), at(sent + w.WaitSeconds)})
	}
	return bars
}
