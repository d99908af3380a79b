package follow

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/runs"
	"convoy/internal/runs/protected"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// pollInterval is the time between two polls of the cluster. Each costs entries in Raft's log.
const pollInterval = 2 * time.Second

// Reporters forward the progress of a command's jobs to TensorBoard and a webhook. They read the
// cluster like any client, so no step waits for them.
type Reporters struct {
	board  board
	hook   WebhookFlags
	sender *webhookSender

	incomplete, undelivered error
}

// Attach adds the flags to a command that has its RunE. They are checked before it runs, and
// failures are reported after its result.
func (r *Reporters) Attach(c *cobra.Command) {
	c.Flags().StringVar(&r.board.dir, "tensorboard", "", "write TensorBoard event files into this folder")
	help.Monitoring.Add(c.Flags(), "tensorboard")
	r.hook.Add(c.Flags())
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := r.check(c); err != nil {
			return err
		}
		err := run(c, args)
		if r.undelivered != nil {
			cli.Note(c, "the webhook was not delivered: "+r.undelivered.Error())
		}
		if r.incomplete != nil {
			err = errors.Join(err, fmt.Errorf("--tensorboard: %w: correct that, and complete the files with `job watch`, `job sweep watch` or `train --resume`", r.incomplete))
		}
		return err
	}
}

func (r *Reporters) check(c *cobra.Command) (err error) {
	if w := c.Flags().Lookup("watch"); w != nil && w.Value.String() == "false" && (r.board.dir != "" || r.hook.URL != "") {
		return failure.Usagef("--tensorboard and --webhook work only while this command runs: add --watch")
	}
	if r.board.dir != "" {
		if err := outfile.CheckKept(c, r.board.dir); err != nil {
			return err
		}
		if err := protected.CheckFolder(r.board.dir); err != nil {
			return err
		}
		if err := checkTensorBoardDir(r.board.dir); err != nil {
			return failure.Usagef("--tensorboard %s: %w: name a folder that can be written", platform.Quote(r.board.dir), err)
		}
	}
	r.sender, err = r.hook.sender()
	return err
}

// Within puts the event files of `train` below the name of their run's folder, because all runs of one
// recipe have the same job ID.
func (r *Reporters) Within(run string) {
	if whole, err := filepath.Abs(run); err == nil && r.board.dir != "" {
		r.board.dir = filepath.Join(r.board.dir, filepath.Base(whole))
	}
}

// repeat calls poll periodically, and a last time in finish. Only the last call's error counts,
// because each poll catches up on anything that earlier ones missed.
func repeat(ctx context.Context, poll func() error) (finish func() error) {
	done := make(chan struct{})
	var polling sync.WaitGroup
	polling.Go(func() {
		for {
			select {
			case <-time.After(pollInterval):
				_ = poll()
			case <-done:
				return
			}
		}
	})
	return func() error {
		close(done)
		if polling.Wait(); ctx.Err() != nil {
			return nil
		}
		return poll()
	}
}

// FollowJob passes a job on until finish is called with its last status.
func (r *Reporters) FollowJob(ctx context.Context, cl runs.Reader, job string) (finish func(last *api.JobStatus)) {
	ctx, cancel := context.WithCancel(ctx)
	exported := repeat(ctx, func() error { return r.board.export(ctx, cl, job) })
	return func(last *api.JobStatus) {
		defer cancel()
		if last == nil { // the command says why
			cancel()
		}
		r.incomplete = exported()
		if r.sender != nil && last.GetPhase().Ended() {
			r.undelivered = r.post(ctx, cl, last)
		}
	}
}

// ReportFolder exports a run that has finished, without starting its cluster.
func (r *Reporters) ReportFolder(ctx context.Context, dir string) {
	run := runs.Open(dir)
	r.incomplete = r.board.export(ctx, run.Reader(), run.ID())
}

// post tries only briefly, because a user waits.
func (r *Reporters) post(ctx context.Context, cl runs.Reader, s *api.JobStatus) error {
	return postEnd(ctx, r.sender, s, cl.Rows(ctx, s.GetJob(), 0), webhookRetries{Attempts: 3, MaxPause: 10 * time.Second})
}

// FollowTrials reports a sweep's trials until finish is called. Trials that have ended in first are
// exported, but not posted.
func (r *Reporters) FollowTrials(ctx context.Context, cl runs.Reader, first *api.SweepRecord) (finish func()) {
	posted := map[string]bool{}
	for _, t := range first.GetTrials() {
		posted[t.GetJob()] = t.GetOutcome().Ended()
	}
	exported := repeat(ctx, func() error { return r.board.exportSweep(ctx, cl, first.GetSweep()) })
	delivered := repeat(ctx, func() error { return r.postTrials(ctx, cl, first.GetSweep(), posted) })
	return func() {
		r.incomplete = exported()
		if err := delivered(); err != nil {
			r.undelivered = err
		}
	}
}

// postTrials stops at the first trial that it cannot post, so an unreachable receiver costs one
// timeout instead of one per trial.
func (r *Reporters) postTrials(ctx context.Context, cl runs.Reader, sweep string, posted map[string]bool) error {
	if r.sender == nil {
		return nil
	}
	record, err := cl.Sweep(ctx, sweep)
	for _, t := range record.GetTrials() {
		if !t.GetOutcome().Ended() {
			delete(posted, t.GetJob()) // a failed trial that is resumed ends a second time
			continue
		}
		if posted[t.GetJob()] {
			continue
		}
		s, err := cl.Status(ctx, t.GetJob())
		if err != nil {
			return err
		}
		posted[t.GetJob()] = true
		if err := r.post(ctx, cl, s); err != nil {
			r.undelivered = err
			break
		}
	}
	return err
}
