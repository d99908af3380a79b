package web

import (
	"context"
	"errors"

	"convoy/api"
	"convoy/client/runs"
	"convoy/data"
	"convoy/evaluation"
	"convoy/internal/lists"
	"convoy/kernels"
	"convoy/scoring"
	"convoy/scoring/folds"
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

// evaluate evaluates a split of the model's set, and keeps the outcomes unless they are too many. The training
// examples get the predictions of the folds. The network computes only if the run has kept no scores.
func (d *download) evaluate(ctx context.Context, c runs.Reader, j *api.JobStatus, set *data.Set, o scoring.EvalOptions, within effort) (e scoring.Evaluation, err error) {
	t, m, pool := d.model.Network, d.manifest, kernels.NewPool(within.threads)
	defer pool.Close()
	take := func(given [][]float32, examples int) (scoring.Evaluation, error) {
		o.Given, o.Most, o.AtOnce, o.Outcomes = given, examples, scoring.SamplesAtOnce*within.threads, examples*m.Classes <= maxAnswers
		return t.Evaluate(ctx, pool, set, o)
	}
	if o.Split == data.Train {
		pooled, err := heldOutScores(ctx, c, j, m)
		if err != nil {
			return e, err
		}
		return take(pooled, len(pooled))
	}
	own := evaluation.Model{Network: t, Run: runs.RunOf(ctx, c, j), Images: set}
	if kept := (evaluation.Evaluator{Pool: pool}).StoredScores(ctx, own, o.Split); kept != nil {
		return take(kept, len(kept))
	}
	return take(nil, within.examplesFor(t, m, o.Split))
}

// heldOutScores returns the logits that the folds have given the labelled examples of a job.
func heldOutScores(ctx context.Context, c runs.Reader, j *api.JobStatus, m data.Manifest) ([][]float32, error) {
	held, err := runs.HeldOut(ctx, c, j, nil)
	switch {
	case err != nil:
		return nil, err
	case held == nil:
		return nil, errors.New("all images are in the job's folds, which have no result before it has finished")
	case len(held.Examples) != m.Labelled() || len(held.Classes) != m.Classes:
		return nil, errors.New("the held-out predictions belong to another data set: train again")
	}
	return lists.Map(held.Examples, func(e folds.Example) []float32 { return e.Logits }), nil
}
