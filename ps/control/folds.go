package control

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"slices"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/job"
)

// A k-fold cross-validation consists of a parent job, which trains the final
// model, and possibly one more job for each fold. From log version CrossValidationLogVersion
// on, the fold jobs pause, resume and end with their parent, and the parent
// finishes only when a quorum stores the cross-validation's result. So the
// rules that protect an unfinished job from deletion also protect the datasets
// and fold models that the result needs.

// isCrossValidation reports whether a submitted job is the parent job of a
// k-fold cross-validation.
func isCrossValidation(s *api.JobSubmit) bool {
	var r job.Recipe
	return bytes.Contains(s.Recipe, []byte(`"folds"`)) && json.Unmarshal(s.Recipe, &r) == nil && r.CrossValidates()
}

// needsFoldEvaluation reports whether r is a cross-validation's parent job
// whose final model is trained, but for which neither a result nor an error of
// the folds' evaluation is recorded. That includes the jobs that older releases
// marked as finished without a result.
func needsFoldEvaluation(r *api.JobRecord) bool {
	modelTrained := r.Trained && r.Phase == api.Phase_PHASE_QUEUED || r.Phase == api.Phase_PHASE_FINISHED
	return modelTrained && r.CrossValidation == nil && isCrossValidation(r.Submit)
}

// JobsAwaitingFoldEvaluation returns the cross-validation parent jobs whose final model is
// trained but which have no cross-validation result yet, in the order of
// submission. The leader evaluates their folds once the fold jobs have ended.
func (c *FSM) JobsAwaitingFoldEvaluation() []*api.JobRecord {
	return c.cloneJobList(&c.jobs.awaitingFoldEvaluation)
}

// FoldJobs returns the fold jobs of a cross-validation's parent job, in the order
// of the folds. It omits folds that have not been submitted, or have been
// deleted.
func (c *FSM) FoldJobs(parentJobID string) []*api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.foldJobsLocked(parentJobID)
}

func (c *FSM) foldJobsLocked(parentJobID string) (all []*api.JobRecord) {
	for fold := range job.MaxFolds {
		if r := c.jobs.find(job.FoldID(parentJobID, fold)); r != nil {
			all = append(all, r)
		}
	}
	return all
}

// ParentJobOfFold returns the parent job of the cross-validation in which the job
// foldJobID trains one fold. It returns nil if that job is not a fold, or if
// its parent does not exist because the submission was abandoned.
func (c *FSM) ParentJobOfFold(foldJobID string) *api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs.find(rundir.FoldOf(foldJobID))
}

// dependentFoldJobs returns the cross-validation fold jobs that must pause,
// resume or end together with their parent job. It returns nil while the log
// version is below CrossValidationLogVersion, because fold jobs are then independent.
func (c *FSM) dependentFoldJobs(parentJobID string) []*api.JobRecord {
	if c.state.Version < CrossValidationLogVersion {
		return nil
	}
	return c.foldJobsLocked(parentJobID)
}

// cancelFoldJobs cancels the fold jobs of a cross-validation whose parent job
// has ended without a result. The folds' training states are of no further use,
// so no checkpoints are saved.
func (c *FSM) cancelFoldJobs(parentJobID string, nowUnixNanos int64) {
	for _, fold := range c.dependentFoldJobs(parentJobID) {
		c.endJobNow(fold.Submit.Job, &api.Ending{Phase: api.Phase_PHASE_CANCELLED, Reason: parentEndedReason(parentJobID)}, nowUnixNanos)
	}
}

// parentEndedReason returns the reason of a fold job that was cancelled by the
// end of its parent. Stored records are recognised by this text, so it must not
// change.
func parentEndedReason(parentJobID string) string { return "job " + parentJobID + " has ended" }

// isFoldOfUnfinishedParent reports whether r is a fold job of a cross-validation
// whose parent job waits for its folds and has not ended.
func (c *FSM) isFoldOfUnfinishedParent(r *api.JobRecord) bool {
	parent := c.jobs.find(rundir.FoldOf(r.Submit.Job))
	return parent.GetAwaitsFolds() && !parent.Phase.Ended()
}

// markFinalModelTrained marks a cross-validation's parent job as trained, and
// deactivates it so that the replicas free its memory. The job stays queued, or
// paused if a pause was pending, until the folds' result is recorded.
func markFinalModelTrained(r *api.JobRecord) {
	phase := api.Phase_PHASE_QUEUED
	if r.Phase == api.Phase_PHASE_PAUSING {
		phase = api.Phase_PHASE_PAUSED
	}
	r.Trained = true
	deactivateJob(r, phase)
}

func (c *FSM) recordCrossValidationResult(e *api.JobCrossValidated, nowUnixNanos int64) {
	r := c.jobs.cloneForUpdate(e.Job)
	awaitsResult := r.GetTrained() && !r.Phase.Ended()
	acceptsResult := awaitsResult || r.GetPhase() == api.Phase_PHASE_FINISHED
	if !acceptsResult || r.CrossValidation.GetManifest() != "" || e.Result == nil {
		return
	}
	// The leader may have found a problem with a failed fold just before a user
	// resumed that fold. The leader evaluates the folds again after it has ended.
	isResumed := func(fold *api.JobRecord) bool { return fold.ResumedFailures > 0 && !fold.Phase.Ended() }
	if slices.ContainsFunc(c.foldJobsLocked(e.Job), isResumed) {
		return
	}
	if e.Result.Problem == "" {
		sum := e.Predictions.GetManifestDigest()
		if len(sum) == 0 || hex.EncodeToString(sum) != e.Result.Manifest {
			return
		}
		c.commitDataset(e.Predictions, nowUnixNanos)
		// The commit of the predictions fails if they were deleted in the
		// meantime, together with an identical job that had the same
		// predictions.
		if c.committedManifestIndex(sum) < 0 {
			return
		}
	}
	r.CrossValidation = e.Result
	if !awaitsResult {
		// Update the record without listing it in the entry's Change. The job
		// has already finished, and the replica would otherwise log the job's
		// end a second time.
		c.jobs.updateIndexes(r)
		return
	}
	c.jobs.put(r)
	c.endJobNow(e.Job, &api.Ending{Phase: api.Phase_PHASE_FINISHED}, nowUnixNanos)
}

// manifestsDeletedWithJob returns the manifest digests of the stored data that is
// deleted together with the job r, unless another job uses it. That data is the
// job's blobs (starting weights, teacher model and held-out predictions) and,
// for a cross-validation's fold job, its copy of the dataset.
func (c *FSM) manifestsDeletedWithJob(r *api.JobRecord) []string {
	if c.state.Version >= CrossValidationLogVersion && rundir.IsFold(r.Submit.Job) {
		return AllManifestDigestsOf(r)
	}
	return BlobManifestDigestsOf(r)
}
