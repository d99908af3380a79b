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

// antiEntropy fetches what a voter must have and this replica lacks: the rows of the
// ledgers, and each job's newest and best checkpoint. They are missing if the replica
// joined late, if it got a snapshot in place of entries, or if its disk damaged them.
type antiEntropy struct {
	node                    *raftnode.Node
	control                 *control.FSM
	ledgers                 *ledgerStore
	checkpoints             *checkpointStore
	dirtyJobs               *dirtyJobSet
	writeIdentityFile       func() error  // writes down whose folder this is
	describeMissingDatasets func() string // what else this replica lacks, "" for nothing; may be nil
	log                     *zap.Logger

	missingDataSummary atomic.Pointer[string] // what the last look found, "" for nothing; nil before the first

	// Only run's goroutine accesses these fields.
	localFilesByJob   map[string]*localJobFiles // by job, for those that are unfinished or lack files
	missingFilesByJob map[string]string         // by job: the missing files that keep this replica from voting
	jobBacklog        []string                  // jobs to look at when there is time
	uncheckedJobCount int                       // how many at the front of backlog have not been looked at
}

// localJobFiles is what is known to be here of one job.
type localJobFiles struct {
	ledgerRowCount         uint64    // steps whose rows are here
	bestCheckpointStep     uint64    // step of the best recorded checkpoint that is here
	checkpointStep         uint64    // step of a recorded checkpoint that is here
	inRepairBacklog        bool      // it is in the backlog
	checkpointMissingSince time.Time // since when a newer one is recorded and not here
}

const (
	repairRetryInterval = 500 * time.Millisecond
	// localCheckpointGracePeriod is how long a replica that runs a job may take to write a checkpoint
	// that a majority already has. After that it fetches the file.
	localCheckpointGracePeriod = 2 * time.Second
	// A start reads the files of the newest jobs. For older jobs that are not active it
	// only checks that the files exist: damage is found and repaired when they are read.
	recentJobsToVerify = 32
)

// describeMissingData says what this replica lacks for a vote, "" for nothing.
func (a *antiEntropy) describeMissingData() string {
	missing := a.missingDataSummary.Load()
	switch {
	case missing == nil:
		return "has just started and has not looked yet what it lacks"
	case *missing == "" && a.describeMissingDatasets != nil:
		return a.describeMissingDatasets()
	}
	return *missing
}

// run looks at the jobs that have changed, and keeps trying while something is missing. It
// returns when ctx ends.
func (a *antiEntropy) run(ctx context.Context) {
	a.localFilesByJob, a.missingFilesByJob = map[string]*localJobFiles{}, map[string]string{}
	for logged := ""; ; {
		next := coalesce.After(coalesce.Period)
		missing := a.runRepairPass(ctx)
		a.missingDataSummary.Store(&missing)
		if missing != "" && missing != logged {
			a.log.Info("this replica is not complete yet", zap.String("text", missing))
		}
		logged = missing
		select {
		case <-ctx.Done():
			return
		case <-next:
		}
	}
}

// runRepairPass fetches what is missing, and describes what it could not get. Jobs that have
// changed come first. The backlog gets half of the time.
func (a *antiEntropy) runRepairPass(ctx context.Context) (missing string) {
	if a.node.Newcomer() {
		return raftnode.LacksLog
	}
	if err := a.writeIdentityFile(); err != nil {
		return err.Error()
	}
	if !a.ledgers.raftLogReplayed.Load() && a.node.Replays(a.dirtyJobs.appliedIndex.Load()) {
		return raftnode.LacksLog
	}
	a.ledgers.raftLogReplayed.Store(true)
	changed, needsFullScan := a.dirtyJobs.drain()
	if needsFullScan {
		a.enqueueAllJobs()
	}
	for jobID, damaged := range changed {
		if damaged {
			delete(a.localFilesByJob, jobID)
		}
		if damaged || !needsFullScan {
			a.repairJob(ctx, jobID)
		}
	}
	for n, begun := len(a.jobBacklog), time.Now(); n > 0 && time.Since(begun) < repairRetryInterval/2 && ctx.Err() == nil; n-- {
		jobID := a.jobBacklog[0]
		a.jobBacklog, a.uncheckedJobCount = a.jobBacklog[1:], max(a.uncheckedJobCount-1, 0)
		if files := a.localFilesByJob[jobID]; files != nil {
			files.inRepairBacklog = false
		} else {
			a.localFilesByJob[jobID] = a.statJobFiles(a.control.Job(jobID))
		}
		a.repairJob(ctx, jobID)
	}
	switch {
	case len(a.missingFilesByJob) > 0:
		jobID := slices.Min(slices.Collect(maps.Keys(a.missingFilesByJob)))
		return fmt.Sprintf("job %s: %s", jobID, a.missingFilesByJob[jobID])
	case a.uncheckedJobCount > 0:
		return "a check of the files of older jobs"
	}
	return ""
}

// enqueueAllJobs puts all jobs into the backlog: the active and the newest ones first.
func (a *antiEntropy) enqueueAllJobs() {
	clear(a.localFilesByJob)
	clear(a.missingFilesByJob)
	var first, rest []string
	jobs := a.control.Jobs()
	for i, j := range slices.Backward(jobs) {
		if jobID := j.Submit.Job; j.Active || i >= len(jobs)-recentJobsToVerify {
			first, a.localFilesByJob[jobID] = append(first, jobID), &localJobFiles{inRepairBacklog: true}
		} else {
			rest = append(rest, jobID)
		}
	}
	a.jobBacklog, a.uncheckedJobCount = append(first, rest...), len(jobs)
}

// statJobFiles takes a job's files for complete if they exist. Rows reach the disk before the
// checkpoint of their step.
func (a *antiEntropy) statJobFiles(j *api.JobRecord) *localJobFiles {
	files, jobID := &localJobFiles{}, j.GetSubmit().GetJob()
	if step := j.GetCheckpoint().GetStep(); rundir.Exists(a.checkpoints.path(jobID, step)) {
		files.checkpointStep = step
		if rundir.Exists(a.ledgers.path(jobID)) {
			files.ledgerRowCount = step
		}
	}
	if step := j.GetBest().GetStep(); step != 0 && rundir.Exists(a.checkpoints.path(jobID, step)) {
		files.bestCheckpointStep = step
	}
	return files
}

// repairJob completes a job's files, or puts the job into the backlog. A best checkpoint may have
// had only one copy, so its lack prevents no vote.
func (a *antiEntropy) repairJob(ctx context.Context, jobID string) {
	delete(a.missingFilesByJob, jobID)
	j := a.control.Job(jobID)
	if j == nil || ctx.Err() != nil {
		delete(a.localFilesByJob, jobID)
		return
	}
	if a.localFilesByJob[jobID] == nil {
		a.localFilesByJob[jobID] = &localJobFiles{}
	}
	files := a.localFilesByJob[jobID]
	err := a.repairLedger(j, files)
	if err == nil {
		err = a.repairNewestCheckpoint(ctx, j, files)
	}
	if err != nil {
		a.missingFilesByJob[jobID] = err.Error()
	} else {
		err = a.repairBestCheckpoint(ctx, j, files)
	}
	switch {
	case err != nil && !files.inRepairBacklog:
		a.jobBacklog, files.inRepairBacklog = append(a.jobBacklog, jobID), true
	case err == nil && j.Phase.Ended():
		delete(a.localFilesByJob, jobID)
	}
}

func (a *antiEntropy) repairLedger(j *api.JobRecord, files *localJobFiles) error {
	if _, started := control.InitialChainHash(j); !started || files.ledgerRowCount == j.Committed {
		return nil
	}
	if err := a.ledgers.fetchMissingRows(j); err != nil {
		return err
	}
	files.ledgerRowCount = j.Committed
	return nil
}

func (a *antiEntropy) repairNewestCheckpoint(ctx context.Context, j *api.JobRecord, files *localJobFiles) error {
	if j.Checkpoint == nil || files.checkpointStep == j.Checkpoint.Step {
		return nil
	}
	if _, _, here := a.checkpoints.Checkpoint(j.Submit.Job); here {
		files.checkpointStep, files.checkpointMissingSince = j.Checkpoint.Step, time.Time{}
		return nil
	}
	if files.checkpointMissingSince.IsZero() {
		files.checkpointMissingSince = time.Now()
	}
	if !j.Phase.Ended() && time.Since(files.checkpointMissingSince) < localCheckpointGracePeriod {
		return fmt.Errorf("the checkpoint at step %d is not here yet", j.Checkpoint.Step)
	}
	return a.checkpoints.fetchIfMissing(ctx, j.Submit.Job, j.Checkpoint)
}

// repairBestCheckpoint fetches the best checkpoint once the newest is here.
func (a *antiEntropy) repairBestCheckpoint(ctx context.Context, j *api.JobRecord, files *localJobFiles) error {
	if step := j.Best.GetStep(); step != files.bestCheckpointStep && step != j.Checkpoint.GetStep() {
		if err := a.checkpoints.fetchIfMissing(ctx, j.Submit.Job, j.BestCheckpoint); err != nil {
			return err
		}
	}
	files.bestCheckpointStep = j.Best.GetStep()
	return nil
}
