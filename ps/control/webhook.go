package control

import (
	"slices"

	"convoy/api"
)

// The log lists the ended jobs that the webhook has not reported. It does not have the URL, which
// is a secret. The leader calls first and records the call afterwards, so a crash can repeat a
// call but cannot lose it.

// maxUnreported bounds the ends that wait for a receiver. Beyond it the oldest is dropped.
const maxUnreported = 2000

// Reports is what the webhook has to do.
type Reports struct {
	On      bool
	Pending int
	Next    *api.JobRecord // nil if nothing is pending
}

// Reports returns the state of the webhook.
func (c *FSM) Reports() Reports {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := Reports{On: c.state.Webhook, Pending: len(c.state.Unreported)}
	if r.Pending > 0 {
		r.Next = c.state.Unreported[0]
	}
	return r
}

// queueReport keeps the whole record, because the job may be deleted before it is reported.
func (c *FSM) queueReport(r *api.JobRecord) {
	if c.state.Webhook {
		all := append(c.state.Unreported, r)
		c.state.Unreported = all[max(0, len(all)-maxUnreported):]
	}
}

func (c *FSM) reported(job string) {
	c.state.Unreported = slices.DeleteFunc(c.state.Unreported, func(r *api.JobRecord) bool { return r.GetSubmit().GetJob() == job })
}
