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
	// defaultDialTimeout is how long Dial waits for the first connection if Options.DialTimeout is 0. It
	// allows several connection attempts, yet reports a wrong address soon.
	defaultDialTimeout = 10 * time.Second
	// connectAttemptTimeout limits one connection attempt to one address, so that an unresponsive server
	// does not keep the client from trying the next one.
	connectAttemptTimeout = 2 * time.Second
	// flushTimeout limits a ping's round trip to the NATS server. It is long because a ping may wait
	// behind queued gradients on a slow link. The watchdog detects a dead server much sooner.
	flushTimeout = 5 * time.Minute
	// closeTimeout limits how long Close tries to send queued messages, so that a stalled server cannot
	// block the shutdown of the process.
	closeTimeout = 5 * time.Second
	// pingInterval is the time between the keep-alive pings of nats.go. They can be rare, because the
	// watchdog sends its own pings to detect failures.
	pingInterval = 30 * time.Second
	// reconnectWait is the base delay between reconnection attempts. It is short because all messages
	// are lost while the transport is disconnected.
	reconnectWait = 50 * time.Millisecond
	// maxReconnectJitter bounds the random delay that is added to reconnectWait, so that many clients do
	// not reconnect at the same moment.
	maxReconnectJitter = 200 * time.Millisecond
	// failureLogInterval is the minimum time between two log lines about the same kind of failure, so that
	// a stream of lost messages does not flood the log.
	failureLogInterval = 10 * time.Second
)

// These limits bound the received messages that may wait for one subscriber's callback, on the control
// and the bulk connection. Beyond a limit, nats.go drops messages. Lower limits would lose messages
// whenever a subscriber falls briefly behind; higher limits let a stuck subscriber use more memory.
// A process with little memory has lower limits: a quarter of it for bulk messages, and a sixteenth for
// control messages.
const (
	maxControlMessagesPerSubscriber = 1 << 16
	maxControlBytesPerSubscriber    = 64 << 20
	maxBulkMessagesPerSubscriber    = 1 << 20
	maxBulkBytesPerSubscriber       = 256 << 20
)

// maxSendQueueMessages is the capacity of each connection's send queue. When the queue is full, Publish
// returns ErrSendQueueFull. A long queue is cheap, because a queued message only refers to floats that the sender
// holds in memory anyway.
const maxSendQueueMessages = 1 << 13

// bulkSubjectSuffix is appended to the subject of each bulk message, such as a gradient chunk. NATS routes
// by subject and not by connection, so the control and bulk connections need distinct subjects.
const bulkSubjectSuffix = ".bulk"

// These names identify a transport's control and bulk connections in the NATS server's monitoring.
const (
	controlLinkName = "control"
	bulkLinkName    = "bulk"
)

// Options configures the NATS transport that Dial creates.
type Options struct {
	URLs        []string      // addresses of the NATS servers, such as nats://host:4222; at least one
	ClientName  string        // client name that the NATS server's monitoring shows for both connections
	DialTimeout time.Duration // how long Dial waits for the first connection; 0 means 10 s
	Log         *zap.Logger   // receives connection changes and message losses; nil disables logging

	// TLSKeys, if not nil, turns on mutual TLS. The server must then present a coordinator's certificate,
	// and receivers verify the sender of each message.
	TLSKeys *keys.Ring
	// WorkerID is the worker's ID, if TLSKeys holds a worker's key. It is sent as the NATS user name.
	WorkerID string
	// DialInProcess, if not nil, connects to a NATS server in the same process, instead of using TCP and TLS.
	DialInProcess func() (net.Conn, error)
	// RelayAddresses, if not nil, replaces URLs: the transport then reaches NATS through a coordinator's port,
	// which relays the connection. The function returns at least one coordinator address, in order of
	// preference. Relaying requires TLSKeys.
	RelayAddresses func() []string
}

// NATS is the Transport that sends messages through a NATS server. It is safe for concurrent use.
//
// The transport has two connections, so that a plan or an acknowledgement never waits behind megabytes
// of gradients: a control connection, and a bulk connection (see Message.IsBulk). Both connections
// reconnect indefinitely. While a connection is down, Publish returns ErrDisconnected for its messages.
type NATS struct {
	opts            Options
	controlLink     *natsLink
	bulkLink        *natsLink
	maxPayloadBytes int // the size limit for an encoded message; Dial sets it once
	stopWatchdog    func()

	mu            sync.Mutex // guards subscriptions and closed
	subscriptions map[*natsSubscription]struct{}
	closed        bool

	// connectionLoggingEnabled is true from the end of a successful Dial until Close. Outside that period,
	// connecting and disconnecting are expected, and are not reported.
	connectionLoggingEnabled atomic.Bool
	// switchingRelay is true after NATS.Prefer has deliberately closed a connection to switch to another
	// coordinator. It suppresses the warning about a lost connection.
	switchingRelay    atomic.Bool
	connectionLogMu   sync.Mutex // guards loggedAsConnected
	loggedAsConnected bool       // the connection state that logConnectionChange last reported

	// pendingAsyncRejection holds a rejection that no call of Publish could return: a publish that the server
	// denied, or a corrupt bulk message. NATS.TakeAsyncRejection returns and clears it.
	pendingAsyncRejection atomic.Pointer[error]

	publishedMessages, receivedMessages                atomic.Uint64
	sendFailures, receiveQueueDrops, malformedMessages atomic.Uint64
	sentBytes, receivedBytes                           atomic.Uint64

	malformedLogLimiter, sendErrLogLimiter logLimiter
	authErrLogLimiter, asyncErrLogLimiter  logLimiter
}

var _ Transport = (*NATS)(nil)

// Dial connects to one of the configured NATS servers and returns the transport. If the control and bulk
// connections are not both established within Options.DialTimeout and before ctx ends, Dial returns an error
// that names the servers.
func Dial(ctx context.Context, o Options) (*NATS, error) {
	o.URLs = slices.Clone(o.URLs)
	if o.RelayAddresses != nil {
		o.URLs = []string{relayPlaceholderURL}
	}
	for i, u := range o.URLs { // a user may type spaces after the commas in a list of URLs
		o.URLs[i] = strings.TrimSpace(u)
	}
	if err := checkURLs(o.URLs); err != nil {
		return nil, err
	}
	o.DialTimeout = cmp.Or(o.DialTimeout, defaultDialTimeout)
	o.Log = cmp.Or(o.Log, zap.NewNop())
	n := &NATS{opts: o, subscriptions: map[*natsSubscription]struct{}{}}
	up := make(chan struct{}, 2)
	var err error
	if n.controlLink, err = n.newLink(controlLinkName, up); err != nil {
		return nil, err
	}
	if n.bulkLink, err = n.newLink(bulkLinkName, up); err != nil {
		n.controlLink.close()
		return nil, err
	}
	n.stopWatchdog = startWatchdog(n.controlLink, n.bulkLink)
	timer := time.NewTimer(o.DialTimeout)
	defer timer.Stop()
	for range 2 {
		select {
		case <-up:
		case <-ctx.Done():
			err = ctx.Err()
		case <-timer.C:
			err = n.explainDialFailure()
		}
		if err != nil {
			break
		}
	}
	if err == nil {
		err = n.initPayloadLimit()
	}
	if err != nil {
		n.closeLinks()
		if o.RelayAddresses != nil {
			return nil, fmt.Errorf("connect to the cluster at %s: %w", strings.Join(o.RelayAddresses(), ", "), err)
		}
		return nil, fmt.Errorf("connect to NATS at %s: %w", RedactURLs(o.URLs), err)
	}
	n.connectionLoggingEnabled.Store(true)
	n.logConnectionChange()
	return n, nil
}

// lastConnectError returns the most recent error of a connection that is not established, or a generic
// error if none was recorded.
func (n *NATS) lastConnectError() error {
	for _, l := range []*natsLink{n.controlLink, n.bulkLink} {
		if l.connected.Load() {
			continue
		}
		if err := l.conn.LastError(); err != nil {
			return err
		}
		if err := l.lastReconnectErr.Load(); err != nil {
			return *err
		}
	}
	return errors.New("no answer")
}

// Publish implements Transport. It validates m and adds it to the send queue of the control connection or
// of the bulk connection, depending on the message's kind.
func (n *NATS) Publish(subject string, m Message) error {
	if err := checkSubject(subject, false); err != nil {
		return err
	}
	if err := m.Validate(); err != nil {
		return err
	}
	if n.opts.TLSKeys != nil {
		subject += senderSubjectSuffix(n.opts.TLSKeys.Self().Role, m.From)
	}
	l := n.controlLink
	if m.IsBulk() {
		l, subject = n.bulkLink, subject+bulkSubjectSuffix
	}
	select {
	case <-l.quit:
		return ErrClosed
	default:
	}
	if !l.connected.Load() {
		return ErrDisconnected
	}
	if err := l.checkMessageSize(m); err != nil {
		return err
	}
	select {
	case l.sendQueue <- queuedMessage{subject, m}:
		n.publishedMessages.Add(1)
		return nil
	default:
		return ErrSendQueueFull
	}
}

// Connected reports whether both the control and the bulk connection to NATS are established.
func (n *NATS) Connected() bool {
	return n.controlLink.connected.Load() && n.bulkLink.connected.Load()
}

// LocalIP returns the local IP address of the control connection, or "" while it is disconnected.
// Other clients of the same NATS server can usually reach this process at that address.
func (n *NATS) LocalIP() string {
	host, _, _ := net.SplitHostPort(n.controlLink.conn.LocalAddr()) // host is "" if there is no local address to parse
	return host
}

// Stats returns the transport's message and byte counters. Stats.ReceiveQueueDrops may be slightly out
// of date.
func (n *NATS) Stats() Stats {
	s := Stats{
		PublishedMessages: n.publishedMessages.Load(),
		ReceivedMessages:  n.receivedMessages.Load(),
		SendFailures:      n.sendFailures.Load(),
		ReceiveQueueDrops: n.receiveQueueDrops.Load(),
		MalformedMessages: n.malformedMessages.Load(),
		SentBytes:         n.sentBytes.Load(), ReceivedBytes: n.receivedBytes.Load(),
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for sub := range n.subscriptions {
		s.ReceiveQueueDrops += sub.receiveQueueDrops()
	}
	return s
}

// Close ends all subscriptions, tries for about five seconds to send the queued messages, and closes
// both NATS connections.
func (n *NATS) Close() error {
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return nil
	}
	n.closed = true
	subs := n.subscriptions
	n.subscriptions = nil
	n.mu.Unlock()
	n.connectionLoggingEnabled.Store(false)
	for s := range subs {
		n.endSubscription(s)
	}
	n.closeLinks()
	return nil
}

func (n *NATS) closeLinks() {
	var both sync.WaitGroup
	both.Go(n.controlLink.close)
	both.Go(n.bulkLink.close)
	both.Wait()
	n.stopWatchdog()
}

// logConnectionChange logs that the transport has connected to NATS or has lost its connection, if the
// state differs from the state that was last logged.
func (n *NATS) logConnectionChange() {
	if !n.connectionLoggingEnabled.Load() {
		return
	}
	n.connectionLogMu.Lock()
	defer n.connectionLogMu.Unlock()
	connected := n.Connected()
	if connected == n.loggedAsConnected {
		return
	}
	n.loggedAsConnected = connected
	if switching := n.switchingRelay.Swap(false); connected {
		n.opts.Log.Info("connected to NATS", zap.String("url", RedactCredentials(n.controlLink.conn.ConnectedUrl())))
	} else if !switching {
		n.opts.Log.Warn("lost the connection to NATS, reconnecting", zap.String("url", RedactURLs(n.opts.URLs)))
	}
}

// handleAsyncError logs an error that nats.go reports through its callback, such as a slow subscriber.
func (n *NATS) handleAsyncError(sub *nats.Subscription, err error) {
	if sub == nil || !errors.Is(err, nats.ErrSlowConsumer) {
		if events, allowed := n.asyncErrLogLimiter.allow(); allowed { // rate-limited, because every connection attempt may report an error
			n.opts.Log.Warn("NATS reports a problem", zap.Int("count", events), zap.String("error", RedactCredentials(err.Error())))
		}
		return
	}
	subject := strings.TrimSuffix(strings.TrimSuffix(sub.Subject, bulkSubjectSuffix), anySenderSubjectSuffix)
	n.opts.Log.Warn("a subscriber is too slow, messages were dropped", zap.String("subject", subject))
}

// logLimiter rate-limits one kind of log line to one line in each failureLogInterval, and counts the events
// in between. It is safe for concurrent use.
type logLimiter struct {
	mu             sync.Mutex
	nextLogAt      time.Time
	unloggedEvents int
}

// allow records one event, and reports whether the caller may log it. If so, events is the number of
// events since the previous log line, including this event.
func (l *logLimiter) allow() (events int, allowed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unloggedEvents++
	if t := time.Now(); t.After(l.nextLogAt) {
		events, l.unloggedEvents, l.nextLogAt = l.unloggedEvents, 0, t.Add(failureLogInterval)
		return events, true
	}
	return 0, false
}
