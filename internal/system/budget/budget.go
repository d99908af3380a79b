// Package budget limits the memory that a server holds on behalf of its peers: requests that are
// arriving, and messages that wait to be sent. Without a common limit, peers that stop reading or
// sending could fill the server's memory, each within its own limit.
//
// A process has one Budget, which is half of the memory that its other work leaves free. The other half
// is for the garbage collector, the kernel's socket buffers, and work that starts later. The budget is
// used in three ways:
//
//   - Each request takes a small, fixed amount from the pool Requests, or is refused.
//   - An upload or a download takes its buffers from the pool Transfers. If they do not fit, it waits
//     or is refused. The pools are separate so that large transfers cannot keep out small requests.
//   - Messages that already exist, such as copies of a gradient, are charged to their Peer. They may use
//     whatever the pools leave. Beyond that, the peer with the largest charge is disconnected.
//
// Whenever something does not fit, all peers that have stalled are disconnected too, which frees what
// they hold. A stalled peer is left alone while there is enough memory, because a user may only have
// suspended a command.
//
// Begin with Budget in budget.go. pool.go has the pools, peer.go the peers, and limit.go the size of the
// process's budget.
package budget

import (
	"sync"
	"time"

	"convoy/internal/system/host"
)

const (
	// requestsDivisor gives the pool Requests a quarter of the budget, and transfersDivisor gives the pool
	// Transfers half of it.
	requestsDivisor, transfersDivisor = 4, 2
	// maxPoolBytes limits each pool on large machines. More simultaneous transfers would only share the
	// same network link.
	maxPoolBytes = 512 << 20
	// minChargesDivisor leaves a quarter of the budget to the peers' charges, even if the budget has shrunk
	// since the pools were filled.
	minChargesDivisor = 4
)

// A Budget is the memory for all buffers of a server's peers. It is safe for concurrent use, and has no
// goroutine of its own.
type Budget struct {
	Requests, Transfers *Pool

	// mu guards the following fields, and all mutable fields of the budget's pools, reservations and peers.
	mu sync.Mutex
	// limitFor returns the budget's size, given the bytes that are in use.
	limitFor          func(usedBytes int64) int64
	peers             map[*Peer]struct{}
	chargedBytes      int64
	disconnectedPeers int64
}

// Process returns the budget that all servers of this process share.
var Process = sync.OnceValue(func() *Budget { return newBudget((&freeMemoryLimit{totalBytes: host.Memory()}).limitFor) })

// New returns a budget of a fixed size.
func New(limitBytes int64) *Budget { return newBudget(func(int64) int64 { return limitBytes }) }

func newBudget(limitFor func(usedBytes int64) int64) *Budget {
	b := &Budget{limitFor: limitFor, peers: map[*Peer]struct{}{}}
	b.Requests, b.Transfers = &Pool{budget: b, divisor: requestsDivisor}, &Pool{budget: b, divisor: transfersDivisor}
	return b
}

// Usage is a snapshot of a Budget.
type Usage struct {
	UsedBytes, LimitBytes int64
	// DisconnectedPeers counts the peers that the budget has disconnected so far.
	DisconnectedPeers int64
}

// Usage returns the budget's current size and use.
func (b *Budget) Usage() Usage {
	b.mu.Lock()
	defer b.mu.Unlock()
	return Usage{b.usedBytes(), b.limitBytes(), b.disconnectedPeers}
}

// The following methods need b.mu.

func (b *Budget) usedBytes() int64 {
	return b.Requests.usedBytes + b.Transfers.usedBytes + b.chargedBytes
}

func (b *Budget) limitBytes() int64 { return b.limitFor(b.usedBytes()) }

func (b *Budget) chargesFit() bool {
	limit := b.limitBytes()
	return b.usedBytes() <= limit || b.chargedBytes <= limit/minChargesDivisor
}

// disconnectUntilChargesFit disconnects peers while their charges exceed the budget: first those that
// have stalled, and then those with the largest charges. A peer that keeps up has one message waiting at
// most, so the largest charges belong to peers that have fallen behind.
func (b *Budget) disconnectUntilChargesFit() {
	if b.chargesFit() {
		return
	}
	for b.disconnectStalledPeers(); !b.chargesFit(); {
		var largest *Peer
		for p := range b.peers {
			if largest == nil || p.chargedBytes > largest.chargedBytes {
				largest = p
			}
		}
		largest.disconnect("it has " + host.Bytes(largest.chargedBytes) + " of messages in transit, the most of all peers")
	}
}

func (b *Budget) disconnectStalledPeers() {
	now := time.Now()
	for p := range b.peers {
		if idle := now.Sub(p.progressAt); p.waits > 0 && idle >= StallTimeout {
			p.disconnect("it has neither read nor sent for " + idle.Round(time.Second).String())
		}
	}
}
