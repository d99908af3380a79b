package coordinator

import (
	"context"
	"iter"
	"time"

	"go.uber.org/zap"

	"convoy/api"
)

// Webhook notifies an external service that a job has ended. It must do its own retries. If it returns
// an error, the notification is abandoned, unless ctx has ended.
type Webhook func(ctx context.Context, job *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) error

// runWebhookNotifier calls the webhook for each ended job that the FSM lists as unreported, while this
// coordinator is the leader. It records a delivery in the Raft log only after the call, so delivery is
// at least once: a crash can repeat a notification, but cannot lose it.
func (s *jobService) runWebhookNotifier(ctx context.Context) {
	enabled, lastNotified := s.cfg.Webhook != nil, jobEnd{}
	for ctx.Err() == nil {
		changed := s.replica.Changed()
		var entry api.Entry
		webhookStatus := s.replica.FSM().WebhookStatus()
		hasUnreportedJob := enabled && webhookStatus.NextJobToReport != nil
		switch {
		case !s.replica.IsLeader():
		case webhookStatus.Enabled != enabled:
			if !enabled {
				s.rateLimitedLog.Warn("the last leader had a webhook, and this one has none: give all coordinators the same --webhook")
			}
			entry.Body = &api.Entry_WebhookSwitch{WebhookSwitch: &api.WebhookSwitch{On: enabled}}
		case hasUnreportedJob && (jobEndOf(webhookStatus.NextJobToReport) == lastNotified || s.notifyJobEnded(ctx, webhookStatus.NextJobToReport)):
			lastNotified = jobEndOf(webhookStatus.NextJobToReport)
			entry.Body = &api.Entry_WebhookDone{WebhookDone: &api.WebhookDone{Job: lastNotified.job, ResumedFailures: lastNotified.resumedFailures}}
		}
		if entry.Body == nil {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		} else if s.replica.Propose(ctx, &entry) != nil {
			_ = s.sleep(ctx, time.Second) // back off; the next iteration checks the leadership again
		}
	}
}

// notifyJobEnded calls the webhook for one ended job. It returns false if this coordinator lost the
// leadership before the notification was delivered or abandoned.
func (s *jobService) notifyJobEnded(ctx context.Context, r *api.JobRecord) bool {
	ctx, stop := s.contextWhile(ctx, s.replica.IsLeader)
	defer stop()
	switch err := s.cfg.Webhook(ctx, s.replica.JobStatusOf(r), s.replica.LedgerRows(r.Submit.Job, 0)); {
	case err == nil:
		s.cfg.Metrics.WebhooksDelivered.Inc()
		s.log.Info("webhook delivered", zap.String("job", r.Submit.Job))
	case ctx.Err() != nil:
		return false
	default:
		s.cfg.Metrics.WebhooksAbandoned.Inc()
		s.log.Error("webhook given up", zap.String("job", r.Submit.Job), zap.Error(err))
	}
	return true
}
