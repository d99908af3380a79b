package web

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// A result says how good a job's model is. It begins a report and the page of a finished job. Its figures and its
// plot are of one split.
type result struct {
	Scope          string // of the Figures, such as "all 200 test examples"
	Pooled         bool   // the folds have made the predictions
	When           string // the point in the training that the Figures show, such as "after epoch 12 of 12"
	Best           string // a sentence about the job's best checkpoint if that is another one, or ""
	Figures        []figure
	AboutIntervals string
	Others         []figure     // the leading ones of the job's other splits
	Examination    *examination // has the plot, which may be of a sample; nil if the model is not examined
	Note           string       // why it is not
}

// resultSplit returns the split that stands for a finished job, in the order of cautions.SplitRates.LeadingRates. The
// folds stand for the last checkpoint, and not for the best one.
func resultSplit(j *api.JobStatus, best bool) string {
	switch set := dataOf(j); {
	case set.Untested() || run{JobStatus: j}.CrossValidates() && !best:
		return cautions.PooledSplit
	case set.Test > 0:
		return cautions.TestSplit
	}
	return cautions.ValidationSplit
}

// resultOf prefers the figures of the examination x, which may be nil. If that is only a sample of a result that the
// job has recorded, the figures are the recorded ones. It returns nil if there are no figures.
func resultOf(r run, split string, x *examination) *result {
	res := &result{Pooled: split == cautions.PooledSplit, Examination: x}
	recorded, isFinal := cautions.FinalEvaluation(r.JobStatus, split), x == nil || x.final
	switch {
	case recorded != nil && isFinal && (x == nil || x.Examples < x.Of):
		res.Scope, res.Figures = scope(recorded.Examples, recorded.Examples, split), resultFigures(*recorded, r.RatesIn(split))
	case x == nil:
		return nil
	default:
		res.Scope, res.Figures, res.AboutIntervals = x.Scope(), x.Figures, x.AboutIntervals
	}
	epoch, step, withinEpoch := int(r.Epoch), 0, false
	if isFinal {
		res.Others = r.figuresBeside(split)
	} else if r.Phase != api.Phase_PHASE_FINISHED || uint64(x.Step) != r.DigestStep {
		epoch, step, withinEpoch = x.epoch, x.Step, x.withinEpoch
	}
	res.When = cmp.Or(text.If(withinEpoch, fmt.Sprintf("at step %d, in", step)), "after") + fmt.Sprintf(" epoch %d of %d", epoch, r.Epochs)
	if best := r.Best; best != nil && int(best.Epoch) != epoch {
		res.Best = fmt.Sprintf("The best checkpoint is that of epoch %d, with %s %s.", best.Epoch, api.SplitOf(best.Validation), labelled(best.Deciding(), r.History.metric, ""))
	}
	return res
}

// figuresBeside returns the leading figures of the job's last evaluations, except those of one split.
func (r run) figuresBeside(split string) (figures []figure) {
	add := func(other string, s *api.Scores) {
		if other != split && s != nil {
			figures = append(figures, rateFigures(other, r.RatesIn(other))...)
			figures = append(figures, figure{Heading: heading(other, r.Leading()), Value: apitext.Metric(s, r.Leading())})
		}
	}
	add(cautions.TestSplit, r.Test())
	add(cautions.ValidationSplit, r.Validation)
	return figures
}

// Leading returns the figures that get the largest type, and Lesser the others.
func (r *result) Leading() []figure {
	return lists.Where(r.Figures, func(f figure) bool { return f.Leads })
}

func (r *result) Lesser() []figure {
	return lists.Where(r.Figures, func(f figure) bool { return !f.Leads })
}

// aboutIntervals returns the sentence that explains the intervals of some figures, or why there are none. about is that
// of evaluate.Metrics. The sentence may be "".
func aboutIntervals(figures []figure, about string) string {
	bounded := slices.ContainsFunc(figures, func(f figure) bool { return f.Interval != "" })
	parts := []string{about}
	if bounded {
		parts = []string{"ranges are 95 % confidence intervals", about}
	}
	if sentence := strings.Join(lists.Where(parts, func(s string) bool { return s != "" }), "; "); sentence != "" {
		return capitalised(sentence) + "."
	}
	return ""
}

// addResult gives the page of a finished job its result. The recorded figures are there immediately. The plot follows
// if the visitor may see the model, and if the page can afford to examine it.
func (d *jobView) addResult() {
	j := d.Run.JobStatus
	if j.Phase != api.Phase_PHASE_FINISHED {
		return
	}
	var x *examination
	var err error
	split := resultSplit(j, false)
	if d.addModelCautions(); d.facts != nil && (split != cautions.PooledSplit || d.withoutHeldOut(j) == "") {
		x, err = d.examination(j, split, d.correctionsVersion(j))
	}
	if _, pending := errors.AsType[pendingError](err); pending {
		d.Pending, err = true, nil
	}
	if d.Result = resultOf(d.Run, split, x); d.Result != nil && err != nil && !errors.Is(err, errResting) {
		d.Result.Note = noPlot + err.Error()
	}
}

const noPlot = "The plot is not shown: "

// ResultLeads reports whether the view begins with its Result, which then has the cautions. Otherwise the summary of
// the progress has them.
func (d *jobView) ResultLeads() bool {
	return d.Result != nil && d.Run.Phase == api.Phase_PHASE_FINISHED
}

// HasTargetErrors reports whether the Result has the errors of each numeric target, if there are any. Those of a sample
// do not count.
func (d *jobView) HasTargetErrors() bool {
	return d.Result != nil && d.Result.Examination != nil && d.Result.Scope == d.Result.Examination.Scope()
}

// Cautions returns all that the user must know about the result and the model, each once and the gravest first.
func (d *jobView) Cautions() []cautions.Caution {
	all, x := slices.Clone(d.Run.Cautions()), cmp.Or(d.Result, &result{}).Examination
	if x != nil && x.Cautions != nil { // those of the job are about other answers
		ofInputs := lists.Where(all, func(c cautions.Caution) bool { return c.FromInputs })
		all = append(unsaid(x.Cautions, ofInputs), ofInputs...)
	}
	if x != nil && x.Threshold != nil {
		all = append(all, unsaid(x.Threshold.cautions, all)...)
	}
	if d.facts == nil {
		return cautions.GravestFirst(all)
	}
	all = cautions.AfterModel(d.facts.cautions, all)
	for i, c := range all {
		if c.Kind == cautions.UnfinishedTraining && d.SaysHowToResume() {
			all[i].Text = c.Notice().Text // without the remedy
		}
	}
	return all
}

// SaysHowToResume reports whether the view has the notice of an interrupted run.
func (d *jobView) SaysHowToResume() bool { return d.Run.Paused() && !d.HasCluster() }

// Unsaid returns the cautions that the top of the view does not have.
func (d *jobView) Unsaid(cautions []cautions.Caution) []cautions.Caution {
	return unsaid(cautions, d.Cautions())
}

func unsaid(all, said []cautions.Caution) []cautions.Caution {
	return lists.Where(all, func(c cautions.Caution) bool { return !slices.ContainsFunc(said, c.Repeats) })
}
