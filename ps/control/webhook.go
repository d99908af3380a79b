package control

import (
	"slices"

	"convoy/api"
)

// The log lists the ended jobs that the webhook has not reported. It does not have the URL, which
// is a secret. The leader calls first and records the call afterwards, so a crash can repeat a
// call but cannot lose it.

// maxPendingWebhookCalls bounds the ends that wait for a receiver. Beyond it the oldest is dropped.
const maxPendingWebhookCalls = 2000

// WebhookStatus is what the webhook has to do.
type WebhookStatus struct {
	On           bool
	PendingCalls int
	Next         *api.JobRecord // nil if nothing is pending
}

// Reports returns the state of the webhook.
func (c *FSM) Reports() WebhookStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := WebhookStatus{On: c.state.Webhook, PendingCalls: len(c.state.Unreported)}
	if r.PendingCalls > 0 {
		r.Next = c.state.Unreported[0]
	}
	return r
}

// queueWebhookCall keeps the whole record, because the job may be deleted before it is reported.
func (c *FSM) queueWebhookCall(r *api.JobRecord) {
	if c.state.Webhook {
		all := append(c.state.Unreported, r)
		c.state.Unreported = all[max(0, len(all)-maxPendingWebhookCalls):]
	}
}

func (c *FSM) completeWebhookCall(jobID string) {
	c.state.Unreported = slices.DeleteFunc(c.state.Unreported, func(r *api.JobRecord) bool { return r.GetSubmit().GetJob() == jobID })
}
