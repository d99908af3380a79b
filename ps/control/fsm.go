// Package control is the parameter server's Raft FSM. It records which training
// jobs exist, each job's phase and number of committed steps, and the cluster's
// datasets, hyperparameter sweeps, join tokens and drained machines. It holds
// no tensors.
//
// Every replica applies the same log entries in the same order, so applying an
// entry must be deterministic: the FSM reads neither a clock nor the disk. An
// entry whose preconditions do not hold any more changes nothing.
//
// Begin with FSM.Apply in fsm.go, which dispatches each kind of entry, and then
// read phases.go for a job's life cycle and commit.go for its steps.
// api/log.proto defines the entries.
//
// # Stopping a job
//
// A pause takes three entries. JobPause makes the leader stop publishing
// gradients. JobPaused names the step at which all published gradients are
// committed. The CheckpointRecord of that step then deactivates the job, which
// frees its memory. A preempted job, and a sweep's trial that reaches a rung of
// successive halving, stop in the same way. So does a job that is cancelled, or
// that fails because of its workers: JobEnd ends that job when its state is
// saved, or when the time for saving has run out (ending.go). Every end is
// final, except that a user can resume a failed job (resume_failed.go).
//
// # What the log records
//
// The log records which jobs are active, because all replicas must keep the
// training states of the same jobs in memory. The log does not record which
// workers a job has. So workers move between jobs without a disk write, and
// their heartbeats tell a new leader which job each worker is in.
//
// If the deletion of a dataset races with the submission of a job that uses it,
// the FSM ignores whichever entry comes second.
package control

import (
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/system/failpoint"
	"convoy/job"
)

// FSM is the replicated state machine of the parameter server, and implements
// raft.FSM. Its methods are safe for concurrent use. Job and sweep records are
// immutable once published: an entry replaces a record with a changed copy. So
// callers may keep the records that the FSM returns, but must not change them.
type FSM struct {
	Mutations Mutations

	// applyMu is held from the start of applying a log entry until the onChange
	// callback has returned. WaitForOnChangeCallback uses it to wait for that callback.
	applyMu sync.Mutex

	mu sync.Mutex
	// state is the replicated state except for the job and sweep records, which
	// the fields jobs and sweeps hold. mu guards all three.
	state  *api.Control
	jobs   jobTable
	sweeps sweepTable
	// onChange is called after each applied log entry and each restored Raft
	// snapshot, without mu held. It must not block, because Raft's FSM
	// goroutine waits for it.
	onChange func(Change)
	// syncLedgers returns once all ledger rows (the per-step records) that were
	// passed to onChange are durable on disk. Writing a Raft snapshot waits for
	// it, because Raft then deletes the log entries from which those rows came.
	syncLedgers func() error
}

// Change describes the effect of one applied Raft log entry on the jobs. The
// FSM passes it to its onChange callback. The zero Change means that a Raft
// snapshot has replaced the whole state.
type Change struct {
	// RaftIndex is the index of the applied log entry, or 0 if a Raft snapshot
	// replaced the whole state.
	RaftIndex uint64
	// UpdatedJobs has the new records of the jobs that the log entry changed. The
	// first record is that of the job that the entry names.
	UpdatedJobs []*api.JobRecord
	// CommittedLedgerRows has one ledger row for each step that the log entry committed. The
	// rows belong to the first job in Change.UpdatedJobs.
	CommittedLedgerRows []*api.LedgerRow
	// DeletedJobIDs lists the IDs of the jobs that the log entry deleted.
	DeletedJobIDs []string
}

// New returns an empty FSM. The FSM calls onChange, which must not block, after
// each applied log entry and each restored snapshot. Before a Raft snapshot is
// written, the FSM calls syncLedgers, which must make all committed ledger rows
// durable.
func New(onChange func(Change), syncLedgers func() error) *FSM {
	return &FSM{state: &api.Control{}, jobs: newJobTable(), onChange: onChange, syncLedgers: syncLedgers}
}

// State returns a copy of the FSM's whole state, as a Raft snapshot contains
// it. The copy shares the immutable job and sweep records with the FSM.
func (c *FSM) State() *api.Control {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := proto.CloneOf(c.state)
	state.Jobs = slices.Clone(c.jobs.all)
	state.Sweeps, state.SweepParts = slices.Clone(c.sweeps.all), slices.Clone(c.sweeps.pendingSubmissionParts)
	return state
}

// ClusterUID returns the cluster's unique ID, or "" until the cluster's first leader
// has committed one.
func (c *FSM) ClusterUID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Uid
}

// KeyRevocationLists returns the X.509 certificate revocation lists that the cluster
// has committed, each encoded as DER.
func (c *FSM) KeyRevocationLists() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.state.Revocations)
}

// Job returns the record of the job with the given ID, or nil if there is no
// such job.
func (c *FSM) Job(jobID string) *api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.find(jobID)
}

// Recipe returns the parsed recipe (network, data, hyperparameters and seed) of
// the job with record r. The recipes of active jobs are cached and shared, so
// callers must not change the result's slices.
func (c *FSM) Recipe(r *api.JobRecord) (job.Recipe, error) {
	c.mu.Lock()
	recipe := c.jobs.lazyRecipeOf(r)
	c.mu.Unlock()
	return recipe()
}

// Jobs returns the records of all jobs, in the order of submission.
func (c *FSM) Jobs() []*api.JobRecord { return c.cloneJobList(&c.jobs.all) }

// ActiveJobs returns the admitted jobs, whose training states every replica keeps
// in memory, in the order of submission.
func (c *FSM) ActiveJobs() []*api.JobRecord { return c.cloneJobList(&c.jobs.active) }

// QueuedJobs returns the jobs that wait for admission and are eligible for it, in
// the order of submission.
func (c *FSM) QueuedJobs() []*api.JobRecord { return c.cloneJobList(&c.jobs.queued) }

// QueueLen returns the number of jobs that wait for admission and are eligible
// for it.
func (c *FSM) QueueLen() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.jobs.queued)
}

// JobQueueRevision returns a counter that increases whenever the queue of jobs that
// wait for admission changes. Callers use it to detect changes without copying
// the queue.
func (c *FSM) JobQueueRevision() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.queueRevision
}

func (c *FSM) cloneJobList(l *sortedJobList) []*api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(*l)
}

// Apply implements raft.FSM. It applies one committed log entry, and then calls
// onChange. It returns an error only if the entry cannot be decoded.
func (c *FSM) Apply(l *raft.Log) any {
	entry := &api.Entry{}
	if err := proto.Unmarshal(l.Data, entry); err != nil {
		return fmt.Errorf("log entry %d: %w", l.Index, err)
	}
	failpoint.Pass(failpoint.BeforeCommit)
	c.applyMu.Lock()
	defer c.applyMu.Unlock()
	c.mu.Lock()
	change := c.applyEntry(entry)
	c.updateSweeps(entry.UnixNanos)
	c.autoAdmitJobUnderLogVersion1()
	c.updateJobSuspendedTimes(entry.UnixNanos)
	change.RaftIndex, change.UpdatedJobs = l.Index, c.jobs.takeChanged()
	c.mu.Unlock()
	failpoint.Pass(failpoint.AfterCommit)
	c.onChange(change)
	return nil
}

// WaitForOnChangeCallback blocks until the onChange callback has returned for the log
// entry that is being applied, if there is one. Afterwards, onChange has been
// told of every entry whose effect the caller has already read from the FSM.
func (c *FSM) WaitForOnChangeCallback() {
	c.applyMu.Lock()
	defer c.applyMu.Unlock()
}

func (c *FSM) applyEntry(e *api.Entry) (change Change) {
	switch b := e.Body.(type) {
	case *api.Entry_ClusterBegin:
		c.setClusterUID(b.ClusterBegin)
	case *api.Entry_ClusterUpgrade:
		c.state.Version = max(c.state.Version, b.ClusterUpgrade.Version)
	case *api.Entry_KeysRevoke:
		c.state.Revocations = append(c.state.Revocations, b.KeysRevoke.List)
	case *api.Entry_TokensEnable:
		c.enableJoinTokens(b.TokensEnable)
	case *api.Entry_TokenPut:
		c.addOrRevokeJoinToken(b.TokenPut)
	case *api.Entry_TokenUse:
		c.redeemJoinToken(b.TokenUse)
	case *api.Entry_DataCommit:
		c.commitDataset(b.DataCommit, e.UnixNanos)
	case *api.Entry_DataDelete:
		c.deleteDatasetIfUnused(b.DataDelete)
	case *api.Entry_Retention:
		c.state.Retention, c.state.SuspendedRetention = b.Retention, nil
	case *api.Entry_DrainChange:
		c.changeDrains(b.DrainChange, e.By, e.UnixNanos)
	case *api.Entry_JobSubmit:
		c.submitJob(b.JobSubmit, nil, e.UnixNanos)
	case *api.Entry_SweepPart:
		c.addSweepSubmissionPart(b.SweepPart, e.UnixNanos)
	case *api.Entry_SweepCancel:
		c.cancelSweep(b.SweepCancel.Sweep, e.UnixNanos)
	case *api.Entry_JobAdmit:
		c.admitJob(b.JobAdmit)
	case *api.Entry_JobYield:
		c.preemptJob(b.JobYield)
	case *api.Entry_JobStart:
		c.startJob(b.JobStart, e.UnixNanos)
	case *api.Entry_StepCommit:
		change.CommittedLedgerRows = c.commitSteps(b.StepCommit, e.UnixNanos)
	case *api.Entry_CheckpointRecord:
		c.recordCheckpoint(b.CheckpointRecord)
	case *api.Entry_JobPause:
		c.pauseJob(b.JobPause)
	case *api.Entry_JobPaused:
		c.recordPauseStep(b.JobPaused)
	case *api.Entry_JobResume:
		c.resumeJob(b.JobResume)
	case *api.Entry_JobResumeFailed:
		c.resumeFailedJob(b.JobResumeFailed, e.UnixNanos)
	case *api.Entry_JobUpdate:
		c.updateJobScheduling(b.JobUpdate)
	case *api.Entry_JobRatesChange:
		c.changeRates(b.JobRatesChange)
	case *api.Entry_JobUnfamiliar:
		c.recordOutOfDistributionCount(b.JobUnfamiliar)
	case *api.Entry_JobCrossValidated:
		c.recordCrossValidationResult(b.JobCrossValidated, e.UnixNanos)
	case *api.Entry_JobLabel:
		c.updateJobTagsAndNotes(b.JobLabel)
	case *api.Entry_JobFinished:
		c.finishJob(b.JobFinished, e.UnixNanos)
	case *api.Entry_JobCancel:
		c.endJobAfterCheckpoint(b.JobCancel.Job, cancelledBy(e.By), e.UnixNanos)
	case *api.Entry_JobsCancel:
		c.cancelJobs(b.JobsCancel.Jobs, e.By, e.UnixNanos)
	case *api.Entry_JobFailed:
		c.failJob(b.JobFailed, e.UnixNanos)
	case *api.Entry_JobSuspect:
		c.endJobWithDisputedResult(b.JobSuspect, e.UnixNanos)
	case *api.Entry_JobEnd:
		c.completePendingJobEnd(b.JobEnd.Job, e.UnixNanos)
	case *api.Entry_WebhookSwitch:
		c.state.Webhook = b.WebhookSwitch.On
	case *api.Entry_WebhookDone:
		c.completeWebhookCall(b.WebhookDone)
	case *api.Entry_JobDelete:
		change.DeletedJobIDs = c.deleteJobs(b.JobDelete)
	}
	return change
}
