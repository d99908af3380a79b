package control

import (
	"bytes"
	"encoding/hex"
	"encoding/json"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/job"
)

// A cross-validation is the job of its final model, and perhaps a job for each fold. From FoldsVersion on,
// the folds pause, resume and end with their job, and the job finishes only when a majority has the
// result. So whatever protects an unfinished job also protects the data and the models that the result needs.

// crossValidates reports whether a job has folds to train.
func crossValidates(s *api.JobSubmit) bool {
	var r job.Recipe
	return bytes.Contains(s.Recipe, []byte(`"folds"`)) && json.Unmarshal(s.Recipe, &r) == nil && r.CrossValidates()
}

// lacksResult reports whether a job's model is trained, and its folds have neither a result nor a problem.
// That includes the jobs that earlier releases have finished.
func lacksResult(r *api.JobRecord) bool {
	waits := r.Trained && r.Phase == api.Phase_PHASE_QUEUED
	return (waits || r.Phase == api.Phase_PHASE_FINISHED) && r.CrossValidation == nil && crossValidates(r.Submit)
}

// Unevaluated returns the jobs whose folds are to be evaluated once they have ended, in the order of
// submission.
func (c *FSM) Unevaluated() []*api.JobRecord { return c.copyOf(&c.jobs.unevaluated) }

// Folds returns the jobs that train the folds of a job, as far as the log has them.
func (c *FSM) Folds(id string) []*api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.folds(id)
}

func (c *FSM) folds(id string) (all []*api.JobRecord) {
	for fold := range job.MaxFolds {
		if r := c.jobs.find(job.FoldID(id, fold)); r != nil {
			all = append(all, r)
		}
	}
	return all
}

// FoldOf returns the job whose fold the job id trains. It is nil for other jobs, and for a fold that an
// abandoned submission has left behind.
func (c *FSM) FoldOf(id string) *api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.find(rundir.FoldOf(id))
}

// followers returns the folds that follow a decision about their job.
func (c *FSM) followers(id string) []*api.JobRecord {
	if c.state.Version < FoldsVersion {
		return nil
	}
	return c.folds(id)
}

// endFolds cancels the folds of a job that ends without a result. Their states are of no use, so they
// are not saved.
func (c *FSM) endFolds(id string, now int64) {
	for _, fold := range c.followers(id) {
		c.end(fold.Submit.Job, &api.Ending{Phase: api.Phase_PHASE_CANCELLED, Reason: "job " + id + " has ended"}, now)
	}
}

// foldIsNeeded reports whether r trains a fold of a job that has not ended.
func (c *FSM) foldIsNeeded(r *api.JobRecord) bool {
	of := c.jobs.find(rundir.FoldOf(r.Submit.Job))
	return of.GetAwaitsFolds() && !of.Phase.Ended()
}

// awaitResult takes a job whose model is trained out of memory.
func awaitResult(r *api.JobRecord) {
	phase := api.Phase_PHASE_QUEUED
	if r.Phase == api.Phase_PHASE_PAUSING {
		phase = api.Phase_PHASE_PAUSED
	}
	r.Trained = true
	deactivate(r, phase)
}

func (c *FSM) crossValidated(e *api.JobCrossValidated, now int64) {
	r := c.jobs.draft(e.Job)
	waits := r.GetTrained() && !r.Phase.Ended()
	if !waits && r.GetPhase() != api.Phase_PHASE_FINISHED || r.CrossValidation.GetManifest() != "" || e.Result == nil {
		return
	}
	if e.Result.Problem == "" {
		sum := e.Predictions.GetManifestDigest()
		if len(sum) == 0 || hex.EncodeToString(sum) != e.Result.Manifest {
			return
		}
		if c.commitSet(e.Predictions, now); c.manifestIndex(sum) < 0 { // an equal job was deleted meanwhile
			return
		}
	}
	r.CrossValidation = e.Result
	if !waits {
		c.jobs.index(r) // not a Change: the replica would log the job's end again
		return
	}
	c.jobs.put(r)
	c.end(e.Job, &api.Ending{Phase: api.Phase_PHASE_FINISHED}, now)
}

// ownSets returns the manifests of the sets that a job's deletion frees, unless another job uses them:
// its blobs, and a fold's copy of the data.
func (c *FSM) ownSets(r *api.JobRecord) []string {
	if c.state.Version >= FoldsVersion && rundir.IsFold(r.Submit.Job) {
		return SetsOf(r)
	}
	return BlobsOf(r)
}
