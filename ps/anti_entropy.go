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
	"convoy/internal/system/sleep"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// jobFileAntiEntropy fetches from other replicas the job files that a Raft voter must
// have and that this replica lacks: each job's ledger rows (one record for each
// committed step), and its newest and best checkpoints. Files are missing if
// the replica joined late, received a Raft snapshot instead of log entries, or
// has a corrupt disk. jobFileAntiEntropy runs in one background task.
type jobFileAntiEntropy struct {
	node        *raftnode.Node
	control     *control.FSM
	ledgers     *ledgerStore
	checkpoints *checkpointStore
	dirtyJobs   *dirtyJobSet
	// writeIdentityFile records in the data folder which replica and cluster
	// the folder belongs to. Each repair pass calls it.
	writeIdentityFile func() error
	// describeMissingDatasets describes the dataset shards that this replica
	// must still fetch before it may vote, or returns "" if none is missing.
	// The function may be nil.
	describeMissingDatasets func() string
	log                     *zap.Logger

	// missingDataSummary describes the data that was still missing on this
	// replica after the last repair pass. It points to "" if nothing was
	// missing, and is nil before the first pass. Any goroutine may read it.
	missingDataSummary atomic.Pointer[string]

	// Only the goroutine that executes jobFileAntiEntropy.run accesses the fields
	// below.
	//
	// localFilesByJob records, by job ID, which of a job's files are known to
	// be on this replica's disk. It has entries only for jobs that are
	// unfinished or lack files.
	localFilesByJob map[string]*localJobFiles
	// missingFilesSummaryByJob describes, by job ID, the missing files that keep this
	// replica from becoming a Raft voter.
	missingFilesSummaryByJob map[string]string
	// repairBacklogJobIDs is the queue of IDs of the jobs whose files still need a
	// check, or another repair attempt. Each repair pass works on the queue for
	// a limited time.
	repairBacklogJobIDs []string
	// uncheckedJobCount is the number of jobs at the front of repairBacklogJobIDs whose
	// files have not been checked since the last full scan began.
	uncheckedJobCount int
}

// localJobFiles records which of one job's ledger rows and checkpoints
// anti-entropy has found on this replica's disk, so that it need not check them
// again.
type localJobFiles struct {
	// ledgerRowCount is the number of the job's steps whose rows are in the
	// local ledger file.
	ledgerRowCount uint64
	// bestCheckpointStep is the step of the job's best-epoch checkpoint that
	// was last found on this replica's disk, or 0 for none.
	bestCheckpointStep uint64
	// newestCheckpointStep is the step of the job's newest recorded checkpoint that
	// was found on this replica's disk, or 0 for none.
	newestCheckpointStep uint64
	// inRepairBacklog is true while the job is queued in
	// jobFileAntiEntropy.repairBacklogJobIDs. It prevents duplicate entries.
	inRepairBacklog bool
	// checkpointMissingSince is when anti-entropy first noticed that the job's
	// newest recorded checkpoint is missing on this replica. It is zero if the
	// checkpoint is present.
	checkpointMissingSince time.Time
}

const (
	// repairRetryInterval is the pause before a replica tries again to fetch or
	// read a missing file, or checks again for free disk space. One
	// anti-entropy pass spends about half of this time on its backlog, so that
	// recently changed jobs do not wait long.
	repairRetryInterval = 500 * time.Millisecond
	// delayBeforeCheckpointFetch is how long a replica that runs a job may take
	// to write its own copy of a checkpoint that a quorum already has. After
	// that time, the replica downloads the file from a peer.
	delayBeforeCheckpointFetch = 2 * time.Second
	// recentJobsVerifiedAtStartup is the number of newest jobs whose files a replica
	// reads and verifies at startup, in addition to the active jobs. For older
	// jobs the replica only checks that the files exist. Corruption in those
	// files is found and repaired when they are read.
	recentJobsVerifiedAtStartup = 32
)

// describeMissingData describes the data that this replica must still fetch
// before it may become a Raft voter. It returns "" if nothing is missing.
func (a *jobFileAntiEntropy) describeMissingData() string {
	missing := a.missingDataSummary.Load()
	switch {
	case missing == nil:
		return "has just started and has not looked yet what it lacks"
	case *missing == "" && a.describeMissingDatasets != nil:
		return a.describeMissingDatasets()
	}
	return *missing
}

// run performs an anti-entropy pass every sleep.IdleTick, until ctx ends. Each
// pass checks the files of the jobs that have changed, and retries the files
// that are still missing.
func (a *jobFileAntiEntropy) run(ctx context.Context) {
	a.localFilesByJob, a.missingFilesSummaryByJob = map[string]*localJobFiles{}, map[string]string{}
	for logged := ""; ; {
		next := sleep.AfterTick(sleep.IdleTick)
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

// runRepairPass fetches missing job files from other replicas. It returns a
// description of the data that is still missing, or "" if this replica is
// complete. It first repairs the jobs that changed since the last pass, and
// then works on the backlog for up to half of repairRetryInterval.
func (a *jobFileAntiEntropy) runRepairPass(ctx context.Context) (missing string) {
	if a.node.IsJoining() {
		return raftnode.RaftLogDisplayName
	}
	if err := a.writeIdentityFile(); err != nil {
		return err.Error()
	}
	if !a.ledgers.raftLogReplayed.Load() && a.node.HasUnreplayedCommands(a.dirtyJobs.appliedRaftIndex.Load()) {
		return raftnode.RaftLogDisplayName
	}
	a.ledgers.raftLogReplayed.Store(true)
	changed, needsFullScan := a.dirtyJobs.drain()
	if needsFullScan {
		a.startFullScan()
	}
	for jobID, damaged := range changed {
		if damaged {
			delete(a.localFilesByJob, jobID)
		}
		if damaged || !needsFullScan {
			a.repairJob(ctx, jobID)
		}
	}
	for n, begun := len(a.repairBacklogJobIDs), time.Now(); n > 0 && time.Since(begun) < repairRetryInterval/2 && ctx.Err() == nil; n-- {
		jobID := a.repairBacklogJobIDs[0]
		a.repairBacklogJobIDs, a.uncheckedJobCount = a.repairBacklogJobIDs[1:], max(a.uncheckedJobCount-1, 0)
		if files := a.localFilesByJob[jobID]; files != nil {
			files.inRepairBacklog = false
		} else {
			a.localFilesByJob[jobID] = a.statJobFiles(a.control.Job(jobID))
		}
		a.repairJob(ctx, jobID)
	}
	switch {
	case len(a.missingFilesSummaryByJob) > 0:
		jobID := slices.Min(slices.Collect(maps.Keys(a.missingFilesSummaryByJob)))
		return fmt.Sprintf("job %s: %s", jobID, a.missingFilesSummaryByJob[jobID])
	case a.uncheckedJobCount > 0:
		return "a check of the files of older jobs"
	}
	return ""
}

// startFullScan starts a full scan: it forgets all earlier findings and queues
// every job for a check of its files. The active and the newest jobs come
// first.
func (a *jobFileAntiEntropy) startFullScan() {
	clear(a.localFilesByJob)
	clear(a.missingFilesSummaryByJob)
	var first, rest []string
	jobs := a.control.Jobs()
	for i, j := range slices.Backward(jobs) {
		if jobID := j.Submit.Job; j.Active || i >= len(jobs)-recentJobsVerifiedAtStartup {
			first, a.localFilesByJob[jobID] = append(first, jobID), &localJobFiles{inRepairBacklog: true}
		} else {
			rest = append(rest, jobID)
		}
	}
	a.repairBacklogJobIDs, a.uncheckedJobCount = append(first, rest...), len(jobs)
}

// statJobFiles is the cheap check for old jobs: it assumes that a job's ledger
// and checkpoint files are intact if they exist. A replica writes ledger rows
// before the checkpoint of their step, so an existing checkpoint implies the
// rows up to its step.
func (a *jobFileAntiEntropy) statJobFiles(j *api.JobRecord) *localJobFiles {
	files, jobID := &localJobFiles{}, j.GetSubmit().GetJob()
	if step := j.GetCheckpoint().GetStep(); rundir.Exists(a.checkpoints.path(jobID, step)) {
		files.newestCheckpointStep = step
		if rundir.Exists(a.ledgers.path(jobID)) {
			files.ledgerRowCount = step
		}
	}
	if step := j.GetBest().GetStep(); step != 0 && rundir.Exists(a.checkpoints.path(jobID, step)) {
		files.bestCheckpointStep = step
	}
	return files
}

// repairJob fetches a job's missing ledger rows and checkpoints, and queues the
// job for a retry if that fails. A missing best-epoch checkpoint does not keep
// this replica from voting, because only one replica may ever have had that
// file.
func (a *jobFileAntiEntropy) repairJob(ctx context.Context, jobID string) {
	delete(a.missingFilesSummaryByJob, jobID)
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
		a.missingFilesSummaryByJob[jobID] = err.Error()
	} else {
		err = a.repairBestCheckpoint(ctx, j, files)
	}
	switch {
	case err != nil && !files.inRepairBacklog:
		a.repairBacklogJobIDs, files.inRepairBacklog = append(a.repairBacklogJobIDs, jobID), true
	case err == nil && j.Phase.Ended():
		delete(a.localFilesByJob, jobID)
	}
}

func (a *jobFileAntiEntropy) repairLedger(j *api.JobRecord, files *localJobFiles) error {
	if _, started := control.InitialChainHash(j); !started || files.ledgerRowCount == j.Committed {
		return nil
	}
	if err := a.ledgers.fetchMissingRows(j); err != nil {
		return err
	}
	files.ledgerRowCount = j.Committed
	return nil
}

func (a *jobFileAntiEntropy) repairNewestCheckpoint(ctx context.Context, j *api.JobRecord, files *localJobFiles) error {
	if j.Checkpoint == nil || files.newestCheckpointStep == j.Checkpoint.Step {
		return nil
	}
	if _, _, here := a.checkpoints.NewestCheckpoint(j.Submit.Job); here {
		files.newestCheckpointStep, files.checkpointMissingSince = j.Checkpoint.Step, time.Time{}
		return nil
	}
	if files.checkpointMissingSince.IsZero() {
		files.checkpointMissingSince = time.Now()
	}
	if !j.Phase.Ended() && time.Since(files.checkpointMissingSince) < delayBeforeCheckpointFetch {
		return fmt.Errorf("the checkpoint at step %d is not here yet", j.Checkpoint.Step)
	}
	return a.checkpoints.fetchIfMissing(ctx, j.Submit.Job, j.Checkpoint)
}

// repairBestCheckpoint fetches the checkpoint of a job's best epoch if this
// replica lacks it. The caller must have repaired the job's newest checkpoint
// first, because the two may be the same file.
func (a *jobFileAntiEntropy) repairBestCheckpoint(ctx context.Context, j *api.JobRecord, files *localJobFiles) error {
	if step := j.Best.GetStep(); step != files.bestCheckpointStep && step != j.Checkpoint.GetStep() {
		if err := a.checkpoints.fetchIfMissing(ctx, j.Submit.Job, j.BestCheckpoint); err != nil {
			return err
		}
	}
	files.bestCheckpointStep = j.Best.GetStep()
	return nil
}
