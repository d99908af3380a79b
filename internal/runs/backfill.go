package runs

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/data/setfacts"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/numeric/measure"
	"convoy/job"
)

// This file computes figures that a job's status lacks from the job's ledger, data set and folder. Releases 1 to 7
// have not stored these figures, and the folder of an unfinished run does not have all of them yet.

// WithRateCounts returns a job's status with what RatesOf and BestRatesOf need, if the status lacks it and the
// job has stored it elsewhere. What cannot be read stays missing.
func WithRateCounts(ctx context.Context, from Reader, s *api.JobStatus) *api.JobStatus {
	if cautions.PositiveName(s) == "" {
		return s
	}
	s = proto.CloneOf(s)
	if v := s.CrossValidation; v != nil && len(v.RecallIntervals) == 0 { // an earlier release has pooled the folds
		h, _ := HeldOut(ctx, from, s, nil)
		s = WithFolds(s, h)
	}
	rates := cautions.RatesOf(s)
	if rates.ValidationRates == nil {
		recount(ctx, from, s, core.Val, s.Validation)
	}
	if rates.TestRates == nil {
		recount(ctx, from, s, core.Test, s.Test())
	}
	if b := s.Best; b != nil && len(b.Deciding().GetMeasured().GetCorrectByClass()) == 0 {
		if m := measuredOfBest(ctx, from, s); m != nil && b.Validation != nil {
			b.Validation.Measured = m
		} else if m != nil {
			b.TestMeasured = m
		}
	}
	return s
}

// measuredOfBest returns all that was measured in a job's best epoch, or nil. A status whose best epoch was
// chosen from a history has only its metrics.
func measuredOfBest(ctx context.Context, from Reader, s *api.JobStatus) *api.Measured {
	if s.Best.Epoch == s.Epoch && s.Phase == api.Phase_PHASE_FINISHED {
		return api.NewEvaluated(0, 0, s.Validation, s.Test()).Deciding().GetMeasured()
	}
	for row, err := range from.Rows(ctx, s.Job, max(1, s.Best.Step)-1) {
		if err == nil && row.Evaluation && row.Epoch == s.Best.Epoch {
			return row.Measured
		}
		break
	}
	return nil
}

// recount gives the last evaluation of a finished run's split the right answers of each class, from the network's
// outputs in the run's folder. Earlier releases have not counted them, and with classes of equal size they do
// not follow from the metrics. scores may be nil.
func recount(ctx context.Context, from Reader, s *api.JobStatus, split string, scores *api.Scores) {
	local, data := LocalRun(ctx, from, s.Job), scoredOn(s).data
	if local == nil || s.Phase != api.Phase_PHASE_FINISHED || scores.GetMeasured() == nil {
		return
	}
	outputs := local.Scores(split, int(scores.Measured.Labels), 2)
	if outputs == nil {
		return
	}
	set, err := SetOf(ctx, from, data)
	if err != nil || bytesIn(set.Manifest, split) > maxLabelBytes {
		return
	}
	labels, err := set.Labels(ctx, split)
	if err != nil || len(labels) != len(outputs) {
		return
	}
	form := measure.Form{Classes: 2}
	answers := make([]float32, len(labels)*form.Row())
	for i, label := range labels {
		measure.PutPredicted(answers[i*form.Row():], int(label), measure.Greatest(outputs[i]))
	}
	// The outputs belong to this evaluation only if they give everything that it has recorded.
	counted := api.NewMeasured(form.Of(answers, nil))
	recorded := proto.CloneOf(scores.Measured)
	recorded.CorrectByClass = counted.CorrectByClass
	if proto.Equal(recorded, counted) {
		scores.Measured.CorrectByClass = counted.CorrectByClass
	}
}

// CompleteRates gives the stored result of an earlier release its rates, from the status of its run.
func (res *Result) CompleteRates(ctx context.Context, run Run) {
	if res.LeadingRates() != nil {
		return
	}
	s, err := run.Status(ctx)
	if err != nil {
		return
	}
	s = WithRateCounts(ctx, run.Reader(), s)
	res.SplitRates = cautions.RatesOf(s)
	if res.Best != nil {
		res.Best.SplitRates = cautions.BestRatesOf(s)
	}
}

// maxLabelBytes is the size of the shards that are read at most, to learn what a job has not stored about its labels.
const maxLabelBytes = 256 << 20

// WithExampleDigests returns the statuses of jobs with what SameExamples needs. The jobs of earlier releases,
// unfinished runs, and jobs on a set that the cluster already held lack that. If it matters, this reads the
// labels and file names of their stored sets, unless those are large or gone. from returns each job's reader.
func WithExampleDigests(ctx context.Context, jobs []*api.JobStatus, from func(i int) Reader) []*api.JobStatus {
	if DataDiffers(jobs) == "" {
		return jobs
	}
	jobs = slices.Clone(jobs)
	found := map[string]*api.Copies{} // by the manifest's digest
	for i, s := range jobs {
		e := scoredOn(s)
		if e.data.Manifest == "" || e.test != nil || e.folds != nil {
			continue
		}
		if found[e.data.Manifest] == nil {
			found[e.data.Manifest] = storedDigests(ctx, from(i), e.data)
		}
		jobs[i] = proto.CloneOf(s)
		proto.Merge(jobs[i], &api.JobStatus{Copies: found[e.data.Manifest]})
	}
	return jobs
}

// storedDigests returns facts with only the digests of a stored set's examples, as far as they can be read. They
// do not cover the original files, which may have changed since.
func storedDigests(ctx context.Context, from Reader, d job.Data) *api.Copies {
	facts := &api.Copies{}
	set, err := SetOf(ctx, from, d)
	if err != nil {
		return facts
	}
	if tested, folded := setfacts.ScoredSplits(set.Manifest); bytesIn(set.Manifest, tested, folded) <= maxLabelBytes {
		facts.TestDigests, facts.FoldDigests = setfacts.ExampleDigests(ctx, set, "")
	}
	return facts
}

// bytesIn returns the size of the shards of some splits.
func bytesIn(m core.Manifest, splits ...string) (n int64) {
	for _, shard := range m.Shards {
		if slices.Contains(splits, shard.Split) {
			n += int64(shard.Bytes)
		}
	}
	return n
}
