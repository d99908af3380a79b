package control

import (
	"cmp"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/job"
)

// jobTable has the records of the jobs. An entry replaces a record with a changed copy, so lists
// and snapshots copy only pointers, and readers need no lock.
type jobTable struct {
	byID                   map[string]*api.JobRecord
	jobIDByRequestID       map[string]string // IDs of jobs
	tombstones             map[tombstone]bool
	all, active, queued    sortedJobList
	awaitingFoldEvaluation sortedJobList
	recipesByJob           map[string]recipeFunc // of the active jobs, by ID
	queueRevision          uint64
	changedByCurrentEntry  []*api.JobRecord // by the entry that is being applied
}

func newJobTable() jobTable {
	return jobTable{byID: map[string]*api.JobRecord{}, jobIDByRequestID: map[string]string{}, tombstones: map[tombstone]bool{}, recipesByJob: map[string]recipeFunc{}}
}

// find returns a record to read, or nil.
func (t *jobTable) find(jobID string) *api.JobRecord { return t.byID[jobID] }

// cloneForUpdate returns a copy of a record to change and put, or nil.
func (t *jobTable) cloneForUpdate(jobID string) *api.JobRecord { return proto.CloneOf(t.byID[jobID]) }

// put adds or replaces a record.
func (t *jobTable) put(r *api.JobRecord) {
	if i := slices.Index(t.changedByCurrentEntry, t.byID[r.Submit.Job]); i >= 0 {
		t.changedByCurrentEntry[i] = r
	} else {
		t.changedByCurrentEntry = append(t.changedByCurrentEntry, r)
	}
	t.updateIndexes(r)
}

func (t *jobTable) updateIndexes(r *api.JobRecord) {
	if r.DataSet == "" { // it is new, or from a snapshot of version 1
		r.DataSet, r.StartSet, r.TeacherSet = recipeManifests(r.Submit)
	}
	t.byID[r.Submit.Job] = r
	t.jobIDByRequestID[r.Submit.RequestId] = r.Submit.Job
	t.all.putOrRemove(r, true)
	t.active.putOrRemove(r, r.Active)
	t.awaitingFoldEvaluation.putOrRemove(r, needsFoldEvaluation(r))
	if r.Active {
		t.recipesByJob[r.Submit.Job] = t.recipeOf(r)
	} else {
		delete(t.recipesByJob, r.Submit.Job)
	}
	if t.queued.putOrRemove(r, isAdmissible(r)) {
		t.queueRevision++
	}
}

// recipeFunc returns a job's recipe. Callers share its slices, and must not change them.
type recipeFunc func() (job.Recipe, error)

// recipeOf parses the recipe of an active job only once. Every commit and every status needs it,
// and parsing builds the list of the network's layers several times.
func (t *jobTable) recipeOf(r *api.JobRecord) recipeFunc {
	if known := t.recipesByJob[r.Submit.Job]; known != nil {
		return known
	}
	canonical := r.Submit.Recipe
	return sync.OnceValues(func() (job.Recipe, error) { return job.ParseRecipe(canonical) })
}

// remove drops jobs that have ended, in one pass over the list.
func (t *jobTable) remove(records []*api.JobRecord) {
	gone := make(map[*api.JobRecord]bool, len(records))
	for _, r := range records {
		gone[r] = true
		t.awaitingFoldEvaluation.putOrRemove(r, false)
		delete(t.byID, r.Submit.Job)
		delete(t.jobIDByRequestID, r.Submit.RequestId)
	}
	t.all = slices.DeleteFunc(t.all, func(r *api.JobRecord) bool { return gone[r] })
}

// takeChanged returns the records that were put since the last call.
func (t *jobTable) takeChanged() (changed []*api.JobRecord) {
	changed, t.changedByCurrentEntry = t.changedByCurrentEntry, nil
	return changed
}

// sortedJobList has records in the order of their numbers.
type sortedJobList []*api.JobRecord

// putOrRemove puts a record into the list or takes it out, and reports whether that changed the list.
func (l *sortedJobList) putOrRemove(r *api.JobRecord, belongs bool) bool {
	i, found := slices.BinarySearchFunc(*l, r.Number, func(r *api.JobRecord, n uint64) int { return cmp.Compare(r.Number, n) })
	switch {
	case found && belongs:
		(*l)[i] = r
	case found:
		*l = slices.Delete(*l, i, i+1)
	case belongs:
		*l = slices.Insert(*l, i, r)
	}
	return found || belongs
}
