package coordinator

import (
	"context"
	"fmt"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
)

// resumeFailedJob puts the failed job r back into the queue. seenTurn is the job's count of pauses and
// resumes as the client saw it, or nil. If that count is out of date, the request is a retry, and the job
// has failed again since. The call then changes nothing.
func (s *jobService) resumeFailedJob(ctx context.Context, r *api.JobRecord, seenTurn *uint64) (*api.JobStatus, error) {
	id, fsm := r.Submit.Job, s.replica.FSM()
	if seenTurn != nil && *seenTurn != r.Turn {
		return s.jobStatus(id)
	}
	resumed, err := fsm.JobsResumedWith(r)
	if err != nil {
		return nil, cannotResume(id, err)
	}
	entry := &api.JobResumeFailed{Job: id, Turn: r.Turn, Thresholds: map[string]*api.Thresholds{}}
	for _, r := range resumed {
		thresholds, err := s.lastValidationThresholds(r)
		if err != nil {
			return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s: read the ledger of job %s: %v: start the coordinators that are down, and try again", s.cfg.ID, r.Submit.Job, err)
		}
		if len(thresholds) > 0 {
			entry.Thresholds[r.Submit.Job] = &api.Thresholds{Values: thresholds}
		}
	}
	if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobResumeFailed{JobResumeFailed: entry}}); err != nil {
		return nil, err
	}
	// The FSM ignores the entry if an earlier one has, for example, deleted the job's data.
	if now := fsm.Job(id); now != nil && now.Turn == r.Turn {
		if _, err := fsm.JobsResumedWith(now); err != nil {
			return nil, cannotResume(id, err)
		}
	}
	s.log.Info("failed job resumed", zap.String("job", id))
	return s.jobStatus(id)
}

func cannotResume(jobID string, reason error) error {
	return status.Errorf(codes.FailedPrecondition, "job %s cannot be resumed, because %v", jobID, reason)
}

func (s *jobService) canResume(failed *api.JobRecord) bool {
	_, err := s.replica.FSM().JobsResumedWith(failed)
	return err == nil
}

// lastValidationThresholds reads the per-label decision thresholds of a job's last committed validation
// from its ledger. The job's final test and the cards of its checkpoints need them. It returns nil if the
// job has none.
func (s *jobService) lastValidationThresholds(r *api.JobRecord) ([]float32, error) {
	if r.Validation == nil {
		return nil, nil
	}
	recipe, err := s.replica.FSM().Recipe(r)
	if err != nil {
		return nil, err
	}
	// Each epoch ends with its validation.
	perEpoch := uint64(recipe.Sequence().PerEpoch())
	step := r.Committed/perEpoch*perEpoch - 1
	for row, err := range s.replica.LedgerRows(r.Submit.Job, step) {
		return row.GetMeasured().GetThresholds(), err
	}
	return nil, fmt.Errorf("it lacks the validation of step %d", step)
}
