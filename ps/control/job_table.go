package control

import (
	"cmp"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/job"
)

// jobTable stores the FSM's job records, with indexes by ID and by phase.
// FSM.mu guards the table. Records are copy-on-write: a log entry replaces a
// record with a changed copy. So lists and Raft snapshots copy only pointers,
// and a record can be read without a lock.
type jobTable struct {
	byID map[string]*api.JobRecord
	// jobIDByRequestID maps the request ID of each submission to the ID of the
	// job that it created, so that a retried submission finds the existing job.
	jobIDByRequestID       map[string]string
	tombstones             map[tombstone]bool
	all, active, queued    sortedJobList
	awaitingFoldEvaluation sortedJobList
	// recipesByJob caches the parsed recipe (the training configuration) of
	// each active job, by job ID.
	recipesByJob  map[string]lazyRecipe
	queueRevision uint64
	// changedByCurrentEntry collects the job records that the log entry being
	// applied has added or replaced.
	changedByCurrentEntry []*api.JobRecord
}

func newJobTable() jobTable {
	return jobTable{byID: map[string]*api.JobRecord{}, jobIDByRequestID: map[string]string{}, tombstones: map[tombstone]bool{}, recipesByJob: map[string]lazyRecipe{}}
}

// find returns a job's record, or nil if there is no such job. The caller must
// not change the record.
func (t *jobTable) find(jobID string) *api.JobRecord { return t.byID[jobID] }

// cloneForUpdate returns a deep copy of a job's record, or nil if there is no
// such job. The caller may change the copy and store it with put.
func (t *jobTable) cloneForUpdate(jobID string) *api.JobRecord { return proto.CloneOf(t.byID[jobID]) }

// put adds or replaces a job's record, updates the indexes, and lists the
// record among the changes of the log entry being applied.
func (t *jobTable) put(r *api.JobRecord) {
	if i := slices.Index(t.changedByCurrentEntry, t.byID[r.Submit.Job]); i >= 0 {
		t.changedByCurrentEntry[i] = r
	} else {
		t.changedByCurrentEntry = append(t.changedByCurrentEntry, r)
	}
	t.updateIndexes(r)
}

func (t *jobTable) updateIndexes(r *api.JobRecord) {
	// A new record, or one from a Raft snapshot of log version 1, does not
	// have its manifest digests yet. Copy them from the job's recipe.
	if r.DataSet == "" {
		r.DataSet, r.StartSet, r.TeacherSet = inputManifestDigests(r.Submit)
	}
	t.byID[r.Submit.Job] = r
	t.jobIDByRequestID[r.Submit.RequestId] = r.Submit.Job
	t.all.putOrRemove(r, true)
	t.active.putOrRemove(r, r.Active)
	t.awaitingFoldEvaluation.putOrRemove(r, needsFoldEvaluation(r))
	if r.Active {
		t.recipesByJob[r.Submit.Job] = t.lazyRecipeOf(r)
	} else {
		delete(t.recipesByJob, r.Submit.Job)
	}
	if t.queued.putOrRemove(r, isEligibleForAdmission(r)) {
		t.queueRevision++
	}
}

// lazyRecipe returns a job's parsed recipe (its training configuration), and
// parses it only at the first call. All callers share the result's slices, and
// must not change them.
type lazyRecipe func() (job.Recipe, error)

// lazyRecipeOf returns a function that parses the job's recipe. For an active job
// the function is cached, so the recipe is parsed only once. Every step commit
// and every status request needs the recipe, and parsing is slow, because it
// builds the list of the network's layers several times.
func (t *jobTable) lazyRecipeOf(r *api.JobRecord) lazyRecipe {
	if known := t.recipesByJob[r.Submit.Job]; known != nil {
		return known
	}
	canonical := r.Submit.Recipe
	return sync.OnceValues(func() (job.Recipe, error) { return job.ParseRecipe(canonical) })
}

// remove deletes the given job records from the table, in one pass over the
// list of all jobs. The jobs must have ended, because remove does not update
// the lists of active and queued jobs.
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

// takeChanged returns the job records that put has stored since the previous
// call, and resets that list.
func (t *jobTable) takeChanged() (changed []*api.JobRecord) {
	changed, t.changedByCurrentEntry = t.changedByCurrentEntry, nil
	return changed
}

// sortedJobList is a list of job records in the order of submission, that is,
// sorted by JobRecord.Number.
type sortedJobList []*api.JobRecord

// putOrRemove inserts or replaces the job's record in the list if belongs is
// true, and removes it otherwise. It reports whether the list has changed.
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
