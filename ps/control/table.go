package control

import (
	"cmp"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/job"
)

// table has the records of the jobs. An entry replaces a record with a changed copy, so lists
// and snapshots copy only pointers, and readers need no lock.
type table struct {
	byID               map[string]*api.JobRecord
	byRequest          map[string]string // IDs of jobs
	buried             map[tombstone]bool
	all, active, queue list
	unevaluated        list
	recipes            map[string]recipeFunc // of the active jobs, by ID
	queueChanges       uint64
	changed            []*api.JobRecord // by the entry that is being applied
}

func newTable() table {
	return table{byID: map[string]*api.JobRecord{}, byRequest: map[string]string{}, buried: map[tombstone]bool{}, recipes: map[string]recipeFunc{}}
}

// find returns a record to read, or nil.
func (t *table) find(id string) *api.JobRecord { return t.byID[id] }

// draft returns a copy of a record to change and put, or nil.
func (t *table) draft(id string) *api.JobRecord { return proto.CloneOf(t.byID[id]) }

// put adds or replaces a record.
func (t *table) put(r *api.JobRecord) {
	if i := slices.Index(t.changed, t.byID[r.Submit.Job]); i >= 0 {
		t.changed[i] = r
	} else {
		t.changed = append(t.changed, r)
	}
	t.index(r)
}

func (t *table) index(r *api.JobRecord) {
	if r.DataSet == "" { // it is new, or from a snapshot of version 1
		r.DataSet, r.StartSet, r.TeacherSet = setsOf(r.Submit)
	}
	t.byID[r.Submit.Job] = r
	t.byRequest[r.Submit.RequestId] = r.Submit.Job
	t.all.set(r, true)
	t.active.set(r, r.Active)
	t.unevaluated.set(r, lacksResult(r))
	if r.Active {
		t.recipes[r.Submit.Job] = t.recipeOf(r)
	} else {
		delete(t.recipes, r.Submit.Job)
	}
	if t.queue.set(r, admissible(r)) {
		t.queueChanges++
	}
}

// recipeFunc returns a job's recipe. Callers share its slices, and must not change them.
type recipeFunc func() (job.Recipe, error)

// recipeOf parses the recipe of an active job only once. Every commit and every status needs it,
// and parsing builds the list of the network's layers several times.
func (t *table) recipeOf(r *api.JobRecord) recipeFunc {
	if known := t.recipes[r.Submit.Job]; known != nil {
		return known
	}
	canonical := r.Submit.Recipe
	return sync.OnceValues(func() (job.Recipe, error) { return job.ParseRecipe(canonical) })
}

// remove drops jobs that have ended, in one pass over the list.
func (t *table) remove(records []*api.JobRecord) {
	gone := make(map[*api.JobRecord]bool, len(records))
	for _, r := range records {
		gone[r] = true
		t.unevaluated.set(r, false)
		delete(t.byID, r.Submit.Job)
		delete(t.byRequest, r.Submit.RequestId)
	}
	t.all = slices.DeleteFunc(t.all, func(r *api.JobRecord) bool { return gone[r] })
}

// takeChanged returns the records that were put since the last call.
func (t *table) takeChanged() (changed []*api.JobRecord) {
	changed, t.changed = t.changed, nil
	return changed
}

// list has records in the order of their numbers.
type list []*api.JobRecord

// set puts a record into the list or takes it out, and reports whether that changed the list.
func (l *list) set(r *api.JobRecord, belongs bool) bool {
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
