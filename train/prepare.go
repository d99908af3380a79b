package train

import (
	"context"

	"convoy/client"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/job"
)

// A Prepared is a job with all that a cluster needs: its data set, weights, teacher and folds.
type Prepared struct {
	File   job.File // with all defaults
	Recipe job.Recipe

	job prepare.Job
}

// Prepare opens what a job file names and completes the file, as `coordinator job submit` does. A cluster
// then trains the same model as [Run]. With Options.Cluster, the file may also name that cluster's data
// sets. Of the other options, Events, Notices, Fetch and PhotoCache apply, and large sets are unpacked near Dir.
func Prepare(ctx context.Context, file job.File, o Options) (*Prepared, error) {
	return in(ctx, o, "", func(s *session) (*Prepared, error) {
		if err := file.Check(); err != nil {
			return nil, failure.Usage(err)
		}
		s.source.ClusterData = o.Cluster != nil
		j, err := s.source.Job(ctx, file)
		if err != nil {
			return nil, err
		}
		return &Prepared{j.File, j.Recipe, j}, nil
	})
}

// Submission returns the argument of client.Client.Submit. It reads the data set, so it is valid until
// Close, and while the context of Prepare lasts.
func (p *Prepared) Submission(requestID, owner string) client.Submission {
	return p.job.Submission(requestID, owner)
}

// Close releases the files of the data set.
func (p *Prepared) Close() { p.job.Close() }

// A PreparedSweep is a sweep whose trials are all prepared.
type PreparedSweep struct{ sweep prepare.Sweep }

// PrepareSweep is Prepare for each trial of a sweep.
func PrepareSweep(ctx context.Context, sweep job.Sweep, o Options) (*PreparedSweep, error) {
	return in(ctx, o, "", func(s *session) (*PreparedSweep, error) {
		s.source.ClusterData = o.Cluster != nil
		opened, err := s.source.Sweep(ctx, sweep)
		if err != nil {
			return nil, err
		}
		return &PreparedSweep{opened}, nil
	})
}

// Submission returns the argument of client.Client.SubmitSweep. It is valid as long as a job's.
func (p *PreparedSweep) Submission(requestID, owner string) client.SweepSubmission {
	return p.sweep.Submission(requestID, owner)
}

// Close releases the files of the data sets.
func (p *PreparedSweep) Close() { p.sweep.Close() }
