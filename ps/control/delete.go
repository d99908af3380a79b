package control

import (
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// KeepTag protects a job from retention.
const KeepTag = "keep"

// A tombstone stands for the ID or the request ID of a deleted job, for ever. So no ID is
// used twice, and a replica can tell a deleted job from one that it has not heard of yet.
type tombstone [8]byte

func tombstoneOf(kind, id string) tombstone {
	sum := sha256.Sum256([]byte(kind + " " + id))
	return tombstone(sum[:])
}

// The kinds of tombstones.
const jobIDTombstone, requestIDTombstone = "job", "request"

func (c *FSM) addTombstone(kind, id string) {
	if t := tombstoneOf(kind, id); id != "" {
		c.state.Tombstones = append(c.state.Tombstones, t[:]...)
		c.jobs.tombstones[t] = true
	}
}

func (c *FSM) hasTombstone(kind, id string) bool {
	return len(c.jobs.tombstones) > 0 && c.jobs.tombstones[tombstoneOf(kind, id)]
}

// Deleted reports whether a job was deleted.
func (c *FSM) Deleted(jobID string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.find(jobID) == nil && c.hasTombstone(jobIDTombstone, jobID)
}

// Requested returns the ID of the job that a request submitted, "" if there is none.
func (c *FSM) Requested(requestID string) (jobID string, deleted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.jobIDByRequestID[requestID], c.hasTombstone(requestIDTombstone, requestID)
}

// canSubmit reports whether a job is new, and its data has not been deleted.
func (c *FSM) canSubmit(s *api.JobSubmit) bool {
	set, startWeights, teacher := recipeManifests(s)
	isNew := c.jobs.find(s.Job) == nil && !c.hasTombstone(jobIDTombstone, s.Job) && !c.hasTombstone(requestIDTombstone, s.RequestId)
	inputDeleted := c.state.Sets[set].GetDeleted() || c.state.Sets[startWeights].GetDeleted() || c.state.Sets[teacher].GetDeleted()
	return isNew && !inputDeleted
}

// Deletable reports whether a job has ended, and its sweep or cross-validation too.
func (c *FSM) Deletable(r *api.JobRecord) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isDeletable(r)
}

func (c *FSM) isDeletable(r *api.JobRecord) bool {
	if r == nil || !r.Phase.Ended() && !c.Mutations.DeleteRunning {
		return false
	}
	neededBySweep := c.isTrialOfUnfinishedSweep(r) && !c.Mutations.DeleteTrials
	return !neededBySweep && !c.isFoldOfUnfinishedJob(r)
}

// Kept reports whether a job has KeepTag.
func Kept(r *api.JobRecord) bool { return slices.Contains(r.GetTags(), KeepTag) }

// Retention returns the policy, nil if none was ever set.
func (c *FSM) Retention() *api.Retention {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Retention
}

// isStaleRetentionPolicy reports whether a deletion follows from a policy that has changed since.
func (c *FSM) isStaleRetentionPolicy(policy *api.Retention) bool {
	return policy != nil && !proto.Equal(policy, c.state.Retention)
}

// deleteJobs removes the jobs that are deletable, and returns their IDs.
func (c *FSM) deleteJobs(d *api.JobDelete) (deleted []string) {
	if c.isStaleRetentionPolicy(d.Policy) {
		return nil
	}
	var records []*api.JobRecord
	for _, id := range d.Jobs {
		r := c.jobs.find(id)
		protectedByTag := d.Policy != nil && Kept(r)
		if c.isDeletable(r) && !c.hasTombstone(jobIDTombstone, id) && !protectedByTag {
			c.addTombstone(jobIDTombstone, id)
			c.addTombstone(requestIDTombstone, r.Submit.RequestId)
			records, deleted = append(records, r), append(deleted, id)
		}
	}
	c.jobs.remove(records)
	for _, r := range records {
		c.deleteSweepIfEmpty(r)
	}
	c.releaseDatasets(records)
	return deleted
}
