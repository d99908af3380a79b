package control

import (
	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/job"
)

// MaxLogVersion is the newest format version of the Raft log that this release
// supports. A replica ignores entries and fields that it does not know, and its
// FSM would diverge from then on. So a cluster raises its log version only when
// all members support the new one.
//
//   - Version 1 runs one job at a time, and no entry says which.
//   - Version 2 admits jobs by log entries, so that several can be active.
//   - Version 3 saves a job's state before the job ends, and adds per-example
//     metrics (api.Measured) and model cards.
//   - Version 4 adds join tokens, the durations of steps, and each job's
//     training curve.
//   - Version 5 adds datasets that are read in place from a shared folder or
//     S3.
//   - Version 6 adds personal tokens.
//   - Version 7 adds mixed precision, and the lowest epoch of the training
//     curve.
//   - Version 8 adds the rules for cross-validation in folds.go.
//   - Version 9 adds the Muon optimizer.
//   - Version 10 adds drained machines, updates of a job's scheduling, the
//     cancellation of many jobs by one entry, resuming a failed job, and
//     changes of a paused job's learning rates.
//   - Version 11 adds the job key data.rules, and long lists of changes of the
//     learning rates (job.LoopLogVersion). Its drains are exact (api.Drain.Exact).
//
// The FSM keeps the rules of the old versions, because it replays stored logs. A
// cluster with such a log raises its version before it does anything else.
//
// A job key, layer or augmentation step that declares a later version
// (job/log_version.go) raises this value automatically.
var MaxLogVersion = max(api.MinLogVersion, job.NewestLogVersion())

const (
	// JoinTokensLogVersion is the first format version of the Raft log that supports
	// join tokens.
	JoinTokensLogVersion = 4
	// PersonalTokensLogVersion is the first format version of the Raft log that supports
	// personal tokens, which give one named user another TLS key. All releases
	// that support this version include the records of tokens and keys in their
	// backups.
	PersonalTokensLogVersion = 6
	// CrossValidationLogVersion is the first format version of the Raft log that records the
	// results of cross-validations, and ties fold jobs to their parent job.
	CrossValidationLogVersion = 8
	// CardImageFileFactsLogVersion is the first format version of the Raft log in
	// which model cards describe the dataset's image files
	// (api.CardFacts.Files).
	CardImageFileFactsLogVersion = 8
	// ShortSubmissionsLogVersion is the first format version of the Raft log whose
	// releases know the fields set and base_job of api.SubmitRequest.
	ShortSubmissionsLogVersion = 11
	// exactDrainsLogVersion is the first format version of the Raft log whose drains
	// tell apart all host names.
	exactDrainsLogVersion = 11
)

// LogVersionAtLeast reports whether the format version of the cluster's Raft log is
// at least version.
func (c *FSM) LogVersionAtLeast(version uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.state.Version, 1) >= version
}

// jobLogVersion is a variable so that a test can make up a newer job key.
var jobLogVersion = job.LogVersion

// RequiredLogVersion returns the format version that the Raft log must have
// reached before the leader may propose the entry e. A new kind of entry needs
// a case here.
func RequiredLogVersion(e *api.Entry) uint32 {
	var jobs []*api.JobSubmit
	switch b := e.Body.(type) {
	case *api.Entry_ClusterBegin, *api.Entry_ClusterUpgrade:
		return 0 // these entries set the version
	case *api.Entry_JobSubmit:
		jobs = []*api.JobSubmit{b.JobSubmit}
	case *api.Entry_SweepPart:
		jobs = b.SweepPart.Jobs
	case *api.Entry_JobRatesChange:
		return job.LoopLogVersion
	}
	version := uint32(api.MinLogVersion)
	for _, s := range jobs {
		version = max(version, jobLogVersion(s.Recipe, s.JobFile))
	}
	return version
}

// newTrainingCurve returns the empty training curve for a new job's record, in
// the form that the current log version allows. It returns nil below log
// version 4, because some replicas might not maintain a curve.
func (c *FSM) newTrainingCurve() *api.Course {
	switch {
	case c.state.Version < 4:
		return nil
	case c.state.Version < 7:
		return &api.Course{}
	}
	return ledger.NewTrainingCurve()
}

func (c *FSM) setClusterUID(b *api.ClusterBegin) {
	if c.state.Uid == "" && c.state.Submitted == 0 {
		c.state.Version = max(c.state.Version, b.Version)
	}
	if c.state.Uid == "" || b.Recovered {
		c.state.Uid = b.Uid
	}
}

// autoAdmitJobUnderLogVersion1 emulates the scheduling of log version 1, which
// has no admission entries. Only one job is active: the running job, or else
// the oldest queued job. The method does nothing in later log versions.
func (c *FSM) autoAdmitJobUnderLogVersion1() {
	if c.state.Version > 1 || len(c.jobs.queued) == 0 {
		return
	}
	next := c.jobs.queued[0]
	if len(c.jobs.active) > 0 {
		r := c.jobs.cloneForUpdate(c.jobs.active[0].Submit.Job)
		if r.Phase.Running() || r.Number < next.Number {
			return
		}
		deactivateJob(r, api.Phase_PHASE_QUEUED)
		c.jobs.put(r)
	}
	next = c.jobs.cloneForUpdate(next.Submit.Job)
	activateJob(next)
	c.jobs.put(next)
}
