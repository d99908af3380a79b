package control

import (
	"convoy/api"
	"convoy/cluster/ledger"
	"convoy/internal/jobkeys"
)

// Version is the newest version of the log. In version 1, one job is active at a time, and no entry
// says which. In versions 1 and 2, a job ends without saving its state, rows have no Measured, and
// checkpoints have no card. Version 4 adds tokens, the times of steps and a job's course, version 5
// data sets that lie at places, version 6 personal tokens, version 7 jobs in mixed precision and
// a course's lowest epoch, version 8 the rules of folds.go, and version 9 jobs with Muon.
// A replica ignores entries and fields
// that it does not know, and its state would differ from then on. So a cluster keeps its version until
// all members know the next one.
//
// A job key, layer or augmentation step that names a later version (job/log_version.go) raises Version to it.
var Version = max(FoldsVersion, jobkeys.NewestLogVersion())

const (
	// TokensVersion is the first version with tokens.
	TokensVersion = 4
	// PeopleVersion is the first version with personal tokens. The backups of all releases that
	// know it have the records of tokens and keys.
	PeopleVersion = 6
	// FoldsVersion is the first version that keeps the results of cross-validations.
	FoldsVersion = 8
	// SummedVersion is the first version whose leaders obey api.RequiredLogVersion.Summed.
	SummedVersion = 8
	// ModelCardFilesLogVersion is the first version whose cards have api.CardFacts.Files.
	ModelCardFilesLogVersion = 8
)

// HasLogVersion reports whether the log has reached a version.
func (c *FSM) HasLogVersion(version uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.state.Version, 1) >= version
}

// AllowsVersion1Peers reports whether processes of the release with version 1 may take part: until all
// coordinators are upgraded, and then while it is the turn of a job that this release accepted.
// Such a job runs alone.
func (c *FSM) AllowsVersion1Peers() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := c.jobs.active
	if len(next) == 0 {
		next = c.jobs.queued
	}
	nextJobIsVersion1 := len(next) > 0 && next[0].Submit.Needs == nil
	return c.state.Uid != "" && (c.state.Version < 2 || nextJobIsVersion1)
}

// RequiredLogVersion returns the version that the log must have before an entry is proposed.
func RequiredLogVersion(e *api.Entry) uint32 {
	m, part := e.ProtoReflect(), e.GetSweepPart()
	kind := m.WhichOneof(m.Descriptor().Oneofs().ByName("body"))
	version := uint32(1)
	switch {
	case e.GetJobCrossValidated() != nil:
		version = FoldsVersion
	case e.GetTokenPut().GetName() != "", e.GetTokenUse().GetUnlessOwner():
		version = PeopleVersion
	case e.GetDataCommit().GetPlace() != "":
		version = 5
	case e.GetTokensEnable() != nil: // the other entries about tokens come after it
		version = TokensVersion
	case kind != nil && kind.Number() > m.Descriptor().Fields().ByName("cluster_upgrade").Number():
		version = 2
	}
	for _, s := range part.GetJobs() {
		version = max(version, logVersionForJob(s, part.GetSweep().GetPlan()))
	}
	if s := e.GetJobSubmit(); s != nil {
		version = max(version, logVersionForJob(s, nil))
	}
	return version
}

// logVersionForJob returns the version that the log must have before a job is submitted. It leaves version 2
// to the leader, which asks Mixed whatever the job's keys are.
func logVersionForJob(s *api.JobSubmit, sweep *api.SweepPlan) uint32 {
	switch version := jobkeys.LogVersion(s.Recipe, s.JobFile); {
	case version > 2:
		return version
	case needsPerExampleMetrics(s, sweep):
		return 3
	}
	return 1
}

// newTrainingCurve returns the course of a new job, or nil if some replicas may not keep one.
func (c *FSM) newTrainingCurve() *api.Course {
	switch {
	case c.state.Version < 4:
		return nil
	case c.state.Version < 7:
		return &api.Course{}
	}
	return ledger.NewCourse()
}

func (c *FSM) setClusterUID(b *api.ClusterBegin) {
	if c.state.Uid == "" && c.state.Submitted == 0 {
		c.state.Version = max(c.state.Version, b.Version)
	}
	if c.state.Uid == "" || b.Recovered {
		c.state.Uid = b.Uid
	}
}

// autoAdmitJobUnderLogVersion1 is the rule of version 1: the job that runs is active, or else the oldest queued one.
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
