package bus

import (
	"fmt"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"

	"convoy/internal/system/host"
)

// natsLink is one of a NATS transport's two client connections, together with a send queue and the
// goroutine that drains the queue. Publish only enqueues, because sending blocks when the server stops
// reading, and Publish must not block.
//
// Publishers, the watchdog and the callbacks of nats.go all use a natsLink concurrently, so its mutable
// fields are atomic.
type natsLink struct {
	opts Options
	conn *nats.Conn
	// connected mirrors conn.IsConnected, which cannot be used because it blocks during a connection
	// attempt.
	connected   atomic.Bool
	pingPending atomic.Bool // true while the watchdog waits for the server's response to a ping
	dialer      net.Dialer
	socket      atomic.Pointer[socket] // the most recently dialled socket; nil before the first dial

	lastReconnectErr atomic.Pointer[error] // the error of the most recent failed reconnection attempt
	lastAuthErr      atomic.Pointer[error] // the most recent failure of TLS authentication
	// fatalErr is set, and wraps ErrUnrecoverableRejection, when the server has permanently closed the connection
	// or denied a subscription. It is cleared when the connection drops.
	fatalErr atomic.Pointer[error]

	maxPayloadBytes   atomic.Int64 // the message size limit of the currently connected server
	authErrLogLimiter *logLimiter
	sendQueue         chan queuedMessage
	quit              chan struct{} // closed to tell the send loop to stop
	done              chan struct{} // closed by the send loop when it has stopped
	stopOnce          sync.Once

	// The remaining fields are used only if coordinators relay the connection to NATS (Options.RelayAddresses).

	// failedRelayHandshakes counts the failed TLS handshakes with relays. Each failure rotates the list of
	// addresses by one, so that the next attempt begins with another coordinator.
	failedRelayHandshakes     atomic.Int64
	lastAcceptingRelayAddress atomic.Pointer[string] // the coordinator that last accepted a TCP connection
	preferredRelayAddress     atomic.Pointer[string] // the address to dial first, as set by NATS.Prefer
	// untrustedRelayAddresses is the set of addresses whose server could not prove that it is a coordinator
	// of this cluster.
	untrustedRelayAddresses sync.Map
}

// queuedMessage is a published message that waits in a link's send queue.
type queuedMessage struct {
	subject string
	message Message
}

// newLink creates a NATS client connection and starts its send loop. It returns without waiting for the
// server. firstConnected receives a value when the connection is established for the first time.
func (n *NATS) newLink(linkName string, firstConnected chan<- struct{}) (*natsLink, error) {
	l := &natsLink{
		opts: n.opts, authErrLogLimiter: &n.authErrLogLimiter,
		sendQueue: make(chan queuedMessage, maxSendQueueMessages),
		quit:      make(chan struct{}),
		done:      make(chan struct{}),
	}
	setConnected := func(up bool) {
		l.connected.Store(up)
		n.logConnectionChange()
	}
	o := nats.GetDefaultOptions()
	o.Servers = n.opts.URLs
	o.Name = n.opts.ClientName + " " + linkName
	if n.opts.TLSKeys != nil {
		o.User = n.opts.WorkerID
	}
	o.NoEcho = linkName == bulkLinkName // the sender of a gradient chunk does not need a copy of it
	o.RetryOnFailedConnect = true
	o.MaxReconnect = -1
	o.ReconnectWait = reconnectWait
	o.ReconnectJitter, o.ReconnectJitterTLS = maxReconnectJitter, maxReconnectJitter
	o.ReconnectBufSize = -1 // buffer nothing while disconnected: stale messages would only delay retransmission
	o.IgnoreAuthErrorAbort = true
	o.IgnoreDiscoveredServers = true // connect only to the configured addresses, not to those that servers announce
	o.SkipHostLookup = n.opts.RelayAddresses != nil
	o.Timeout = min(connectAttemptTimeout, n.opts.DialTimeout)
	l.dialer.Timeout, o.CustomDialer = o.Timeout, l
	// Disable the ping and write timeouts of nats.go. Only this package's watchdog decides that a server
	// is dead, because it can tell a dead server from a slow link.
	o.PingInterval, o.MaxPingsOut, o.FlusherTimeout = pingInterval, math.MaxInt, 0
	o.ConnectedCB = func(conn *nats.Conn) {
		l.maxPayloadBytes.Store(conn.MaxPayload())
		setConnected(true)
		firstConnected <- struct{}{}
	}
	o.ReconnectedCB = func(conn *nats.Conn) {
		// Wait until the server has restored the subscriptions, so that messages published from then on
		// arrive. If the connection has failed again, DisconnectedErrCB reports the failure.
		_ = l.flush(conn)
		l.maxPayloadBytes.Store(conn.MaxPayload())
		setConnected(true)
	}
	o.ReconnectErrCB = func(_ *nats.Conn, err error) { l.lastReconnectErr.Store(&err) } // nats.go calls this after each failed reconnection attempt
	o.DisconnectedErrCB = func(*nats.Conn, error) { l.fatalErr.Store(nil); setConnected(false) }
	o.ClosedCB = func(conn *nats.Conn) { // nats.go closes for good after a fatal error, such as an oversized message
		if err := conn.LastError(); err != nil && n.connectionLoggingEnabled.Load() {
			l.fatalErr.Store(new(fmt.Errorf("the NATS server has ended the connection (%s): %w", RedactCredentials(err.Error()), ErrUnrecoverableRejection)))
		}
	}
	o.AsyncErrorCB = func(_ *nats.Conn, sub *nats.Subscription, err error) {
		n.recordServerRejection(l, err)
		n.handleAsyncError(sub, err)
	}
	conn, err := o.Connect()
	if err != nil {
		return nil, fmt.Errorf("connect to NATS at %s: %s", RedactURLs(n.opts.URLs), RedactCredentials(err.Error()))
	}
	l.conn = conn
	go n.runSendLoop(l)
	return l, nil
}

// runSendLoop sends the messages in the link's send queue until the link is closed. It then tries to
// send the messages that are still queued.
func (n *NATS) runSendLoop(l *natsLink) {
	defer close(l.done)
	var frame []byte // one encoding buffer serves all messages, because nats.go copies the bytes
	for {
		select {
		case o := <-l.sendQueue:
			frame = n.sendMessage(l, frame, o)
		case <-l.quit:
			n.drainSendQueue(l, frame)
			return
		}
	}
}

// drainSendQueue sends the messages that are still queued when the link closes, and waits until the
// server has processed them. It stops taking messages from the queue after closeTimeout.
func (n *NATS) drainSendQueue(l *natsLink, encodeBuffer []byte) {
	deadline := time.Now().Add(closeTimeout)
	for time.Now().Before(deadline) {
		select {
		case o := <-l.sendQueue:
			encodeBuffer = n.sendMessage(l, encodeBuffer, o)
		default:
			if err := l.flush(l.conn); err != nil {
				n.opts.Log.Warn("the last messages to NATS may be lost", zap.Error(err))
			}
			return
		}
	}
}

// sendMessage encodes a queued message into encodeBuffer and publishes it. A failure is counted and
// logged. sendMessage returns the buffer, which may have grown, for reuse with the next message.
func (n *NATS) sendMessage(l *natsLink, encodeBuffer []byte, queued queuedMessage) []byte {
	l.socket.Load().awaitBacklogDrained()
	next, err := Encode(encodeBuffer[:0], queued.message)
	queued.message.Buffer.Release()
	if err == nil {
		encodeBuffer, err = next, l.conn.Publish(queued.subject, next)
	}
	if err != nil {
		n.sendFailures.Add(1)
		if events, allowed := n.sendErrLogLimiter.allow(); allowed {
			n.opts.Log.Warn("messages to NATS are lost", zap.Int("count", events), zap.String("subject", queued.subject), zap.Error(err))
		}
		return encodeBuffer
	}
	n.sentBytes.Add(uint64(len(encodeBuffer)))
	return encodeBuffer
}

// flush waits until the NATS server has processed all messages and subscriptions written so far, or
// until the connection is lost. If the link is disconnected, flush returns nil immediately.
func (l *natsLink) flush(conn *nats.Conn) error {
	if !conn.IsConnected() {
		return nil
	}
	s, answer := l.socket.Load(), make(chan error, 1)
	go func() { answer <- conn.FlushTimeout(flushTimeout) }() // this goroutine ends at the latest when conn is closed
	select {
	case err := <-answer:
		return err
	case <-s.ctx.Done():
		return ErrDisconnected
	}
}

// close stops the link's send loop and then closes the NATS connection. If the send loop is still
// blocked after closeTimeout, close aborts the socket to unblock it.
func (l *natsLink) close() {
	l.stopOnce.Do(func() { close(l.quit) })
	for stopped := false; !stopped; {
		select {
		case <-l.done:
			stopped = true
		case <-time.After(closeTimeout):
			l.socket.Load().abort()
		}
	}
	l.conn.Close()
	l.connected.Store(false)
}

// natsSubscription is one subscription of the NATS transport. It consists of two nats.go subscriptions:
// one on the control connection and one on the bulk connection.
type natsSubscription struct {
	// mu guards unsubscribed. It is also held while the subscriber's callback runs, so that deliveries
	// from the two connections never overlap.
	mu                sync.Mutex
	unsubscribed      bool
	linkSubscriptions [2]*nats.Subscription
	unsubscribeOnce   sync.Once
}

// receiveQueueDrops returns the number of messages that nats.go has discarded for this subscription
// because its receive queues were full.
func (s *natsSubscription) receiveQueueDrops() (total uint64) {
	for _, sub := range s.linkSubscriptions {
		if d, err := sub.Dropped(); err == nil {
			total += uint64(d)
		}
	}
	return total
}

// Subscribe implements Transport. It subscribes on the control and the bulk connection, and waits until
// the server has processed both subscriptions. Other servers of a NATS cluster learn of the subscription
// slightly later. If the transport is disconnected, the subscription takes effect on reconnection.
func (n *NATS) Subscribe(subject string, f func(Message)) (func(), error) {
	if err := checkSubject(subject, true); err != nil {
		return nil, err
	}
	if n.opts.TLSKeys != nil {
		subject += anySenderSubjectSuffix
	}
	s, err := n.subscribe(subject, f)
	if err != nil {
		return nil, err
	}
	for _, l := range []*natsLink{n.controlLink, n.bulkLink} {
		_ = l.flush(l.conn) // a failure is harmless: nats.go resubscribes when it reconnects
	}
	return func() { n.unsubscribe(s) }, nil
}

func (n *NATS) subscribe(subject string, f func(Message)) (*natsSubscription, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil, ErrClosed
	}
	s := new(natsSubscription)
	var err error
	s.linkSubscriptions[0], err = n.subscribeOnLink(n.controlLink, subject, s, f, maxControlMessagesPerSubscriber, int(min(maxControlBytesPerSubscriber, host.Memory()/16)))
	if err != nil {
		return nil, err
	}
	s.linkSubscriptions[1], err = n.subscribeOnLink(n.bulkLink, subject+bulkSubjectSuffix, s, f, maxBulkMessagesPerSubscriber, int(min(maxBulkBytesPerSubscriber, host.Memory()/4)))
	if err != nil {
		_ = s.linkSubscriptions[0].Unsubscribe() // subscribing fails only on a closed connection, so this error adds nothing
		return nil, err
	}
	n.subscriptions[s] = struct{}{}
	return s, nil
}

func (n *NATS) subscribeOnLink(l *natsLink, subject string, s *natsSubscription, f func(Message), maxPendingMessages, maxPendingBytes int) (*nats.Subscription, error) {
	sub, err := l.conn.Subscribe(subject, func(raw *nats.Msg) {
		m, err := n.decodeAndCheckSender(l, raw)
		if err != nil {
			n.malformedMessages.Add(1)
			if l == n.bulkLink {
				n.pendingAsyncRejection.CompareAndSwap(nil, new(fmt.Errorf("%w: %w", ErrCorruptMessage, err)))
			}
			if events, allowed := n.malformedLogLimiter.allow(); allowed {
				n.opts.Log.Warn("dropped malformed messages", zap.Int("count", events), zap.String("subject", raw.Subject), zap.Error(err))
			}
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.unsubscribed {
			n.receivedMessages.Add(1)
			n.receivedBytes.Add(uint64(len(raw.Data)))
			f(m)
		}
	})
	if err == nil {
		err = sub.SetPendingLimits(maxPendingMessages, maxPendingBytes)
	}
	if err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	return sub, nil
}

// decodeAndCheckSender decodes a received NATS message. If the cluster uses TLS keys, it also checks that
// the authenticated sender named in the subject may send this message.
func (n *NATS) decodeAndCheckSender(l *natsLink, raw *nats.Msg) (Message, error) {
	m, err := Decode(raw.Data)
	if err != nil || n.opts.TLSKeys == nil {
		return m, err
	}
	subject := raw.Subject
	if l == n.bulkLink {
		subject, _ = cutLastToken(subject)
	}
	if err := m.checkSender(subject); err != nil {
		m.Buffer.Release()
		return Message{}, err
	}
	return m, nil
}

func (n *NATS) unsubscribe(s *natsSubscription) {
	n.mu.Lock()
	delete(n.subscriptions, s)
	n.mu.Unlock()
	n.endSubscription(s)
}

// endSubscription unsubscribes s on both connections, and waits until any running call of the
// subscriber's callback has returned.
func (n *NATS) endSubscription(s *natsSubscription) {
	s.unsubscribeOnce.Do(func() {
		n.receiveQueueDrops.Add(s.receiveQueueDrops())
		for _, sub := range s.linkSubscriptions {
			_ = sub.Unsubscribe() // Unsubscribe fails only on a closed connection, which has no subscriptions
		}
	})
	s.mu.Lock()
	s.unsubscribed = true
	s.mu.Unlock()
}
