package client

import (
	"context"
	"iter"
	"slices"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/data/setfacts"
	"convoy/internal/notice"
	"convoy/job"
)

// SweepSubmission is a sweep to submit.
type SweepSubmission struct {
	RequestID, Owner string // as in Submission
	Sweep            job.Sweep
	// Data and Initial have an element for each trial, as in Submission, or none if all would
	// be nil. Trials with the same set should share the pointer.
	Data    []*core.Set
	Initial []*core.Blob
	// Cautions and Choices have an element for each trial too, or none.
	Cautions []notice.List
	Choices  []*api.ModelChoice
	// Teachers has the teachers of the trials, in any order. An element may be nil.
	Teachers []*core.Blob
}

// SubmitSweep uploads what the trials need, and submits all of them or none.
func (c *Client) SubmitSweep(ctx context.Context, s SweepSubmission) (*api.SweepRecord, error) {
	return reuploading(func() (*api.SweepRecord, error) { return c.submitSweep(submitting(ctx), s) })
}

func (c *Client) submitSweep(ctx context.Context, s SweepSubmission) (r *api.SweepRecord, err error) {
	if err := c.checkRelease(ctx); err != nil {
		return nil, err
	}
	request := &api.SubmitSweepRequest{RequestId: s.RequestID, Owner: s.Owner, Plan: PlanOf(s.Sweep), Manifests: [][]byte{nil}}
	sent := map[*core.Set]uint32{nil: 0} // a data set's index into Manifests
	for _, set := range s.Data {
		if _, ok := sent[set]; !ok && err == nil {
			var manifest []byte
			manifest, err = c.provide(ctx, set)
			sent[set], request.Manifests = uint32(len(request.Manifests)), append(request.Manifests, manifest)
		}
	}
	blobs, uploaded := slices.Concat(s.Initial, s.Teachers), map[digest.Sum]bool{}
	for _, blob := range blobs {
		if blob != nil && err == nil && !uploaded[blob.Manifest().Digest()] {
			uploaded[blob.Manifest().Digest()], err = true, c.PutBlob(ctx, blob)
		}
	}
	if err != nil {
		return nil, err
	}
	ratios, facts := map[*core.Set][]float32{}, map[*core.Set]*api.Copies{}
	for i, t := range s.Sweep.Trials {
		trial := &api.TrialRequest{JobFile: t.File.YAML(), Values: t.Values}
		var set *core.Set
		var cautions notice.List
		if i < len(s.Data) {
			set = s.Data[i]
			if facts[set] == nil {
				ratios[set], facts[set] = set.AspectRatios(), setfacts.ForJob(ctx, set, t.File.Data.Dir)
			}
			trial.Manifest, trial.AspectRatios = sent[set], ratios[set]
		}
		if i < len(s.Cautions) {
			cautions = s.Cautions[i]
		}
		trial.Copies, trial.DataWarnings = setfacts.WithCautions(facts[set], set, cautions)
		if i < len(s.Choices) {
			trial.Copies = setfacts.WithChoice(trial.Copies, s.Choices[i])
		}
		request.Trials = append(request.Trials, trial)
	}
	if r, err = call(ctx, c, c.timeout, replica.SubmitSweep, request); err == nil {
		for set := range sent {
			c.putNames(ctx, set)
		}
	}
	return r, err
}

// PlanOf returns the plan that a sweep has in a cluster.
func PlanOf(s job.Sweep) *api.SweepPlan {
	plan := &api.SweepPlan{Name: s.Name, Metric: s.Metric, Keys: s.Keys}
	for _, r := range s.Rungs {
		plan.Rungs = append(plan.Rungs, &api.Rung{Epochs: uint32(r.Epochs), Keep: uint32(r.Keep)})
	}
	return plan
}

// Sweep returns a sweep's record. All calls that take a sweep accept its ID, a unique name,
// or a unique prefix of its ID.
func (c *Client) Sweep(ctx context.Context, sweep string) (*api.SweepRecord, error) {
	return call(ctx, c, c.timeout, replica.Sweep, &api.SweepRequest{Sweep: sweep})
}

// CancelSweep is Cancel for a sweep and its trials.
func (c *Client) CancelSweep(ctx context.Context, sweep string) (r *api.SweepRecord, err error) {
	for {
		r, err = call(ctx, c, c.timeout, replica.CancelSweep, &api.SweepRequest{Sweep: sweep, Patient: true})
		if err != nil || r.GetEnded() {
			return r, err
		}
		sweep = r.GetSweep()
	}
}

// WatchSweep is Watch for a sweep.
func (c *Client) WatchSweep(ctx context.Context, sweep string, see func(*api.SweepRecord) error) error {
	open := func(ctx context.Context, r replica) (grpc.ServerStreamingClient[api.SweepRecord], error) {
		return r.WatchSweep(ctx, &api.SweepRequest{Sweep: sweep})
	}
	ended := false
	take := func(r *api.SweepRecord) error {
		sweep, ended = r.GetSweep(), r.GetEnded()
		return see(r)
	}
	return follow(waiting(ctx), c, stream[api.SweepRecord]{open, take, func() bool { return ended }, patience{first: c.timeout}})
}

// Sweeps returns the sweeps, the newest first. It fetches them page by page, and ends after an
// error.
func (c *Client) Sweeps(ctx context.Context) iter.Seq2[*api.SweepSummary, error] {
	return func(yield func(*api.SweepSummary, error) bool) {
		request := &api.ListSweepsRequest{}
		for more := true; more; {
			page, err := call(ctx, c, c.timeout, replica.ListSweeps, request)
			if err != nil {
				yield(nil, err)
				return
			}
			more = page.GetMore()
			for _, s := range page.GetSweeps() {
				request.Before = s.GetRecord().GetNumber()
				if !yield(s, nil) {
					return
				}
			}
		}
	}
}
