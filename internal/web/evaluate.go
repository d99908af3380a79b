package web

import (
	"context"
	"errors"

	"convoy/api"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	modelcard "convoy/internal/job/card"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/job"
	"convoy/kernels"
)

// Limits of an evaluation.
const (
	maxExamined = 10_000  // examples
	maxAnswers  = 1 << 22 // floats of the examples' answers
)

// An effort bounds an evaluation. One that would need more takes a sample of the examples.
type effort struct {
	macs    float64 // multiply-adds
	bytes   int64   // of the shards, which it reads one after the other
	most    int     // examples
	threads int
}

// A running job soon has another checkpoint, and may need the same cores.
var whileRunning, atRest = effort{1e11, 256 << 20, maxExamined, 1}, effort{1e12, 1 << 30, maxExamined, 1}

// examples returns how many examples of a split the effort allows, for a network that needs macs for
// each.
func (e effort) examples(m data.Manifest, split string, macs float64) int {
	n := min(m.Len(split), e.most, maxAnswers/m.ForRecipe().Answers().Row(), int(min(e.macs/macs, maxExamined)))
	var all, largest int64
	for _, s := range m.Shards {
		if s.Split == split {
			all, largest = all+int64(s.Bytes), max(largest, int64(s.Bytes))
		}
	}
	if all > e.bytes { // each example of a sample may lie in another shard
		n = min(n, int(e.bytes/largest))
	}
	return max(1, n)
}

// examplesFor is examples for a network.
func (e effort) examplesFor(t *scoring.Network, m data.Manifest, split string) int {
	return e.examples(m, split, float64(t.Net.MACs())*float64(t.Recipe.Views(t.Step).Len()))
}

// isFinal reports whether the model is the one that the job has finished with.
func (d *download) isFinal(j *api.JobStatus) bool {
	return j.Phase == api.Phase_PHASE_FINISHED && d.model.Digest.String() == j.Digest
}

// set opens the model's data set for reading in order.
func (d *download) set(ctx context.Context, c runs.Reader) (*data.Set, error) {
	set, err := scoring.ShardByShard(ctx, d.manifest, c.Shard)
	if err == nil && !d.manifest.Builtin() {
		set.UseNames(func() ([]byte, error) { return c.FileNames(ctx, d.data) })
	}
	return set, err
}

// scoredSplit is a split of a model's set, ready to be evaluated with and without its threshold.
type scoredSplit struct {
	job    *api.JobStatus
	name   string // cautions.TestSplit, cautions.ValidationSplit or cautions.PooledSplit
	set    *data.Set
	of     int // examples that the split has
	o      scoring.EvalOptions
	sample evaluate.Sample
	pool   *kernels.Pool
}

// openSplit finds the scores that exist for a split: the predictions of the folds, or those that the run has kept.
// Without any, a network computes as many examples as the effort allows. The caller closes the result's pool.
func (d *download) openSplit(ctx context.Context, c runs.Reader, j *api.JobStatus, of subject, within effort) (*scoredSplit, error) {
	set, err := d.set(ctx, c)
	if err != nil {
		return nil, err
	}
	t, m, run, split := d.model.Network, d.manifest, runs.RunOf(ctx, c, j), of.split
	s := &scoredSplit{job: j, name: split, set: set, of: m.Test, o: scoring.EvalOptions{Split: data.Test, AtOnce: scoring.SamplesAtOnce * within.threads}}
	switch split {
	case cautions.ValidationSplit:
		s.of, s.o.Split = m.Val, data.Val
	case cautions.PooledSplit:
		if s.sample.Folds, err = heldOut(ctx, c, j, m); err != nil {
			return nil, err
		}
		s.of, s.o.Split = m.Labelled(), data.Train
		s.o.Given = s.sample.Folds.Logits()
	}
	s.pool = kernels.NewPool(within.threads)
	if s.o.Given == nil {
		s.o.Given = evaluate.Evaluator{Pool: s.pool}.StoredScores(ctx, evaluate.Model{Network: t, Run: run, Images: set}, s.o.Split)
	}
	s.o.Most = len(s.o.Given)
	if s.o.Given == nil {
		s.o.Most = within.examplesFor(t, m, s.o.Split)
	}
	s.o.Outcomes = s.o.Most*m.Classes <= maxAnswers || !t.Kind().Has(target.Classes)
	s.sample.Groups, s.sample.LostGroups = groupsOf(ctx, run, j, set)
	if of.corrected && run != nil {
		if err := s.correct(ctx, run); err != nil {
			s.pool.Close()
			return nil, err
		}
	}
	return s, nil
}

// correct applies the corrections that were made in the data set's folder since the run.
func (s *scoredSplit) correct(ctx context.Context, run runs.Run) (err error) {
	if s.set, err = (prepare.Opener{}).Like(ctx, run).Amended(ctx, s.set, job.Source{}); err != nil {
		return err
	}
	for i := range s.of {
		if core.LabelOf(s.set, s.o.Split, i, 0) == core.Excluded {
			s.of--
		}
	}
	if s.sample.Folds != nil {
		s.sample.Folds = s.sample.Folds.Amended(s.set)
	}
	return nil
}

// groupsOf returns the groups of a job's set. If lost is true, it has groups that are not known. run is nil for a
// reader that is neither a client nor a folder.
func groupsOf(ctx context.Context, run runs.Run, j *api.JobStatus, set *data.Set) (_ core.Groups, lost bool) {
	if run == nil {
		facts := j.GetCopies()
		return core.Groups{}, facts.GetTestSplit().GetGroups() != nil || facts.GetValidationSplit().GetGroups() != nil
	}
	groups, lost, err := prepare.Opener{}.GroupsOfRun(ctx, run, dataOf(j), set)
	if err != nil { // only the intervals need them
		return core.Groups{}, true
	}
	return groups, lost
}

// metrics evaluates the split with a network, and keeps some of its mistakes. The result has no Outcomes, and so no
// rates, if those would be too many.
func (s *scoredSplit) metrics(ctx context.Context, t *scoring.Network, mistakes int) (*evaluate.Metrics, error) {
	o := s.o
	o.Mistakes = mistakes
	scored, err := t.Evaluate(ctx, s.pool, s.set, o)
	switch {
	case err != nil:
		return nil, err
	case scored.Outcomes == nil:
		return &evaluate.Metrics{Evaluation: scored, Network: t, Names: t.ClassNames()}, nil
	}
	return new(evaluate.MetricsOf(t, scored, s.sample)), nil
}

// evaluated describes a result of metrics for its cautions and for the interval of its accuracy.
func (s *scoredSplit) evaluated(m *evaluate.Metrics) cautions.Evaluated {
	e := cautions.EvaluatedIn(s.job, m.Network, m.Evaluation, s.name)
	if core.IsAmended(s.set) {
		e.Relabelled = core.Relabelled(s.set, s.o.Split)
	}
	if s.sample.Folds != nil {
		e.Pooled = s.sample.Folds.PooledAt(m.Network.Decoder().Thresholds)
	}
	return e
}

// cardName is the name by which a calibration records that the split has chosen its threshold.
func (s *scoredSplit) cardName() string {
	if s.sample.Folds != nil {
		return modelcard.Folds
	}
	return s.o.Split
}

// heldOut returns the predictions that the folds have made for the labelled examples of a job.
func heldOut(ctx context.Context, c runs.Reader, j *api.JobStatus, m data.Manifest) (*crossval.HeldOut, error) {
	held, err := runs.HeldOut(ctx, c, j, nil)
	switch {
	case err != nil:
		return nil, err
	case held == nil && m.Folds == 0:
		return nil, errors.New("the job holds out no images")
	case held == nil:
		return nil, errors.New("all images are in the job's folds, which have no result before it has finished")
	case !held.Fits(m):
		return nil, errors.New("the held-out predictions belong to another data set: train again")
	}
	return held, nil
}
