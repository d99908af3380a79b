package control

import (
	"slices"

	"convoy/api"
)

// The FSM lists the ended jobs that have not been reported to the cluster's
// webhook yet. It does not store the webhook's URL, which is a secret. The
// leader calls the webhook first, and records the call in the Raft log
// afterwards. So delivery is at least once: a crash can repeat a call, but
// cannot lose it.

// maxPendingWebhookCalls limits the number of ended jobs that wait to be
// reported to the webhook, so that an unreachable receiver cannot grow the FSM
// without bound. Beyond the limit, the oldest job is dropped.
const maxPendingWebhookCalls = 2000

// WebhookStatus says whether the webhook that reports ended jobs is enabled,
// and which calls the leader still has to make.
type WebhookStatus struct {
	Enabled      bool
	PendingCalls int
	// NextJobToReport is the record of the oldest ended job that has not been reported to
	// the webhook, or nil if no call is pending.
	NextJobToReport *api.JobRecord
}

// WebhookStatus returns whether the webhook for ended jobs is enabled, the number of
// pending calls, and the next job to report.
func (c *FSM) WebhookStatus() WebhookStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := WebhookStatus{Enabled: c.state.Webhook, PendingCalls: len(c.state.Unreported)}
	if r.PendingCalls > 0 {
		r.NextJobToReport = c.state.Unreported[0]
	}
	return r
}

// queueWebhookCall queues an ended job for a webhook call, if the webhook is
// enabled. It stores the job's whole record, because the job may be deleted
// before the call is made.
func (c *FSM) queueWebhookCall(r *api.JobRecord) {
	if c.state.Webhook {
		all := append(c.state.Unreported, r)
		c.state.Unreported = all[max(0, len(all)-maxPendingWebhookCalls):]
	}
}

// completeWebhookCall removes one end of a job from the queue. A job that was
// resumed after a failure can be in the queue once for each of its ends.
func (c *FSM) completeWebhookCall(done *api.WebhookDone) {
	c.state.Unreported = slices.DeleteFunc(c.state.Unreported, func(r *api.JobRecord) bool {
		return r.GetSubmit().GetJob() == done.Job && r.ResumedFailures == done.ResumedFailures
	})
}
