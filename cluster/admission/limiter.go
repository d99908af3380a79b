package admission

import (
	"hash/crc32"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	burst        = 10 // failed attempts from one source, before it has to wait
	attemptEvery = time.Second
)

// limiter bounds the rate of failed attempts from each source, with the generic cell rate
// algorithm. Sources share a fixed number of slots, so many of them cost no memory. Successes do
// not count, because a whole laboratory may join from behind one NAT.
type limiter struct {
	mu   sync.Mutex
	free [1024]time.Time // when a slot has its whole burst again
}

// slot takes a /64 network of IPv6 for one source, since one machine can use all of it.
func (l *limiter) slot(from net.Addr) *time.Time {
	address, _ := netip.ParseAddrPort(from.String()) // all others share a slot
	ip := address.Addr().Unmap().AsSlice()
	return &l.free[crc32.ChecksumIEEE(ip[:min(len(ip), 8)])%uint32(len(l.free))]
}

// take counts an attempt, and reports whether it is allowed.
func (l *limiter) take(from net.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	free, now := l.slot(from), time.Now()
	debt := max(free.Sub(now), 0) + attemptEvery
	if debt > burst*attemptEvery {
		return false
	}
	*free = now.Add(debt)
	return true
}

// refund takes back an attempt that has succeeded.
func (l *limiter) refund(from net.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	free := l.slot(from)
	*free = free.Add(-attemptEvery)
}
