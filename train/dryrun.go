package train

import (
	"context"

	"convoy/internal/prepare"
	"convoy/job"
)

// DryRun prepares and checks a job as [Run] does, with the same notices, warnings and errors, but it makes no
// folder and trains nothing. With shared, it judges the job as if Options.Share were set, so that the caller
// need not open a port. Close the result.
func DryRun(ctx context.Context, file job.File, o Options, shared bool) (*prepare.Job, error) {
	return in(ctx, o, "", func(s *session) (*prepare.Job, error) {
		s.othersMayJoin = s.othersMayJoin || shared
		j, err := s.openJob(ctx, file)
		if err != nil {
			return nil, err
		}
		if start := j.File.Schedule.Start; start != (job.Start{}) {
			s.tellStart(start)
		}
		s.warnAboutWorkers(j.File)
		s.estimate(ctx, j, true)
		return &j, nil
	})
}

// DryRunSweep is [DryRun] for [Sweep].
func DryRunSweep(ctx context.Context, sweep job.Sweep, o Options, shared bool) (*prepare.Sweep, error) {
	return in(ctx, o, "", func(session *session) (*prepare.Sweep, error) {
		session.othersMayJoin = session.othersMayJoin || shared
		s := &sweepRun{session: session}
		if err := s.open(ctx, sweep); err != nil {
			s.opened.Close()
			return nil, err
		}
		return &s.opened, nil
	})
}
