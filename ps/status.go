package ps

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/target"
	"convoy/job"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// statusReporter builds the cluster status, the job statuses and the cluster
// metrics for users, from this replica's point of view. It is safe for
// concurrent use, because it reads job and worker state only through the event
// loop or from an immutable snapshot.
type statusReporter struct {
	cfg         Config
	loop        *eventLoop
	node        *raftnode.Node
	control     *control.FSM
	members     *memberList
	leadership  *leadership
	registry    *workerRegistry
	jobs        *jobManager
	classNames  *classNameCache
	peerMonitor *peerMonitor

	// latestProgress is the most recent snapshot of the jobs' live progress.
	// The event loop replaces it after each change, and it is never nil.
	latestProgress atomic.Pointer[jobProgressSnapshot]
}

// Jobs returns the FSM's records of all jobs, in the order of submission.
func (s *statusReporter) Jobs() []*api.JobRecord { return s.control.Jobs() }

// Job returns the status of the job with the given ID, or false if there is no
// such job.
func (s *statusReporter) Job(jobID string) (*api.JobStatus, bool) {
	if record := s.control.Job(jobID); record != nil {
		return s.JobStatusOf(record), true
	}
	return nil, false
}

// JobStatusOf returns a job's status for users. It combines the job's committed
// record from the Raft log with the job's live, uncommitted progress on this
// replica.
func (s *statusReporter) JobStatusOf(record *api.JobRecord) *api.JobStatus {
	stateDigest, digestStep := record.StateDigest()
	j := &api.JobStatus{
		Job: record.Submit.Job, Name: record.Submit.Name, Phase: record.Phase, Reason: record.Reason, Cause: control.TerminalStatusOf(record).GetCause(),
		Recipe: string(record.Submit.Recipe), JobFile: string(record.Submit.JobFile),
		Step: record.Committed, Committed: record.Committed,
		HasTrainLoss: record.HasTrainLoss, TrainLoss: record.TrainLoss,
		HasTest: record.HasTest, TestLoss: record.TestLoss, TestAccuracy: record.TestAccuracy, TestTop5: record.TestTop5, Validation: record.Validation,
		TestMeasured: record.TestMeasured, Copies: record.Submit.Copies, Course: record.Course, AspectRatios: record.Submit.AspectRatios,
		WorkersUsed: maps.Clone(record.WorkersUsed), DigestStep: digestStep,
		SubmittedUnixNanos: record.SubmittedUnixNanos, StartedUnixNanos: record.StartedUnixNanos, EndedUnixNanos: record.EndedUnixNanos,
		CheckpointStep: record.Checkpoint.GetStep(), CheckpointSha256: hex.EncodeToString(record.Checkpoint.GetSha256()),
		Digest: hex.EncodeToString(stateDigest), Turn: record.Turn, Tags: record.Tags, Notes: record.Notes, Unfamiliar: record.Unfamiliar,
		Priority: record.Submit.Priority, Owner: record.Submit.Owner, Sweep: record.Submit.Sweep, DataWarnings: record.Submit.DataWarnings,
		WorkersMax: record.Submit.WorkersMax, UpdateTurn: record.UpdateTurn, ResumedFailures: record.ResumedFailures,
		FoldOf: s.control.ParentJobOfFold(record.Submit.Job).GetSubmit().GetJob(), Best: record.Best, BestSha256: hex.EncodeToString(record.BestCheckpoint.GetSha256()),
	}
	recipe, err := s.control.Recipe(record)
	if err != nil {
		j.Reason = err.Error()
		return j
	}
	seq := control.StepSequenceWithEarlyStop(record, recipe.Sequence())
	// The end that stop_after names is planned, so no evaluation has chosen it.
	stopsAsPlanned := seq.Stop > 0 && seq.Overall(seq.Stop) == recipe.StopAfter*seq.PerEpoch()
	j.StoppedEarly = seq.Stop > 0 && !stopsAsPlanned
	// The stored recipe is canonical JSON, so its digest is the recipe's
	// hash without another encoding.
	j.RecipeHash = digest.Of(record.Submit.Recipe).String()
	j.Steps, j.Epochs = uint64(seq.Len()), uint32(seq.Epochs)
	j.TrainingStepsTotal = uint64(seq.BatchesBefore(int(j.Steps)))
	switch now := s.latestProgress.Load(); {
	case record.Phase == api.Phase_PHASE_FINISHED:
		// A finished job's total is its number of committed steps. That can be
		// less than planned: a trial that its hyperparameter sweep has pruned
		// skips the final test evaluation.
		j.Steps, j.Reason = record.Committed, finishedJobStatusText(record, recipe, stopsAsPlanned)
	case record.Phase == api.Phase_PHASE_CANCELLED && record.Checkpoint.GetStep() < min(record.Committed, uint64(seq.ModelStep())):
		j.Reason += fmt.Sprintf("; the steps after step %d were not saved", record.Checkpoint.GetStep())
	case record.Phase == api.Phase_PHASE_PAUSED:
		j.Reason = fmt.Sprintf("paused: `coordinator job resume %s` lets it go on", j.Job)
	case record.Phase == api.Phase_PHASE_QUEUED && control.TrialWaitsAtRung(record):
		j.Reason = s.control.RungWaitReason(record)
	case record.Phase == api.Phase_PHASE_QUEUED && !record.Active:
		j.Reason = cmp.Or(now.waitReasonByJob[j.Job], s.defaultQueueWaitReason())
	case now.progressByJob[j.Job] != nil && !record.Phase.Ended():
		now.progressByJob[j.Job].applyToStatus(j)
	}
	// A job that was just admitted is still in the queued phase, and its
	// state machine may not report a reason for waiting yet.
	if record.Phase == api.Phase_PHASE_QUEUED {
		j.Reason = cmp.Or(j.Reason, "starting")
	}
	if !record.Phase.Ended() && s.leadership.IsLeader() && !s.control.LogVersionAtLeast(api.MinLogVersion) {
		j.Reason = "waiting, because " + s.leadership.logUpgradeObstacle()
	}
	if !record.Phase.Ended() {
		j.Place = uint32(slices.Index(s.latestProgress.Load().nextQueuedJobIDs, j.Job) + 1)
	}
	if recipe.CrossValidates() {
		mergeFoldJobsIntoStatus(j, record, s.control.FoldJobs(j.Job))
	}
	top5 := recipe.Data.Classes > 5 && recipe.Data.Kind().Has(target.Ranking)
	j.HasTestTop5, j.HasValidationTop5 = j.HasTest && top5, j.Validation != nil && top5
	j.ClassNames = s.classNames.lookup(recipe.Data, slices.Concat(j.Validation.GetMeasured().Classes(), j.TestMeasured.Classes(), j.CrossValidation.GetMeasured().Classes()))
	if j.Step > 0 {
		j.Epoch = uint32(seq.At(int(j.Step)-1).Epoch) + 1
	}
	j.TrainingSteps = uint64(seq.BatchesBefore(int(j.Step)))
	if took := time.Duration(j.EndedUnixNanos - record.StartedUnixNanos - record.IdleNanos); j.EndedUnixNanos > 0 && record.StartedUnixNanos > 0 && took > 0 {
		j.ImagesPerSecond = float64(imagesBeforeStep(seq, int(j.Step))) / took.Seconds()
	}
	return j
}

// defaultQueueWaitReason returns the status text for a queued job for which the
// worker allocator has given no specific reason.
func (s *statusReporter) defaultQueueWaitReason() string {
	if active := oldestActiveJobID(s.control); active != "" {
		return fmt.Sprintf("waiting for its turn while job %s runs", active)
	}
	return "waiting for its turn"
}

// finishedJobStatusText returns the status text of a finished job. The text says
// whether a sweep pruned the job, whether the job stopped early, and whether
// its best checkpoint was lost. It is "" if none of those happened.
func finishedJobStatusText(r *api.JobRecord, recipe job.Recipe, stopsAsPlanned bool) string {
	var all []string
	stop := recipe.EarlyStop
	// A finished job has a reason only if its hyperparameter sweep pruned
	// it.
	if r.Reason != "" {
		all = append(all, r.Reason)
	} else if stopsAsPlanned {
		all = append(all, fmt.Sprintf("stopped after epoch %d of %d, as stop_after says", recipe.StopAfter, recipe.Epochs))
	} else if r.Standing.GetStopStep() > 0 {
		by := ""
		if stop.MinDelta > 0 {
			by = fmt.Sprint(" by more than ", stop.MinDelta)
		}
		all = append(all, fmt.Sprintf("stopped early: the %s %s has not improved%s since epoch %d", api.SplitOf(r.Validation), apitext.Words(stop.Metric), by, r.Standing.Improved.GetEpoch()))
	}
	if control.PendingBestCheckpointStep(r) > 0 {
		all = append(all, fmt.Sprintf("epoch %d was the best, but the coordinators that held it failed: submit the job again for its checkpoint", r.Standing.Best.Epoch))
	}
	return strings.Join(all, "; ")
}

// ClusterStatus returns the cluster status: the Raft leader and term, the workers, and
// one row for each replica. It queries every member over gRPC.
func (s *statusReporter) ClusterStatus(ctx context.Context) *api.ClusterStatus {
	c := &api.ClusterStatus{Cluster: s.cfg.ClusterName, ArithmeticVersion: job.ArithmeticVersion}
	// Omit the cluster's UID if this replica has no Raft address, because
	// no other coordinator can join such a cluster.
	if !s.node.IsStandalone() {
		c.Uid = s.members.clusterUID()
	}
	running := oldestActiveJobID(s.control)
	// The call fails if the replica is stopping or ctx ends. The status
	// then lacks the leader and the workers, but still lists the replicas.
	_ = s.loop.postAndWait(ctx, func() {
		c.Leader, c.Term = s.leadership.role.LeaderID, s.leadership.role.Term
		c.Workers = s.jobs.workerStatuses()
	})
	members := s.members.Members()
	if len(members) == 0 {
		members = []raftnode.Member{s.node.Self()}
	}
	c.Replicas = s.replicaStatuses(ctx, members, running, c.Leader)
	if c.Leader == s.cfg.ReplicaID {
		c.SurvivableFailures = new(uint32(survivableFailures(members, func(m raftnode.Member) bool {
			row := c.Replicas[slices.Index(members, m)]
			return row.Reachable && row.Stage == memberStageVoter && row.LagSeconds == 0
		})))
	}
	return c
}

// workerStatuses returns the workers' rows of the cluster status. It runs on the
// event loop.
func (j *jobManager) workerStatuses() []*api.WorkerStatus {
	all := j.registry.workerStatuses(j.assignedMicroBatches)
	hasRow := map[string]bool{}
	for _, w := range all {
		w.Machine = j.control.NameInDrains(w.Machine, w.FormerMachine)
		w.Health, w.Drain, hasRow[w.Machine] = j.dispatcher.WorkerHealth(w.Id), j.control.DrainOf(w.Machine), true
	}
	// A drain outlasts the machine's workers, and must stay visible.
	for _, drain := range j.control.Drains() {
		if !hasRow[drain.Machine] {
			all = append(all, &api.WorkerStatus{Id: drain.Machine, Machine: drain.Machine, Problem: "not connected", Drain: drain})
		}
	}
	return all
}

// ProcessMemoryLimit is the memory limit of one coordinator or worker process in the cluster.
type ProcessMemoryLimit struct {
	ID       string
	IsWorker bool
	// LimitBytes is the number of bytes that the process may use, or 0 if the
	// process reports no limit.
	LimitBytes int64
}

// MemoryLimits returns the memory limits of the coordinators that answer a status
// query, and of the workers that have sent a heartbeat recently.
func (s *statusReporter) MemoryLimits(ctx context.Context) []ProcessMemoryLimit {
	var all []ProcessMemoryLimit
	members := s.members.Members()
	for i, resp := range s.members.queryStatuses(ctx, members, &api.HeldRequest{}) {
		if resp != nil {
			all = append(all, ProcessMemoryLimit{ID: members[i].ID, LimitBytes: int64(resp.Memory)})
		}
	}
	// The error is ignored: a replica that is stopping reports no workers.
	_ = s.loop.postAndWait(ctx, func() { all = append(all, s.registry.memoryLimits()...) })
	return all
}

// oldestActiveJobID returns the ID of the active job that was submitted first,
// or "" if no job is active. The replicas' progress is compared by their steps
// in that job.
func oldestActiveJobID(c *control.FSM) string {
	if active := c.ActiveJobs(); len(active) > 0 {
		return active[0].Submit.Job
	}
	return ""
}
