package web

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/data"
	"convoy/internal/apitext"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/prepare"
	"convoy/internal/runs"
)

// Numbers of suspects on a page and in a report.
const pageSuspects, reportedSuspects = 48, 96

type foldsView struct {
	Result   *crossValidation
	Note     string // why it or the suspects may be missing
	Suspects []suspect
	Pager    pager
}

// A crossValidation shows what the held-out predictions of a job's folds say.
type crossValidation struct {
	Folds, Examples int
	Figures         []figure
	Suspects        []suspect // all, without images
	Open            int       // the user has kept the labels of the later suspects, and can still undo that
	Left            int       // like Open, but it follows the decisions that the user makes while the page keeps the order

	classes []string
	found   []crossval.Suspect
}

type suspect struct {
	card
	Score  float64
	Target string // see crossval.Suspect
	index  int    // among the training examples
}

// CrossValidates reports whether the job has folds.
func (r run) CrossValidates() bool {
	_, is := runs.CrossValidated(r.JobStatus)
	return is
}

func (v *visit) suspects() view {
	return v.ofJob(v.Query.Get("job"), func(d *jobView) {
		if !d.Run.CrossValidates() {
			d.Folds.Note = "The job has no folds. To find wrong labels, train with --folds 5."
		} else if v.mayOpen(d.Run.JobStatus, &d.Folds.Note) {
			if d.Folds = v.folds(d.Run); d.Folds.Result != nil {
				v.turnToSuspects(d)
			}
		}
	}, "corrections", "suspects", "folds", "summary", "class names")
}

// turnToSuspects adds the page of suspects that the query names.
func (v *visit) turnToSuspects(d *jobView) {
	j, f := d.Run.JobStatus, &d.Folds
	f.Pager = v.pager(len(f.Result.Suspects), pageSuspects)
	shown := f.Result.Suspects[f.Pager.From:f.Pager.End]
	var err error
	f.Suspects, err = v.page.suspects.get(v.ctx, fmt.Sprint(identity(j), "/", f.Pager.From), nil, func(ctx context.Context, _ []suspect) ([]suspect, time.Duration, error) {
		shown, err := withImages(ctx, v.page.reader, j, shown)
		return shown, lifeOf(err), err
	})
	if _, pending := errors.AsType[pendingError](err); pending {
		v.Pending, f.Note = true, "Reading the photos…"
	} else if err != nil {
		f.Note = noSuspects + err.Error()
	}
	d.Review = v.review(j, lists.Map(shown, func(s suspect) card { return s.card }), f.Result.classes)
}

const noSuspects = "The suspects are not shown: "

// reportedFolds returns a job's cross-validation with its first open suspects.
func reportedFolds(ctx context.Context, from runs.Reader, j *api.JobStatus, local bool) foldsView {
	f := foldsOf(crossValidationOf(ctx, from, j, local))
	if f.Result == nil {
		return f
	}
	all := f.Result.Suspects[:f.Result.Open]
	f.Pager = pager{End: min(len(all), reportedSuspects), Total: len(all)}
	var err error
	if f.Suspects, err = withImages(ctx, from, j, all[:f.Pager.End]); err != nil {
		f.Note = noSuspects + err.Error()
	}
	return f
}

// folds returns a job's cross-validation. Its failure is only a note, because the rest of a job's view
// does not depend on it.
func (v *visit) folds(r run) foldsView {
	j := r.JobStatus
	if !r.CrossValidates() || !v.MaySee(j.Owner) {
		return foldsView{}
	}
	if note := v.withoutHeldOut(j); note != "" {
		return foldsView{Note: note}
	}
	result, err := v.page.crossValidations.get(v.ctx, identity(j), nil, func(ctx context.Context, _ *crossValidation) (*crossValidation, time.Duration, error) {
		result, err := crossValidationOf(ctx, v.page.reader, j, v.page.Local)
		return result, lifeOf(err), err
	})
	if _, pending := errors.AsType[pendingError](err); pending {
		v.Pending = true
		return foldsView{Result: result, Note: "Evaluating the folds…"}
	}
	if err == nil {
		result = v.recounted(j, result)
	}
	return foldsOf(result, err)
}

// recounted returns a cross-validation with today's number of suspects. Their order stays, so that no card moves
// while the user reviews them.
func (v *visit) recounted(j *api.JobStatus, c *crossValidation) *crossValidation {
	if c == nil || !v.page.Local {
		return c
	}
	counted, err := v.page.crossValidations.get(v.ctx, "count of "+identity(j), v.correctionsVersion(j), func(ctx context.Context, _ *crossValidation) (*crossValidation, time.Duration, error) {
		open, _ := prepare.Unconfirmed(ctx, j.JobFile, c.found)
		return &crossValidation{Left: len(open)}, seldom, nil // a table in another place has no version
	})
	if v.note(err); counted != nil {
		c = new(*c)
		c.Left = counted.Left
	}
	return c
}

// withoutHeldOut says why the page cannot use the held-out predictions of a job with folds, or "".
func (v *visit) withoutHeldOut(j *api.JobStatus) string {
	switch set := dataOf(j); {
	case set.Folds == 0:
		return "The job holds out no images, because all have trained its initial weights or its teacher."
	case !j.Phase.Ended():
		return "The result of the folds follows when the job has finished."
	case j.Phase != api.Phase_PHASE_FINISHED:
		return "The job has not finished, so its folds have no result."
	case v.page.hasTooManyAnswers(j):
		return "The folds have too many predictions to examine beside the training: open the job with `coordinator job web`."
	}
	return ""
}

// hasTooManyAnswers reports whether the held-out predictions of a job would take too much of the process's memory.
func (p *Page) hasTooManyAnswers(j *api.JobStatus) bool {
	set := dataOf(j)
	return !p.painter.dedicated && set.Train*set.Classes > maxAnswers
}

func foldsOf(result *crossValidation, err error) foldsView {
	if err != nil {
		return foldsView{Note: "The result of the folds is not shown: " + err.Error()}
	}
	return foldsView{Result: result}
}

// crossValidationOf returns nil unless the job is a finished cross-validation. local lets it read the
// corrections on this machine.
func crossValidationOf(ctx context.Context, from runs.Reader, j *api.JobStatus, local bool) (*crossValidation, error) {
	held, err := runs.HeldOut(ctx, from, j, nil)
	if held == nil || err != nil {
		return nil, err
	}
	p, set := held.Predictions(), dataOf(j)
	found := p.Suspects()
	open := found
	var kept []crossval.Suspect
	if local {
		open, kept = prepare.Unconfirmed(ctx, j.JobFile, open)
	}
	c := &crossValidation{Folds: held.Folds, Examples: len(p.Examples), Figures: pooledFigures(p), Open: len(open), Left: len(open), classes: p.Classes, found: found}
	for _, s := range slices.Concat(open, kept) {
		suggested := lists.Map(s.Suggested, func(name string) int32 { return int32(slices.Index(p.Classes, name)) })
		c.Suspects = append(c.Suspects, suspect{Score: s.Score, Target: s.Target, index: s.Example, card: card{
			Example: exampleID(set, scoring.Position{Split: data.Train, Index: s.Example}), File: s.File, Title: s.Name(),
			Given: labels{p.Examples[s.Example].Labels, s.Label}, Suggested: labels{suggested, s.Suggested},
		}})
	}
	return c, nil
}

// withImages returns a copy of some suspects that has their thumbnails.
func withImages(ctx context.Context, from runs.Reader, j *api.JobStatus, suspects []suspect) ([]suspect, error) {
	if len(suspects) == 0 {
		return nil, nil
	}
	set, err := runs.SetOf(ctx, from, dataOf(j))
	if err != nil {
		return nil, err
	}
	images, err := evaluate.TrainingImages(set)(lists.Map(suspects, func(s suspect) int { return s.index }), mistakeSide)
	if err != nil {
		return nil, err
	}
	var png encoder
	suspects = slices.Clone(suspects)
	for i := range suspects {
		suspects[i].Image = png.url(images[i])
	}
	return suspects, png.err
}

// PooledMetrics returns the rows of a comparison for the runs with folds.
func (c curves) PooledMetrics() []string {
	pooled := lists.Where(lists.Map(c.Runs, run.Pooled), func(s *api.Scores) bool { return s != nil })
	if len(pooled) == 0 {
		return nil
	}
	return apitext.Shown([]string{measure.Accuracy}, pooled...)
}

// pooledFigures has the interval after the metric that it bounds.
func pooledFigures(p crossval.Predictions) []figure {
	pooled := p.Pooled()
	s := &api.Scores{Accuracy: pooled.Accuracy, Measured: api.NewMeasured(pooled.Result)}
	metrics, bounded := measuredIn(s), apitext.Bounded(s)
	figures, after := figuresOf("pooled", s, metrics), 1
	if bounded != metrics[0] {
		figures = append(figures, figure{Heading: "Pooled " + apitext.AccuracyWords(p.Kind()), Value: apitext.Metric(s, bounded)})
		after = len(figures)
	}
	if pooled.Low == pooled.High {
		return figures
	}
	ends := apitext.Interval(bounded, pooled.Low, pooled.High)
	if pooled.Low >= 0 { // otherwise a dash would look like a minus sign
		ends = strings.Replace(ends, " to ", "–", 1)
	}
	return slices.Insert(figures, after, figure{Heading: "95 % confidence interval", Value: ends})
}
