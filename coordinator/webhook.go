package coordinator

import (
	"context"
	"iter"
	"time"

	"go.uber.org/zap"

	"convoy/api"
)

// Webhook reports a job's end. It makes its own retries: after an error the report is given up,
// unless ctx has ended.
type Webhook func(ctx context.Context, job *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) error

// reportEnds calls the webhook for each end that the log has as unreported, while this coordinator
// leads. The log learns of a call after it, so a crash can repeat a call but not lose it.
func (s *jobService) reportEnds(ctx context.Context) {
	on, called := s.cfg.Webhook != nil, ""
	for ctx.Err() == nil {
		changed := s.replica.Changed()
		var entry api.Entry
		switch due := s.replica.FSM().Reports(); {
		case !s.replica.IsLeader() || !s.replica.FSM().HasLogVersion(2):
		case due.On != on:
			if !on {
				s.seldom.Warn("the last leader had a webhook, and this one has none: give all coordinators the same --webhook")
			}
			entry.Body = &api.Entry_WebhookSwitch{WebhookSwitch: &api.WebhookSwitch{On: on}}
		case on && due.Next != nil && (due.Next.Submit.Job == called || s.reportEnd(ctx, due.Next)):
			called = due.Next.Submit.Job
			entry.Body = &api.Entry_WebhookDone{WebhookDone: &api.WebhookDone{Job: called}}
		}
		if entry.Body == nil {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		} else if s.replica.Propose(ctx, &entry) != nil {
			_ = s.pause(ctx, time.Second) // the next turn sees who leads
		}
	}
}

// reportEnd returns false if leadership ended before the report was delivered or given up.
func (s *jobService) reportEnd(ctx context.Context, r *api.JobRecord) bool {
	ctx, stop := s.while(ctx, s.replica.IsLeader)
	defer stop()
	switch err := s.cfg.Webhook(ctx, s.replica.StatusOf(r), s.replica.Rows(r.Submit.Job, 0)); {
	case err == nil:
		s.cfg.Metrics.Delivered.Inc()
		s.log.Info("webhook delivered", zap.String("job", r.Submit.Job))
	case ctx.Err() != nil:
		return false
	default:
		s.cfg.Metrics.Abandoned.Inc()
		s.log.Error("webhook given up", zap.String("job", r.Submit.Job), zap.Error(err))
	}
	return true
}
