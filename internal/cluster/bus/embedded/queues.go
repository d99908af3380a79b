package embedded

import (
	"context"
	"time"

	"convoy/internal/system/budget"
	"convoy/internal/system/sleep"
)

// The NATS server copies each message for each subscriber, and limits only the queue of a single client.
// So a few frozen workers, or one frozen coordinator behind a route, could fill the process's memory with
// copies of gradients. This file charges all queues to the memory budget, which disconnects the
// subscribers that are furthest behind. They reconnect if they can, and the training protocol repairs
// what they have missed.

const (
	// maxQueueGrowthPerSecond is about how many bytes a second the NATS server can copy. The queues are
	// measured before they can have outgrown the budget at that rate.
	maxQueueGrowthPerSecond = 4 << 30
	// minQueuePollInterval limits the cost of measuring when the budget is nearly used up.
	minQueuePollInterval = 5 * time.Millisecond
)

// A queueAccount is the account of one NATS connection whose queue is not empty.
type queueAccount struct {
	*budget.Peer
	chargedBytes int64
}

// chargeQueues keeps the budget informed of the NATS server's queues, until ctx ends.
func (s *restartableServer) chargeQueues(ctx context.Context, o Options) {
	accounts := map[any]queueAccount{}
	for {
		previous := accounts
		accounts = map[any]queueAccount{}
		queues := sendQueuesOf(s.server.Load())
		// Apply all refunds before any charge. Otherwise the budget could disconnect a subscriber for
		// bytes that have already been sent.
		for _, q := range queues {
			account, isKnown := previous[q.connection]
			if !isKnown {
				account.Peer = o.Budget.AddPeer(q.peerName, q.socket, o.Log)
			}
			delete(previous, q.connection)
			account.Charge(min(0, q.bytes-account.chargedBytes))
			accounts[q.connection] = account
		}
		closeAccounts(previous)
		for _, q := range queues {
			account := accounts[q.connection]
			account.Charge(max(0, q.bytes-account.chargedBytes))
			accounts[q.connection] = queueAccount{account.Peer, q.bytes}
		}
		if !awaitNextQueuePoll(ctx, o.Budget.Usage()) {
			closeAccounts(accounts)
			return
		}
	}
}

func closeAccounts(accounts map[any]queueAccount) {
	for _, account := range accounts {
		account.Close()
	}
}

// awaitNextQueuePoll returns false if ctx ends first.
func awaitNextQueuePoll(ctx context.Context, usage budget.Usage) bool {
	seconds := float64(usage.LimitBytes-usage.UsedBytes) / maxQueueGrowthPerSecond
	if seconds >= sleep.IdleTick.Seconds() {
		return sleep.ForTick(ctx, sleep.IdleTick)
	}
	return sleep.For(ctx, max(minQueuePollInterval, time.Duration(seconds*float64(time.Second))))
}
