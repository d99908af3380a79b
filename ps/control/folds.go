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

// isCrossValidation reports whether a job has folds to train.
func isCrossValidation(s *api.JobSubmit) bool {
	var r job.Recipe
	return bytes.Contains(s.Recipe, []byte(`"folds"`)) && json.Unmarshal(s.Recipe, &r) == nil && r.CrossValidates()
}

// needsFoldEvaluation reports whether a job's model is trained, and its folds have neither a result nor a problem.
// That includes the jobs that earlier releases have finished.
func needsFoldEvaluation(r *api.JobRecord) bool {
	modelTrained := r.Trained && r.Phase == api.Phase_PHASE_QUEUED || r.Phase == api.Phase_PHASE_FINISHED
	return modelTrained && r.CrossValidation == nil && isCrossValidation(r.Submit)
}

// Unevaluated returns the jobs whose folds are to be evaluated once they have ended, in the order of
// submission.
func (c *FSM) Unevaluated() []*api.JobRecord { return c.cloneJobList(&c.jobs.awaitingFoldEvaluation) }

// Folds returns the jobs that train the folds of a job, as far as the log has them.
func (c *FSM) Folds(parentJobID string) []*api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.foldJobs(parentJobID)
}

func (c *FSM) foldJobs(parentJobID string) (all []*api.JobRecord) {
	for fold := range job.MaxFolds {
		if r := c.jobs.find(job.FoldID(parentJobID, fold)); r != nil {
			all = append(all, r)
		}
	}
	return all
}

// FoldOf returns the job whose fold the job id trains. It is nil for other jobs, and for a fold that an
// abandoned submission has left behind.
func (c *FSM) FoldOf(foldJobID string) *api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.find(rundir.FoldOf(foldJobID))
}

// dependentFoldJobs returns the folds that follow a decision about their job.
func (c *FSM) dependentFoldJobs(parentJobID string) []*api.JobRecord {
	if c.state.Version < FoldsVersion {
		return nil
	}
	return c.foldJobs(parentJobID)
}

// cancelFoldJobs cancels the folds of a job that ends without a result. Their states are of no use, so they
// are not saved.
func (c *FSM) cancelFoldJobs(parentJobID string, nowUnixNanos int64) {
	for _, fold := range c.dependentFoldJobs(parentJobID) {
		c.endJobNow(fold.Submit.Job, &api.Ending{Phase: api.Phase_PHASE_CANCELLED, Reason: "job " + parentJobID + " has ended"}, nowUnixNanos)
	}
}

// isFoldOfUnfinishedJob reports whether r trains a fold of a job that has not ended.
func (c *FSM) isFoldOfUnfinishedJob(r *api.JobRecord) bool {
	parent := c.jobs.find(rundir.FoldOf(r.Submit.Job))
	return parent.GetAwaitsFolds() && !parent.Phase.Ended()
}

// deactivateTrainedJob takes a job whose model is trained out of memory.
func deactivateTrainedJob(r *api.JobRecord) {
	phase := api.Phase_PHASE_QUEUED
	if r.Phase == api.Phase_PHASE_PAUSING {
		phase = api.Phase_PHASE_PAUSED
	}
	r.Trained = true
	deactivateJob(r, phase)
}

func (c *FSM) recordCrossValidation(e *api.JobCrossValidated, nowUnixNanos int64) {
	r := c.jobs.cloneForUpdate(e.Job)
	awaitsResult := r.GetTrained() && !r.Phase.Ended()
	acceptsResult := awaitsResult || r.GetPhase() == api.Phase_PHASE_FINISHED
	if !acceptsResult || r.CrossValidation.GetManifest() != "" || e.Result == nil {
		return
	}
	if e.Result.Problem == "" {
		sum := e.Predictions.GetManifestDigest()
		if len(sum) == 0 || hex.EncodeToString(sum) != e.Result.Manifest {
			return
		}
		c.commitDataset(e.Predictions, nowUnixNanos)
		if c.committedManifestIndex(sum) < 0 { // an equal job was deleted meanwhile
			return
		}
	}
	r.CrossValidation = e.Result
	if !awaitsResult {
		c.jobs.updateIndexes(r) // not a Change: the replica would log the job's end again
		return
	}
	c.jobs.put(r)
	c.endJobNow(e.Job, &api.Ending{Phase: api.Phase_PHASE_FINISHED}, nowUnixNanos)
}

// manifestsOwnedBy returns the manifests of the sets that a job's deletion frees, unless another job uses them:
// its blobs, and a fold's copy of the data.
func (c *FSM) manifestsOwnedBy(r *api.JobRecord) []string {
	if c.state.Version >= FoldsVersion && rundir.IsFold(r.Submit.Job) {
		return SetsOf(r)
	}
	return BlobsOf(r)
}
