package ps

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"convoy/api"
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
	news        *news
	identify    func() error  // writes down whose folder this is
	more        func() string // what else this replica lacks, "" for nothing; may be nil
	log         *zap.Logger

	missing atomic.Pointer[string] // what the last look found, "" for nothing; nil before the first
	found   map[string]*completed  // by job; run's own

	mu      sync.Mutex
	suspect []string      // jobs whose files may be damaged
	look    chan struct{} // has one element while there are some
}

// completed is what is known to be here of one job.
type completed struct {
	rows       uint64    // steps whose rows are here
	best       uint64    // step of the best recorded checkpoint that is here
	checkpoint uint64    // step of a recorded checkpoint that is here
	missing    time.Time // since when a newer one is recorded and not here
}

const (
	completeEvery = 500 * time.Millisecond
	// ownWriteLimit is how long a replica that runs a job may take to write a checkpoint
	// that a majority already has. After that it fetches the file.
	ownWriteLimit = 2 * time.Second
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

// repairFiles makes run look at a job's files again.
func (c *completeness) repairFiles(job string) {
	c.mu.Lock()
	c.suspect = append(c.suspect, job)
	c.mu.Unlock()
	select {
	case c.look <- struct{}{}:
	default: // it will look
	}
}

// run looks after every change, and keeps trying while something is missing. It returns
// when ctx ends.
func (c *completeness) run(ctx context.Context) {
	ticker := time.NewTicker(completeEvery)
	defer ticker.Stop()
	c.found = map[string]*completed{}
	logged := ""
	for {
		changed := c.news.Changed()
		missing, again := c.complete(ctx)
		if c.missing.Store(&missing); missing != "" && missing != logged {
			c.log.Info("this replica is not complete yet", zap.String("lacks", missing))
		}
		logged = missing
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if missing == "" && !again {
			select {
			case <-ctx.Done():
				return
			case <-changed:
			case <-c.look:
			}
		}
		c.mu.Lock()
		for _, job := range c.suspect {
			delete(c.found, job)
		}
		c.suspect = nil
		c.mu.Unlock()
	}
}

// complete fetches what is missing of all jobs, and says what still is. A best checkpoint
// may have had only one copy, so its lack prevents no vote: it only sets again.
func (c *completeness) complete(ctx context.Context) (missing string, again bool) {
	if err := c.identify(); err != nil {
		return err.Error(), true
	}
	if joined, err := c.node.HasJoined(); err != nil {
		return err.Error(), true
	} else if !joined {
		return raftnode.LacksLog, true
	}
	for _, j := range c.control.State().Jobs {
		job := j.Submit.Job
		if c.found[job] == nil {
			c.found[job] = &completed{}
		}
		err := c.completeRows(j, c.found[job])
		if err == nil {
			err = c.completeCheckpoint(ctx, j, c.found[job])
		}
		if err == nil && c.completeBest(ctx, j, c.found[job]) != nil {
			again = true
		}
		if err != nil && missing == "" {
			missing = fmt.Sprintf("job %s: %v", job, err)
		}
	}
	return missing, again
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
