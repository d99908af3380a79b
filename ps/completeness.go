package ps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/coalesce"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// completeness fetches what a voter must have and this replica lacks: the rows of the
// ledgers, and each job's newest and best checkpoint. They are missing if the replica
// joined late, if it got a snapshot in place of entries, or if its disk damaged them.
type completeness struct {
	node        *raftnode.Node
	control     *control.FSM
	ledgers     *ledgers
	checkpoints *checkpoints
	unchecked   *unchecked
	identify    func() error  // writes down whose folder this is
	more        func() string // what else this replica lacks, "" for nothing; may be nil
	log         *zap.Logger

	missing atomic.Pointer[string] // what the last look found, "" for nothing; nil before the first

	// Only run's goroutine accesses these fields.
	found     map[string]*completed // by job, for those that are unfinished or lack files
	lacking   map[string]string     // by job: the missing files that keep this replica from voting
	backlog   []string              // jobs to look at when there is time
	surveying int                   // how many at the front of backlog have not been looked at
}

// completed is what is known to be here of one job.
type completed struct {
	rows       uint64    // steps whose rows are here
	best       uint64    // step of the best recorded checkpoint that is here
	checkpoint uint64    // step of a recorded checkpoint that is here
	queued     bool      // it is in the backlog
	missing    time.Time // since when a newer one is recorded and not here
}

const (
	completeEvery = 500 * time.Millisecond
	// ownWriteLimit is how long a replica that runs a job may take to write a checkpoint
	// that a majority already has. After that it fetches the file.
	ownWriteLimit = 2 * time.Second
	// A start reads the files of the newest jobs. For older jobs that are not active it
	// only checks that the files exist: damage is found and repaired when they are read.
	newestJobs = 32
)

// lacks says what this replica lacks for a vote, "" for nothing.
func (c *completeness) lacks() string {
	missing := c.missing.Load()
	switch {
	case missing == nil:
		return "has just started and has not looked yet what it lacks"
	case *missing == "" && c.more != nil:
		return c.more()
	}
	return *missing
}

// run looks at the jobs that have changed, and keeps trying while something is missing. It
// returns when ctx ends.
func (c *completeness) run(ctx context.Context) {
	c.found, c.lacking = map[string]*completed{}, map[string]string{}
	for logged := ""; ; {
		next := coalesce.After(coalesce.Period)
		missing := c.complete(ctx)
		if c.missing.Store(&missing); missing != "" && missing != logged {
			c.log.Info("this replica is not complete yet", zap.String("text", missing))
		}
		logged = missing
		select {
		case <-ctx.Done():
			return
		case <-next:
		}
	}
}

// complete fetches what is missing, and describes what it could not get. Jobs that have
// changed come first. The backlog gets half of the time.
func (c *completeness) complete(ctx context.Context) (missing string) {
	if c.node.Newcomer() {
		return raftnode.LacksLog
	}
	if err := c.identify(); err != nil {
		return err.Error()
	}
	if !c.ledgers.replayed.Load() && c.node.Replays(c.unchecked.applied.Load()) {
		return raftnode.LacksLog
	}
	c.ledgers.replayed.Store(true)
	changed, all := c.unchecked.take()
	if all {
		c.survey()
	}
	for id, damaged := range changed {
		if damaged {
			delete(c.found, id)
		}
		if damaged || !all {
			c.look(ctx, id)
		}
	}
	for n, begun := len(c.backlog), time.Now(); n > 0 && time.Since(begun) < completeEvery/2 && ctx.Err() == nil; n-- {
		id := c.backlog[0]
		c.backlog, c.surveying = c.backlog[1:], max(c.surveying-1, 0)
		if found := c.found[id]; found != nil {
			found.queued = false
		} else {
			c.found[id] = c.existing(c.control.Job(id))
		}
		c.look(ctx, id)
	}
	switch {
	case len(c.lacking) > 0:
		id := slices.Min(slices.Collect(maps.Keys(c.lacking)))
		return fmt.Sprintf("job %s: %s", id, c.lacking[id])
	case c.surveying > 0:
		return "a check of the files of older jobs"
	}
	return ""
}

// survey puts all jobs into the backlog: the active and the newest ones first.
func (c *completeness) survey() {
	clear(c.found)
	clear(c.lacking)
	var first, rest []string
	jobs := c.control.Jobs()
	for i, j := range slices.Backward(jobs) {
		if id := j.Submit.Job; j.Active || i >= len(jobs)-newestJobs {
			first, c.found[id] = append(first, id), &completed{queued: true}
		} else {
			rest = append(rest, id)
		}
	}
	c.backlog, c.surveying = append(first, rest...), len(jobs)
}

// existing takes a job's files for complete if they exist. Rows reach the disk before the
// checkpoint of their step.
func (c *completeness) existing(j *api.JobRecord) *completed {
	found, id := &completed{}, j.GetSubmit().GetJob()
	if step := j.GetCheckpoint().GetStep(); rundir.Exists(c.checkpoints.path(id, step)) {
		found.checkpoint = step
		if rundir.Exists(c.ledgers.path(id)) {
			found.rows = step
		}
	}
	if step := j.GetBest().GetStep(); step != 0 && rundir.Exists(c.checkpoints.path(id, step)) {
		found.best = step
	}
	return found
}

// look completes a job's files, or puts the job into the backlog. A best checkpoint may have
// had only one copy, so its lack prevents no vote.
func (c *completeness) look(ctx context.Context, id string) {
	delete(c.lacking, id)
	j := c.control.Job(id)
	if j == nil || ctx.Err() != nil {
		delete(c.found, id)
		return
	}
	if c.found[id] == nil {
		c.found[id] = &completed{}
	}
	found := c.found[id]
	err := c.completeRows(j, found)
	if err == nil {
		err = c.completeCheckpoint(ctx, j, found)
	}
	if err != nil {
		c.lacking[id] = err.Error()
	} else {
		err = c.completeBest(ctx, j, found)
	}
	switch {
	case err != nil && !found.queued:
		c.backlog, found.queued = append(c.backlog, id), true
	case err == nil && j.Phase.Ended():
		delete(c.found, id)
	}
}

func (c *completeness) completeRows(j *api.JobRecord, found *completed) error {
	if _, started := control.InitialChain(j); !started || found.rows == j.Committed {
		return nil
	}
	if err := c.ledgers.complete(j); err != nil {
		return err
	}
	found.rows = j.Committed
	return nil
}

func (c *completeness) completeCheckpoint(ctx context.Context, j *api.JobRecord, found *completed) error {
	if j.Checkpoint == nil || found.checkpoint == j.Checkpoint.Step {
		return nil
	}
	if _, _, here := c.checkpoints.Checkpoint(j.Submit.Job); here {
		found.checkpoint, found.missing = j.Checkpoint.Step, time.Time{}
		return nil
	}
	if found.missing.IsZero() {
		found.missing = time.Now()
	}
	if !j.Phase.Ended() && time.Since(found.missing) < ownWriteLimit {
		return fmt.Errorf("the checkpoint at step %d is not here yet", j.Checkpoint.Step)
	}
	return c.checkpoints.fetch(ctx, j.Submit.Job, j.Checkpoint)
}

// completeBest fetches the best checkpoint once the newest is here.
func (c *completeness) completeBest(ctx context.Context, j *api.JobRecord, found *completed) error {
	if step := j.Best.GetStep(); step != found.best && step != j.Checkpoint.GetStep() {
		if err := c.checkpoints.fetch(ctx, j.Submit.Job, j.BestCheckpoint); err != nil {
			return err
		}
	}
	found.best = j.Best.GetStep()
	return nil
}
