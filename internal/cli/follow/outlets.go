package follow

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/cluster/webhook"
	"convoy/internal/formats/tensorboard"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// outletPause is the time between two looks at the cluster. Each costs entries in Raft's log.
const outletPause = 2 * time.Second

// Outlets are where a command that follows jobs passes them on: TensorBoard and a webhook. They read
// the cluster like any client, so no step waits for them.
type Outlets struct {
	Board  board
	hook   WebhookFlags
	sender *webhook.Sender

	Incomplete, undelivered error
}

// Attach adds the flags to a command that has its RunE. They are checked before it runs, and
// failures are reported after its result.
func (x *Outlets) Attach(c *cobra.Command) {
	c.Flags().StringVar(&x.Board.dir, "tensorboard", "", "folder to write event files for TensorBoard into")
	x.hook.Add(c.Flags())
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := x.check(c); err != nil {
			return err
		}
		err := run(c, args)
		if x.undelivered != nil {
			cli.Note(c, "the webhook was not delivered: "+x.undelivered.Error())
		}
		if x.Incomplete != nil {
			err = errors.Join(err, fmt.Errorf("--tensorboard: %w: correct that, and complete the files with `job watch`, `job sweep watch` or `train --resume`", x.Incomplete))
		}
		return err
	}
}

func (x *Outlets) check(c *cobra.Command) (err error) {
	if w := c.Flags().Lookup("watch"); w != nil && w.Value.String() == "false" && (x.Board.dir != "" || x.hook.URL != "") {
		return failure.Usagef("--tensorboard and --webhook work only while this command runs: add --watch")
	}
	if x.Board.dir != "" {
		if err := outfile.CheckFolder(x.Board.dir); err != nil {
			return err
		}
		if err := tensorboard.Check(x.Board.dir); err != nil {
			return failure.Usagef("--tensorboard %s: %w: name a folder that can be written", platform.Quote(x.Board.dir), err)
		}
	}
	x.sender, err = x.hook.sender()
	return err
}

// repeat calls look now and then, and a last time in finish. Only that time's error counts, because
// each look makes up for the earlier ones.
func repeat(ctx context.Context, look func() error) (finish func() error) {
	done := make(chan struct{})
	var looking sync.WaitGroup
	looking.Go(func() {
		for {
			select {
			case <-time.After(outletPause):
				_ = look()
			case <-done:
				return
			}
		}
	})
	return func() error {
		close(done)
		if looking.Wait(); ctx.Err() != nil {
			return nil
		}
		return look()
	}
}

// FollowJob passes a job on until finish is called with its last status.
func (x *Outlets) FollowJob(ctx context.Context, cl *client.Client, job string) (finish func(last *api.JobStatus)) {
	ctx, cancel := context.WithCancel(ctx)
	exported := repeat(ctx, func() error { return x.Board.export(ctx, cl, job) })
	return func(last *api.JobStatus) {
		defer cancel()
		if last == nil { // the command says why
			cancel()
		}
		x.Incomplete = exported()
		if x.sender != nil && last.GetPhase().Ended() {
			x.undelivered = x.post(ctx, cl, last)
		}
	}
}

// post tries only briefly, because a user waits.
func (x *Outlets) post(ctx context.Context, cl *client.Client, s *api.JobStatus) error {
	return postEnd(ctx, x.sender, s, cl.Rows(ctx, s.GetJob(), 0), webhook.Retries{Attempts: 3, MaxPause: 10 * time.Second})
}

// FollowTrials passes a sweep's trials on until finish is called. Trials that have ended in first are
// exported, but not posted.
func (x *Outlets) FollowTrials(ctx context.Context, cl *client.Client, first *api.SweepRecord) (finish func()) {
	posted := map[string]bool{}
	for _, t := range first.GetTrials() {
		posted[t.GetJob()] = t.GetOutcome().Ended()
	}
	exported := repeat(ctx, func() error { return x.Board.exportSweep(ctx, cl, first.GetSweep()) })
	delivered := repeat(ctx, func() error { return x.postTrials(ctx, cl, first.GetSweep(), posted) })
	return func() {
		x.Incomplete = exported()
		if err := delivered(); err != nil {
			x.undelivered = err
		}
	}
}

// postTrials stops at the first trial that it gives up, so a dead receiver does not delay the
// command's end once for each.
func (x *Outlets) postTrials(ctx context.Context, cl *client.Client, sweep string, posted map[string]bool) error {
	if x.sender == nil {
		return nil
	}
	r, err := cl.Sweep(ctx, sweep)
	for _, t := range r.GetTrials() {
		if posted[t.GetJob()] || !t.GetOutcome().Ended() {
			continue
		}
		s, err := cl.Status(ctx, t.GetJob())
		if err != nil {
			return err
		}
		posted[t.GetJob()] = true
		if err := x.post(ctx, cl, s); err != nil {
			x.undelivered = err
			break
		}
	}
	return err
}

func NotFound(err error) bool {
	var answer *client.Error
	return errors.As(err, &answer) && answer.Code == codes.NotFound
}
