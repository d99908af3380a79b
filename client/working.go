package client

import (
	"context"
	"sync"
	"time"

	"convoy/api"
	"convoy/internal/system/sleep"
)

// No time limit suits a submission: the leader reads its data and builds its networks, perhaps on a busy
// machine. So its calls last as long as the leader answers another, trivial call within the usual limit.

const (
	probeEvery = time.Second
	// maxExtensions is how often the time limit of a call begins again, after an attempt that the leader
	// has worked on and that has failed all the same.
	maxExtensions = 2
)

type submittingKey struct{}

// submitting marks the calls that upload and submit a job.
func submitting(ctx context.Context) context.Context {
	return context.WithValue(ctx, submittingKey{}, true)
}

// try calls do with the current replica, for as long as that may take.
func (a *attempts) try(ctx context.Context, do func(context.Context, replica) error) error {
	if ctx.Value(submittingKey{}) != nil {
		return a.whileLeaderAnswers(ctx, do)
	}
	ctx, cancel := context.WithTimeout(ctx, a.share())
	defer cancel()
	return do(ctx, a.replica())
}

// whileLeaderAnswers ends do with the error of the first probe that gets no answer.
func (a *attempts) whileLeaderAnswers(ctx context.Context, do func(context.Context, replica) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	r, limit, answered := a.replica(), a.share(), false
	var probing sync.WaitGroup
	probing.Go(func() {
		for pause := min(probeEvery, limit/4); sleep.For(ctx, pause); answered, limit = true, a.limit {
			if err := probe(ctx, r, limit-pause); err != nil {
				cancel(err)
				return
			}
		}
	})
	err := do(ctx, r)
	if repeatable(err) && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cancel(nil)
	probing.Wait()
	if answered && a.extensions < maxExtensions {
		a.extensions, a.deadline = a.extensions+1, time.Now().Add(a.limit)
	}
	return err
}

// probe returns nil if a confirmed leader answers through a replica. It asks for the status of no job,
// which a leader refuses at no cost.
func probe(ctx context.Context, r replica, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if _, err := r.Status(ctx, &api.JobRequest{}); repeatable(err) {
		return err
	}
	return nil
}
