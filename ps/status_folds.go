package ps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/lists"
)

// mergeFoldJobsIntoStatus extends the status j of a cross-validation's parent job to
// cover its fold jobs. The parent is shown as running or pausing as long as any
// fold job is, and as running while the trained folds are evaluated. The
// parent starts when the first of these jobs does. The function also adds the
// cross-validation's result, once there is one.
func mergeFoldJobsIntoStatus(j *api.JobStatus, record *api.JobRecord, folds []*api.JobRecord) {
	for _, fold := range folds {
		if started := fold.StartedUnixNanos; started != 0 {
			j.StartedUnixNanos = min(started, cmp.Or(j.StartedUnixNanos, started))
		}
	}
	anyFold := func(phase api.Phase) bool {
		return slices.ContainsFunc(folds, func(r *api.JobRecord) bool { return r.Phase == phase })
	}
	ended := len(lists.Where(folds, func(r *api.JobRecord) bool { return r.Phase.Ended() }))
	progress := fmt.Sprintf("%d of %d folds are trained", ended, len(folds))
	switch result := record.CrossValidation; {
	case result.GetProblem() != "":
		j.Reason = strings.TrimPrefix(j.Reason+"; no result of the folds: "+result.Problem, "; ")
	case result != nil:
		j.CrossValidation = result
	case record.Phase == api.Phase_PHASE_PAUSED && anyFold(api.Phase_PHASE_PAUSING):
		j.Phase, j.Reason = api.Phase_PHASE_PAUSING, ""
	case record.Phase != api.Phase_PHASE_QUEUED:
	case record.Trained && ended == len(folds):
		j.Phase, j.Reason, j.EvaluatingFolds = api.Phase_PHASE_RUNNING, "evaluating its folds", true
	case anyFold(api.Phase_PHASE_RUNNING):
		j.Phase, j.Reason, j.Place = api.Phase_PHASE_RUNNING, progress, 0
	case record.Trained:
		j.Reason = "waiting for its folds: " + progress
	}
}
