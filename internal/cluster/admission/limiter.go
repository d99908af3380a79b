package admission

import (
	"hash/crc32"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// maxFailedAttemptBurst is the number of failed join attempts that one IP address may make in quick
	// succession before it is throttled. It leaves room for a user's typing errors.
	maxFailedAttemptBurst = 10
	// attemptRefillInterval is the time after which a throttled IP address may make one more join
	// attempt. It bounds the load that a caller without a valid token can cause.
	attemptRefillInterval = time.Second
)

// attemptLimiter limits the rate of failed join attempts from each IP address, with the generic cell rate
// algorithm (a form of token bucket). Addresses are hashed to a fixed number of slots, so the memory does
// not grow with the number of callers. Successful attempts do not count, because a whole laboratory may
// join from behind one NAT. The limiter is safe for concurrent use.
type attemptLimiter struct {
	mu                    sync.Mutex
	fullyRefilledAtBySlot [1024]time.Time // for each slot, the time at which its full burst of attempts is available again
}

// slotFor returns the rate-limit slot of a caller's IP address. All IPv6 addresses of one /64 network
// share a slot, because a single host can use all of them. The caller must hold l.mu.
func (l *attemptLimiter) slotFor(from net.Addr) *time.Time {
	address, _ := netip.ParseAddrPort(from.String()) // addresses that are not IP addresses all share one slot
	ip := address.Addr().Unmap().AsSlice()
	return &l.fullyRefilledAtBySlot[crc32.ChecksumIEEE(ip[:min(len(ip), 8)])%uint32(len(l.fullyRefilledAtBySlot))]
}

// allowAttempt reports whether the caller's address may make a join attempt. If so, it charges the attempt
// to that address.
func (l *attemptLimiter) allowAttempt(from net.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	refilledAt, now := l.slotFor(from), time.Now()
	debt := max(refilledAt.Sub(now), 0) + attemptRefillInterval
	if debt > maxFailedAttemptBurst*attemptRefillInterval {
		return false
	}
	*refilledAt = now.Add(debt)
	return true
}

// refundAttempt undoes the charge of allowAttempt after a successful join, so that only failures count
// against the rate limit.
func (l *attemptLimiter) refundAttempt(from net.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	refilledAt := l.slotFor(from)
	*refilledAt = refilledAt.Add(-attemptRefillInterval)
}
