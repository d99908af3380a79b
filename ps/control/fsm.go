// Package control is the state machine that Raft replicates: which jobs there are,
// in which phase each is, and how many of its steps are committed. It holds no
// tensors.
//
// Every replica applies the same entries in the same order, so applying one must
// give the same result everywhere: it reads no clock and no disk, and an entry that
// does not fit the state any more changes nothing.
//
// A pause takes three entries. JobPause stops the publication of gradients. JobPaused names
// the step at which everything is committed. The CheckpointRecord of that step frees the
// job's memory. A job that yields to another and a trial at a rung stop in the same way. So
// does a job that is cancelled, or that fails because of its workers: JobEnd ends it when
// its state is saved or the time for that has run out (ending.go).
//
// The log says which jobs are active, because all replicas must keep the states of the same jobs.
// It does not say which workers they have. So workers move between jobs without a disk write, and
// their hello messages tell a new leader where they are.
//
// If a data set is deleted while a job on it is submitted, the entry that comes second is refused.
package control

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/system/failpoint"
	"convoy/job"
)

// FSM is the Raft FSM. Its methods may be called from any goroutine. Callers must not change
// the records that it returns, and it does not change them either: see table.
type FSM struct {
	Mutations Mutations

	applyMu sync.Mutex // held from an entry's change until watch has been told

	mu       sync.Mutex
	state    *api.Control // without jobs and sweeps
	jobs     jobTable
	sweeps   sweepTable
	onChange func(Change) // told of every entry; must not block
	// syncLedgers returns once all rows that watch was given are durable. A snapshot
	// waits for it, because Raft then deletes the entries that the rows came from.
	syncLedgers func() error
}

// Change is what one applied entry changed.
type Change struct {
	RaftIndex uint64           // the entry's Raft index; 0 if a snapshot replaced the whole state
	Jobs      []*api.JobRecord // the first one is the job that the entry names
	Rows      []*api.LedgerRow // the rows that the entry committed for that job
	Deleted   []string         // IDs of jobs
}

// New returns an FSM without jobs. See FSM for watch and settle.
func New(onChange func(Change), syncLedgers func() error) *FSM {
	return &FSM{state: &api.Control{}, jobs: newJobTable(), onChange: onChange, syncLedgers: syncLedgers}
}

// State returns the whole state.
func (c *FSM) State() *api.Control {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := proto.CloneOf(c.state)
	state.Jobs = slices.Clone(c.jobs.all)
	state.Sweeps, state.SweepParts = slices.Clone(c.sweeps.all), slices.Clone(c.sweeps.pendingSubmissionParts)
	return state
}

// UID identifies the cluster; "" until its first leader has chosen it.
func (c *FSM) UID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Uid
}

// Revocations returns the lists of revoked keys.
func (c *FSM) Revocations() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.state.Revocations)
}

// Job returns a job's record, nil if there is no such job.
func (c *FSM) Job(jobID string) *api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.find(jobID)
}

// Recipe returns the recipe of a job's record. Callers must not change its slices.
func (c *FSM) Recipe(r *api.JobRecord) (job.Recipe, error) {
	c.mu.Lock()
	recipe := c.jobs.recipeOf(r)
	c.mu.Unlock()
	return recipe()
}

// Jobs returns all records in the order of submission.
func (c *FSM) Jobs() []*api.JobRecord { return c.cloneJobList(&c.jobs.all) }

// Active returns the jobs whose states the replicas keep in memory, in that order.
func (c *FSM) Active() []*api.JobRecord { return c.cloneJobList(&c.jobs.active) }

// Queue returns the jobs that may be admitted, in that order.
func (c *FSM) Queue() []*api.JobRecord { return c.cloneJobList(&c.jobs.queued) }

// QueueLen is the length of Queue.
func (c *FSM) QueueLen() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.jobs.queued)
}

// QueueChanges grows whenever Queue has another answer.
func (c *FSM) QueueChanges() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.queueRevision
}

func (c *FSM) cloneJobList(l *sortedJobList) []*api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(*l)
}

// Apply carries out a committed entry.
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
	c.updateIdleTimes(entry.UnixNanos)
	change.RaftIndex, change.Jobs = l.Index, c.jobs.takeChanged()
	c.mu.Unlock()
	failpoint.Pass(failpoint.AfterCommit)
	c.onChange(change)
	return nil
}

// AwaitOnChange returns once watch has been told of every change that a reader can have seen.
func (c *FSM) AwaitOnChange() {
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
		c.enableTokens(b.TokensEnable)
	case *api.Entry_TokenPut:
		c.putToken(b.TokenPut)
	case *api.Entry_TokenUse:
		c.useToken(b.TokenUse)
	case *api.Entry_DataCommit:
		c.commitDataset(b.DataCommit, e.UnixNanos)
	case *api.Entry_DataDelete:
		c.deleteDatasetIfUnused(b.DataDelete)
	case *api.Entry_Retention:
		c.state.Retention = b.Retention
	case *api.Entry_JobSubmit:
		c.submitJob(b.JobSubmit, nil, e.UnixNanos)
	case *api.Entry_SweepPart:
		c.addSweepPart(b.SweepPart, e.UnixNanos)
	case *api.Entry_SweepCancel:
		c.cancelSweep(b.SweepCancel.Sweep, e.UnixNanos)
	case *api.Entry_JobAdmit:
		c.admitJob(b.JobAdmit)
	case *api.Entry_JobYield:
		c.preemptJob(b.JobYield)
	case *api.Entry_JobStart:
		c.startJob(b.JobStart, e.UnixNanos)
	case *api.Entry_StepCommit:
		change.Rows = c.commitSteps(b.StepCommit, e.UnixNanos)
	case *api.Entry_CheckpointRecord:
		c.recordCheckpoint(b.CheckpointRecord)
	case *api.Entry_JobPause:
		c.pauseJob(b.JobPause)
	case *api.Entry_JobPaused:
		c.recordPauseStep(b.JobPaused)
	case *api.Entry_JobResume:
		c.resumeJob(b.JobResume)
	case *api.Entry_JobUnfamiliar:
		c.recordOutOfDistributionCount(b.JobUnfamiliar)
	case *api.Entry_JobCrossValidated:
		c.recordCrossValidation(b.JobCrossValidated, e.UnixNanos)
	case *api.Entry_JobLabel:
		c.updateLabels(b.JobLabel)
	case *api.Entry_JobFinished:
		c.finishJob(b.JobFinished, e.UnixNanos)
	case *api.Entry_JobCancel:
		c.endJobAfterCheckpoint(b.JobCancel.Job, &api.Ending{Phase: api.Phase_PHASE_CANCELLED, Reason: "cancelled by " + cmp.Or(e.By, "a user")}, e.UnixNanos)
	case *api.Entry_JobFailed:
		c.failJob(b.JobFailed, e.UnixNanos)
	case *api.Entry_JobSuspect:
		c.endJobWithDisputedResult(b.JobSuspect, e.UnixNanos)
	case *api.Entry_JobEnd:
		c.completePendingJobEnd(b.JobEnd.Job, e.UnixNanos)
	case *api.Entry_JobLosses:
		c.recordLostWorkers(b.JobLosses)
	case *api.Entry_WebhookSwitch:
		c.state.Webhook = b.WebhookSwitch.On
	case *api.Entry_WebhookDone:
		c.completeWebhookCall(b.WebhookDone.Job)
	case *api.Entry_JobDelete:
		change.Deleted = c.deleteJobs(b.JobDelete)
	}
	return change
}
