package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/connectivity"
)

// outageLimit is how long a call that waits for a job outlasts a cluster that does not answer.
const outageLimit = 30 * time.Minute

type waitingKey struct{}

// waiting marks the calls that wait for a job or fetch its result. They outlast a reboot.
func waiting(ctx context.Context) context.Context {
	return context.WithValue(ctx, waitingKey{}, true)
}

// outage is a time in which a waiting call gets no answer.
type outage struct {
	since   time.Time         // zero until it has lasted for the client's timeout
	refusal map[string]string // by address: the trouble with keys at the last attempt, or ""
}

// retry is next. But a waiting call continues beyond the time limit, if the cluster has answered
// before and Options.Timeout is not set.
func (a *attempts) retry(ctx context.Context, reason error) error {
	if ctx.Value(waitingKey{}) == nil || !a.c.met.Load() {
		return a.next(ctx, reason)
	}
	if remedy := a.finalRefusal(reason); remedy != "" {
		a.remedy = remedy
		return a.unreachable()
	}
	err := a.next(ctx, reason)
	gone, is := errors.AsType[*UnreachableError](err)
	if !is {
		return err
	}
	gone.met = true
	switch o := &a.outage; {
	case !a.c.patient || gone.Limit == 0: // in the second case, other clusters have all addresses
		return gone
	case o.since.IsZero():
		o.since = time.Now().Add(-a.limit)
		a.c.tell(fmt.Sprintf("no coordinator answers; waiting up to %.0f minutes for one to return", outageLimit.Minutes()))
	case time.Since(o.since) >= outageLimit:
		gone.Limit = outageLimit
		return gone
	}
	a.begin(a.replica().address)
	return nil
}

// finalRefusal notes why the current replica has failed. Once all have been tried, it returns the
// remedy if waiting is pointless: the cluster refuses this key, or every address has another cluster.
func (a *attempts) finalRefusal(reason error) (remedy string) {
	r, o := a.replica(), &a.outage
	if o.refusal == nil {
		o.refusal = map[string]string{}
	}
	if r.conn.GetState() != connectivity.Ready { // one that runs may say so of the leader
		remedy = keyTrouble(reason)
	}
	o.refusal[r.address] = remedy
	if len(o.refusal) < len(a.replicas) {
		return ""
	}
	for _, trouble := range o.refusal {
		switch trouble {
		case ErrKeyRefused.Error():
			return trouble
		case "":
			remedy = ""
		}
	}
	return remedy
}

// endOutage notes that a replica has answered.
func (a *attempts) endOutage() {
	if !a.outage.since.IsZero() {
		a.c.tell("the cluster answers again")
	}
	a.outage = outage{}
}

func (c *Client) tell(text string) {
	if c.note != nil {
		c.note(text)
	}
}
