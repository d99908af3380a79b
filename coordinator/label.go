package coordinator

import (
	"cmp"
	"context"
	"slices"

	"convoy/api"
	"convoy/job"
)

// Label changes a job's tags and notes. It writes no entry if they would stay the same.
func (s *jobService) Label(ctx context.Context, req *api.JobLabel) (*api.JobStatus, error) {
	if err := cmp.Or(job.Labels{Tags: req.Add}.Check(), job.Labels{Tags: req.Remove}.Check()); err != nil {
		return nil, invalid(err)
	}
	j, err := s.job(req.GetJob())
	// The log drops an entry if another one has used up the job's tags, so look again after it.
	for proposed := false; err == nil; proposed = true {
		want := job.Labels{Tags: j.Tags, Notes: j.Notes}.With(req.Add, req.Remove, req.Notes)
		if err := want.Check(); err != nil {
			return nil, invalid(err)
		}
		if proposed || slices.Equal(want.Tags, j.Tags) && want.Notes == j.Notes {
			return j, nil
		}
		j, err = s.decide(ctx, j, &api.Entry{Body: &api.Entry_JobLabel{JobLabel: req}})
	}
	return nil, err
}
