package control

import (
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// RetentionKeepTag is the job tag that exempts a job from automatic deletion by the
// retention policy.
const RetentionKeepTag = "keep"

// A tombstone is an 8-byte hash of the job ID or the submission request ID of a
// deleted job. The FSM keeps tombstones forever. So no ID is used twice, and a
// replica can tell a deleted job from a job whose submission it has not applied
// yet.
type tombstone [8]byte

func tombstoneOf(prefix, id string) tombstone {
	sum := sha256.Sum256([]byte(prefix + " " + id))
	return tombstone(sum[:])
}

// jobIDTombstonePrefix and requestIDTombstonePrefix are the prefixes that are hashed with
// an ID to form its tombstone, so that a job ID and an equal request ID get
// different tombstones.
const jobIDTombstonePrefix, requestIDTombstonePrefix = "job", "request"

func (c *FSM) addTombstone(prefix, id string) {
	if t := tombstoneOf(prefix, id); id != "" {
		c.state.Tombstones = append(c.state.Tombstones, t[:]...)
		c.jobs.tombstones[t] = true
	}
}

func (c *FSM) hasTombstone(prefix, id string) bool {
	return len(c.jobs.tombstones) > 0 && c.jobs.tombstones[tombstoneOf(prefix, id)]
}

// IsJobDeleted reports whether the job with this ID once existed and has been
// deleted. It returns false for an unknown ID.
func (c *FSM) IsJobDeleted(jobID string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.find(jobID) == nil && c.hasTombstone(jobIDTombstonePrefix, jobID)
}

// JobIDForRequest returns the ID of the job that the submission with requestID
// created, which lets a retried submission find its job. The ID is "" if no
// such job exists, and deleted is true if the job existed but has been deleted.
func (c *FSM) JobIDForRequest(requestID string) (jobID string, deleted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.jobIDByRequestID[requestID], c.hasTombstone(requestIDTombstonePrefix, requestID)
}

// canSubmit reports whether the FSM may accept a job submission. The job ID
// must be unused, the request ID must not be that of a deleted job, and the
// job's dataset, starting weights and teacher model must not have been deleted.
func (c *FSM) canSubmit(s *api.JobSubmit) bool {
	set, startWeights, teacher := inputManifestDigests(s)
	isNew := c.jobs.find(s.Job) == nil && !c.hasTombstone(jobIDTombstonePrefix, s.Job) && !c.hasTombstone(requestIDTombstonePrefix, s.RequestId)
	inputDeleted := c.state.Sets[set].GetDeleted() || c.state.Sets[startWeights].GetDeleted() || c.state.Sets[teacher].GetDeleted()
	return isNew && !inputDeleted
}

// IsJobDeletable reports whether a job may be deleted: the job has ended, and so has
// the hyperparameter sweep or cross-validation that it belongs to, if any.
func (c *FSM) IsJobDeletable(r *api.JobRecord) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isJobDeletableLocked(r)
}

func (c *FSM) isJobDeletableLocked(r *api.JobRecord) bool {
	if r == nil || !r.Phase.Ended() && !c.Mutations.DeleteUnfinishedJobs {
		return false
	}
	neededBySweep := c.isTrialOfUnfinishedSweep(r) && !c.Mutations.DeleteTrialsOfUnfinishedSweep
	return !neededBySweep && !c.isFoldOfUnfinishedParent(r)
}

// HasKeepTag reports whether a job has the tag RetentionKeepTag, which exempts it from
// deletion by the retention policy.
func HasKeepTag(r *api.JobRecord) bool { return slices.Contains(r.GetTags(), RetentionKeepTag) }

// RetentionPolicy returns the cluster's policy for deleting old jobs and datasets
// automatically, or nil if none was ever set.
func (c *FSM) RetentionPolicy() *api.Retention {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Retention
}

// SuspendedRetentionPolicy returns the policy that the cluster's backup had, or
// nil. It deletes nothing, and is dropped when an admin sets a policy. The caller
// must not change the result.
func (c *FSM) SuspendedRetentionPolicy() *api.Retention {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.SuspendedRetention
}

// isStaleRetentionPolicy reports whether a deletion was proposed under a
// retention policy that has been changed since. policy is nil for a deletion
// that a user requested, which is never stale.
func (c *FSM) isStaleRetentionPolicy(policy *api.Retention) bool {
	return policy != nil && !proto.Equal(policy, c.state.Retention)
}

// deleteJobs applies a JobDelete entry: it removes those of the listed jobs
// that may be deleted, leaves tombstones for them, and returns their IDs. It
// also removes the sweeps and stored blobs that only those jobs used.
func (c *FSM) deleteJobs(d *api.JobDelete) (deleted []string) {
	if c.isStaleRetentionPolicy(d.Policy) {
		return nil
	}
	var records []*api.JobRecord
	for _, id := range d.Jobs {
		r := c.jobs.find(id)
		protectedByTag := d.Policy != nil && HasKeepTag(r)
		if c.isJobDeletableLocked(r) && !c.hasTombstone(jobIDTombstonePrefix, id) && !protectedByTag {
			c.addTombstone(jobIDTombstonePrefix, id)
			c.addTombstone(requestIDTombstonePrefix, r.Submit.RequestId)
			records, deleted = append(records, r), append(deleted, id)
		}
	}
	c.jobs.remove(records)
	for _, r := range records {
		c.deleteSweepIfEmpty(r)
	}
	c.releaseDatasetsOfDeletedJobs(records)
	return deleted
}
