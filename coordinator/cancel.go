package coordinator

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/lists"
)

// Cancel also cancels the folds that have not ended with their job. Those are of an earlier release, or
// the log has an earlier version.
func (s *jobService) Cancel(ctx context.Context, req *api.JobRequest) (*api.JobStatus, error) {
	j, err := s.job(req.GetJob())
	if err != nil {
		return nil, err
	}
	log := s.replica.FSM()
	for _, id := range slices.Concat([]string{j.Job}, idsOf(log.Folds(j.Job))) {
		if r := log.Job(id); r == nil || r.Phase.Ended() {
			continue
		}
		entry := &api.Entry{Body: &api.Entry_JobCancel{JobCancel: &api.JobCancel{Job: id}}}
		if err := s.cancel(ctx, entry, req.GetPatient(), id); err != nil {
			return nil, err
		}
	}
	return s.job(j.Job)
}

func idsOf(jobs []*api.JobRecord) []string {
	return lists.Map(jobs, func(r *api.JobRecord) string { return r.Submit.Job })
}

func (s *jobService) CancelSweep(ctx context.Context, req *api.SweepRequest) (*api.SweepRecord, error) {
	r, err := s.sweep(req.GetSweep())
	if err != nil || r.Ended {
		return r, err
	}
	trials := lists.Map(r.Trials, (*api.Trial).GetJob)
	entry := &api.Entry{Body: &api.Entry_SweepCancel{SweepCancel: &api.SweepCancel{Sweep: r.Sweep}}}
	if err := s.cancel(ctx, entry, req.GetPatient(), trials...); err != nil {
		return nil, err
	}
	return s.sweep(r.Sweep)
}

// cancel writes an entry that cancels jobs, and waits while they save their states. A caller
// that is not patient counts on their end, so near its deadline they end unsaved.
func (s *jobService) cancel(ctx context.Context, e *api.Entry, patient bool, jobs ...string) error {
	if err := s.propose(ctx, e); err != nil {
		return err
	}
	ending, err := s.awaitEnds(ctx, jobs...)
	if err != nil || patient {
		return err
	}
	for _, id := range ending {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobEnd{JobEnd: &api.JobEnd{Job: id}}}); err != nil {
			return err
		}
	}
	return nil
}

// awaitEnds waits while any of the jobs is ending. It leaves a quarter of the call's time for
// the answer, and returns the jobs that are still ending then.
func (s *jobService) awaitEnds(ctx context.Context, jobs ...string) (ending []string, err error) {
	var late <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok {
		late = time.After(time.Until(deadline) * 3 / 4)
	}
	for {
		changed := s.replica.Changed()
		jobs = slices.DeleteFunc(jobs, func(id string) bool { return s.replica.FSM().Job(id).GetEnding() == nil })
		switch {
		case len(jobs) == 0:
			return nil, nil
		case !s.replica.IsLeader():
			return nil, errLeaderMoved
		}
		select {
		case <-changed:
		case <-late:
			return jobs, nil
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
	}
}
