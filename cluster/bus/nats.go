package bus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"

	"convoy/keys"
)

const (
	dialTimeout    = 10 * time.Second // limit for the first connection, unless set
	attemptTimeout = 2 * time.Second  // limit for one attempt at one address
	flushTimeout   = 5 * time.Minute  // limit for a round trip behind queued floats, while the server lives
	closeTimeout   = 5 * time.Second  // limit for sending the queued messages in Close
	pingInterval   = 30 * time.Second // between the pings of the NATS client; the watchdog sends its own
	reconnectWait  = 50 * time.Millisecond
	reconnectMore  = 200 * time.Millisecond // upper limit of the random part of the wait
	logInterval    = 10 * time.Second       // between two log lines about the same kind of loss
)

// The pending limits say how much may wait for a subscriber's function before
// the client drops messages. sendQueue is the number of messages that may wait
// for the socket before Publish returns an error. A queued message keeps its
// floats in memory, where the sender has them anyway.
const (
	controlPendingMessages = 1 << 16
	controlPendingBytes    = 64 << 20
	bulkPendingMessages    = 1 << 20
	bulkPendingBytes       = 256 << 20
	sendQueue              = 1 << 13
)

// bulkSuffix ends the subjects for floats. NATS routes by subject, not by
// connection, so each of the two connections needs its own subjects.
const bulkSuffix = ".bulk"

// These are the names of the two connections.
const (
	controlLink = "control"
	bulkLink    = "bulk"
)

// Options are the settings of Dial.
type Options struct {
	URLs    []string      // addresses of the servers, such as nats://host:4222; at least one
	Name    string        // name of the two connections in the server's monitoring
	Timeout time.Duration // limit for the first connection; 0 means 10 s
	Log     *zap.Logger   // nil means no log

	// Keys, if not nil, demands TLS and a coordinator's key of the server, and binds each message
	// to its sender. With a worker's key, Worker is its ID.
	Keys   *keys.Ring
	Worker string
	// Pipe, if not nil, connects to a server in this process, in place of TCP and TLS.
	Pipe func() (net.Conn, error)
	// Through, if not nil, replaces URLs. It returns the addresses of coordinators, whose ports relay
	// to NATS: at least one, and the preferred ones first. It needs Keys.
	Through func() []string
}

// NATS is a carrier over a nats-server. It has two connections, so that a plan
// or an acknowledgement never waits behind megabytes of floats: one for control
// messages, and one for Partial and Gradient. Both reconnect without limit.
// Messages sent in the meantime are lost, and Publish returns an error.
type NATS struct {
	opts    Options
	control *link
	bulk    *link
	payload int    // see Payload
	unwatch func() // stops the watchdog

	mu     sync.Mutex
	subs   map[*natsSub]struct{}
	closed bool

	open      atomic.Bool // true from the end of Dial to Close, while changes are logged
	moving    atomic.Bool // Prefer has ended the connection
	changeMu  sync.Mutex
	connected bool // as last logged

	refusal atomic.Pointer[error] // see TakeRefusal

	published, received, lost, dropped, malformed atomic.Uint64
	sentBytes, receivedBytes                      atomic.Uint64
	badFrame, badSend, denials, problems          seldom
}

var _ Transport = (*NATS)(nil)

// Dial connects to one of the servers. If both connections are not established
// within the time limit or before ctx ends, it returns an error that names the
// servers.
func Dial(ctx context.Context, o Options) (*NATS, error) {
	o.URLs = slices.Clone(o.URLs)
	if o.Through != nil {
		o.URLs = []string{throughURL}
	}
	for i, u := range o.URLs { // allow spaces in a typed list
		o.URLs[i] = strings.TrimSpace(u)
	}
	if err := checkURLs(o.URLs); err != nil {
		return nil, err
	}
	o.Timeout = cmp.Or(o.Timeout, dialTimeout)
	o.Log = cmp.Or(o.Log, zap.NewNop())
	n := &NATS{opts: o, subs: map[*natsSub]struct{}{}}
	up := make(chan struct{}, 2)
	var err error
	if n.control, err = n.newLink(controlLink, up); err != nil {
		return nil, err
	}
	if n.bulk, err = n.newLink(bulkLink, up); err != nil {
		n.control.close()
		return nil, err
	}
	n.unwatch = watch(n.control, n.bulk)
	timer := time.NewTimer(o.Timeout)
	defer timer.Stop()
	for range 2 {
		select {
		case <-up:
		case <-ctx.Done():
			err = ctx.Err()
		case <-timer.C:
			err = n.unreached()
		}
		if err != nil {
			break
		}
	}
	if err == nil {
		err = n.checkPayload()
	}
	if err != nil {
		n.hangUp()
		if o.Through != nil {
			return nil, fmt.Errorf("connect to the cluster at %s: %w", strings.Join(o.Through(), ", "), err)
		}
		return nil, fmt.Errorf("connect to NATS at %s: %w", RedactList(o.URLs), err)
	}
	n.open.Store(true)
	n.changed()
	return n, nil
}

// lastError returns the reason why a connection is not established.
func (n *NATS) lastError() error {
	for _, l := range []*link{n.control, n.bulk} {
		if l.up.Load() {
			continue
		}
		if err := l.conn.LastError(); err != nil {
			return err
		}
		if err := l.refusal.Load(); err != nil {
			return *err
		}
	}
	return errors.New("no answer")
}

// Publish adds m to the queue of the connection for its kind.
func (n *NATS) Publish(subject string, m Message) error {
	if err := checkSubject(subject, false); err != nil {
		return err
	}
	if err := m.Check(); err != nil {
		return err
	}
	if n.opts.Keys != nil {
		subject += sentBy(n.opts.Keys.Self().Role, m.From)
	}
	l := n.control
	if m.Bulk() {
		l, subject = n.bulk, subject+bulkSuffix
	}
	select {
	case <-l.quit:
		return ErrClosed
	default:
	}
	if !l.up.Load() {
		return ErrDisconnected
	}
	if err := l.checkLength(m); err != nil {
		return err
	}
	select {
	case l.queue <- outgoing{subject, m}:
		n.published.Add(1)
		return nil
	default:
		return ErrFull
	}
}

// Connected reports whether both connections are established.
func (n *NATS) Connected() bool {
	return n.control.up.Load() && n.bulk.up.Load()
}

// LocalHost returns the local IP address of the control connection, or "" without one.
// Other clients of the server can usually reach this process there.
func (n *NATS) LocalHost() string {
	host, _, _ := net.SplitHostPort(n.control.conn.LocalAddr()) // "" after an error
	return host
}

// Stats returns the counters. Dropped may be slightly out of date.
func (n *NATS) Stats() Stats {
	s := Stats{
		Published: n.published.Load(),
		Received:  n.received.Load(),
		Lost:      n.lost.Load(),
		Dropped:   n.dropped.Load(),
		Malformed: n.malformed.Load(),
		SentBytes: n.sentBytes.Load(), ReceivedBytes: n.receivedBytes.Load(),
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for sub := range n.subs {
		s.Dropped += sub.dropped()
	}
	return s
}

// Close sends the queued messages, for at most about five seconds, and
// closes both connections.
func (n *NATS) Close() error {
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return nil
	}
	n.closed = true
	subs := n.subs
	n.subs = nil
	n.mu.Unlock()
	n.open.Store(false)
	for s := range subs {
		n.retire(s)
	}
	n.hangUp()
	return nil
}

func (n *NATS) hangUp() {
	var both sync.WaitGroup
	both.Go(n.control.close)
	both.Go(n.bulk.close)
	both.Wait()
	n.unwatch()
}

// changed writes a log line if Connected has changed.
func (n *NATS) changed() {
	if !n.open.Load() {
		return
	}
	n.changeMu.Lock()
	defer n.changeMu.Unlock()
	now := n.Connected()
	if now == n.connected {
		return
	}
	n.connected = now
	if moving := n.moving.Swap(false); now {
		n.opts.Log.Info("connected to NATS", zap.String("url", Redact(n.control.conn.ConnectedUrl())))
	} else if !moving {
		n.opts.Log.Warn("lost the connection to NATS, reconnecting", zap.String("url", RedactList(n.opts.URLs)))
	}
}

// failed receives the errors that nats.go cannot return to a caller.
func (n *NATS) failed(sub *nats.Subscription, err error) {
	if sub == nil || !errors.Is(err, nats.ErrSlowConsumer) {
		if events, now := n.problems.pass(); now { // each attempt to connect may have one
			n.opts.Log.Warn("NATS reports a problem", zap.Int("count", events), zap.String("error", Redact(err.Error())))
		}
		return
	}
	subject := strings.TrimSuffix(strings.TrimSuffix(sub.Subject, bulkSuffix), anySender)
	n.opts.Log.Warn("a subscriber is too slow, messages were dropped", zap.String("subject", subject))
}

// seldom allows one event in each logInterval and counts the others.
type seldom struct {
	mu     sync.Mutex
	next   time.Time
	missed int
}

// pass reports whether to log now, and for how many events.
func (s *seldom) pass() (events int, now bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missed++
	if t := time.Now(); t.After(s.next) {
		events, s.missed, s.next = s.missed, 0, t.Add(logInterval)
		return events, true
	}
	return 0, false
}
