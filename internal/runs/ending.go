package runs

import (
	"context"
	"errors"
	"fmt"

	"convoy/api"
	"convoy/client"
	"convoy/internal/system/failure"
)

// ErrNoWinner is the kind of the error of a sweep in which no trial ran to its end.
var ErrNoWinner = errors.New("no winner")

// Ending returns an error if the job ended in any way but finished.
func Ending(s *api.JobStatus) error {
	switch s.GetPhase() {
	case api.Phase_PHASE_FAILED:
		return fmt.Errorf("job %s failed: %s", s.GetJob(), s.GetReason())
	case api.Phase_PHASE_SUSPECT:
		return fmt.Errorf("job %s: %s", s.GetJob(), s.GetReason())
	case api.Phase_PHASE_CANCELLED:
		return failure.Cancelledf("job %s was cancelled at step %d of %d", s.GetJob(), s.GetStep(), s.GetSteps())
	}
	return nil
}

// SweepEnding returns an error if a sweep has ended without a winner.
func SweepEnding(r *api.SweepRecord) error {
	switch {
	case r.GetCancelled():
		return failure.Cancelledf("sweep %s was cancelled", r.GetSweep())
	case r.GetWinner() == 0:
		return failure.Mark(fmt.Errorf("sweep %s has no winner, because no trial ran to its end: see the reasons with its table", r.GetSweep()), ErrNoWinner)
	}
	return nil
}

// WinnerOf returns the status of a trial that has won, for cautions.OfSweep and RatesOf. It is nil if there is no
// winner, or if its job cannot be read: the sweep's table outlasts it.
func WinnerOf(ctx context.Context, from Reader, r *api.SweepRecord) *api.JobStatus {
	if r.GetWinner() == 0 {
		return nil
	}
	s, _ := from.Status(ctx, r.Trials[r.Winner-1].Job)
	return s
}

// AwaitPause waits until a job has left the phase PAUSING, and returns its status.
func AwaitPause(ctx context.Context, cl *client.Client, job string) (*api.JobStatus, error) {
	var last *api.JobStatus
	paused := errors.New("paused")
	err := cl.Watch(ctx, job, func(s *api.JobStatus) error {
		last = s
		if s.GetPhase() != api.Phase_PHASE_PAUSING {
			return paused
		}
		return nil
	})
	if errors.Is(err, paused) {
		err = nil
	}
	return last, err
}

// WatchTrials follows a sweep from its record last until it ends, and returns its last record. It
// calls evaluated for a trial with new figures or a new reason, and ended, which may be nil,
// for one that has got its outcome. Trials count from 1.
func WatchTrials(ctx context.Context, from Reader, last *api.SweepRecord, evaluated, ended func(number int, t *api.Trial)) (*api.SweepRecord, error) {
	err := from.WatchSweep(ctx, last.GetSweep(), func(r *api.SweepRecord) error {
		for i, t := range r.GetTrials() {
			was := last.GetTrials()[i]
			if t.GetEpochs() > was.GetEpochs() || t.GetReason() != was.GetReason() {
				evaluated(i+1, t)
			}
			if ended != nil && t.GetOutcome().Ended() && !was.GetOutcome().Ended() {
				ended(i+1, t)
			}
		}
		last = r
		return nil
	})
	return last, err
}
