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
const ofJob, ofRequest = "job", "request"

func (c *FSM) bury(kind, id string) {
	if t := tombstoneOf(kind, id); id != "" {
		c.state.Tombstones = append(c.state.Tombstones, t[:]...)
		c.jobs.buried[t] = true
	}
}

func (c *FSM) buried(kind, id string) bool {
	return len(c.jobs.buried) > 0 && c.jobs.buried[tombstoneOf(kind, id)]
}

// Deleted reports whether a job was deleted.
func (c *FSM) Deleted(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.find(id) == nil && c.buried(ofJob, id)
}

// Requested returns the ID of the job that a request submitted, "" if there is none.
func (c *FSM) Requested(requestID string) (id string, deleted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.byRequest[requestID], c.buried(ofRequest, requestID)
}

// acceptable reports whether a job is new, and its data has not been deleted.
func (c *FSM) acceptable(s *api.JobSubmit) bool {
	set, start, teacher := setsOf(s)
	return c.jobs.find(s.Job) == nil && !c.buried(ofJob, s.Job) && !c.buried(ofRequest, s.RequestId) &&
		!c.state.Sets[set].GetDeleted() && !c.state.Sets[start].GetDeleted() && !c.state.Sets[teacher].GetDeleted()
}

// Deletable reports whether a job has ended, and its sweep or cross-validation too.
func (c *FSM) Deletable(r *api.JobRecord) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deletable(r)
}

func (c *FSM) deletable(r *api.JobRecord) bool {
	return r != nil && (r.Phase.Ended() || c.Mutations.DeleteRunning) && (!c.sweepNeeds(r) || c.Mutations.DeleteTrials) && !c.foldIsNeeded(r)
}

// Kept reports whether a job has KeepTag.
func Kept(r *api.JobRecord) bool { return slices.Contains(r.GetTags(), KeepTag) }

// Retention returns the policy, nil if none was ever set.
func (c *FSM) Retention() *api.Retention {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Retention
}

// revoked reports whether a deletion follows from a policy that has changed since.
func (c *FSM) revoked(policy *api.Retention) bool {
	return policy != nil && !proto.Equal(policy, c.state.Retention)
}

// deleteJobs removes the jobs that are deletable, and returns their IDs.
func (c *FSM) deleteJobs(d *api.JobDelete) (deleted []string) {
	if c.revoked(d.Policy) {
		return nil
	}
	var records []*api.JobRecord
	for _, id := range d.Jobs {
		if r := c.jobs.find(id); c.deletable(r) && !c.buried(ofJob, id) && (d.Policy == nil || !Kept(r)) {
			c.bury(ofJob, id)
			c.bury(ofRequest, r.Submit.RequestId)
			records, deleted = append(records, r), append(deleted, id)
		}
	}
	c.jobs.remove(records)
	for _, r := range records {
		c.trialDeleted(r)
	}
	c.releaseSets(records)
	return deleted
}
