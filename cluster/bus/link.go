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
)

// link is one connection and the goroutine that writes to it. A write to a
// socket blocks if the server has stopped reading, and Publish must not block.
type link struct {
	opts    Options
	conn    *nats.Conn
	up      atomic.Bool // conn's own IsConnected blocks during an attempt to connect
	pinging atomic.Bool // a ping of the watchdog is unanswered
	dialer  net.Dialer
	socket  atomic.Pointer[socket] // the newest; nil before the first
	refusal atomic.Pointer[error]  // why the last attempt to reconnect failed
	denial  atomic.Pointer[error]  // the last failure that keys have caused
	broken  atomic.Pointer[error]  // wraps ErrBroken; nil while conn and its subscriptions work
	payload atomic.Int64           // the limit of the current server, in bytes
	denials *seldom
	queue   chan outgoing
	quit    chan struct{} // closed to stop the goroutine
	done    chan struct{} // closed by the goroutine when it ends
	stop    sync.Once

	failures  atomic.Int64           // of dialThrough
	dialled   atomic.Pointer[string] // the address that it has reached last
	preferred atomic.Pointer[string] // see NATS.Prefer
	strangers sync.Map               // has the addresses at which dialThrough has met errDistrusted
}

type outgoing struct {
	subject string
	message Message
}

// newLink starts to connect and returns immediately. first receives a value
// after the first connection is established.
func (n *NATS) newLink(kind string, first chan<- struct{}) (*link, error) {
	l := &link{
		opts: n.opts, denials: &n.denials,
		queue: make(chan outgoing, sendQueue),
		quit:  make(chan struct{}),
		done:  make(chan struct{}),
	}
	turn := func(up bool) {
		l.up.Store(up)
		n.changed()
	}
	o := nats.GetDefaultOptions()
	o.Servers = n.opts.URLs
	o.Name = n.opts.Name + " " + kind
	if n.opts.Keys != nil {
		o.User = n.opts.Worker
	}
	o.NoEcho = kind == bulkLink // the sender of floats has them already
	o.RetryOnFailedConnect = true
	o.MaxReconnect = -1
	o.ReconnectWait = reconnectWait
	o.ReconnectJitter, o.ReconnectJitterTLS = reconnectMore, reconnectMore
	o.ReconnectBufSize = -1 // old messages would only delay the protocol's repair
	o.IgnoreAuthErrorAbort = true
	o.IgnoreDiscoveredServers = true // use only configured addresses
	o.SkipHostLookup = n.opts.Through != nil
	o.Timeout = min(attemptTimeout, n.opts.Timeout)
	l.dialer.Timeout, o.CustomDialer = o.Timeout, l
	// Only the watchdog decides that a server is lost.
	o.PingInterval, o.MaxPingsOut, o.FlusherTimeout = pingInterval, math.MaxInt, 0
	o.ConnectedCB = func(conn *nats.Conn) {
		l.payload.Store(conn.MaxPayload())
		turn(true)
		first <- struct{}{}
	}
	o.ReconnectedCB = func(conn *nats.Conn) {
		_ = l.flush(conn) // others' later messages then arrive; if conn has failed again, DisconnectedErrCB reports it
		l.payload.Store(conn.MaxPayload())
		turn(true)
	}
	o.ReconnectErrCB = func(_ *nats.Conn, err error) { l.refusal.Store(&err) } // for each failed attempt
	o.DisconnectedErrCB = func(*nats.Conn, error) { l.broken.Store(nil); turn(false) }
	o.ClosedCB = func(conn *nats.Conn) { // nats.go does not reconnect after an error such as too long a message
		if err := conn.LastError(); err != nil && n.open.Load() {
			l.broken.Store(new(fmt.Errorf("the NATS server has ended the connection (%s): %w", Redact(err.Error()), ErrBroken)))
		}
	}
	o.AsyncErrorCB = func(_ *nats.Conn, sub *nats.Subscription, err error) {
		n.noteRefusal(l, err)
		n.failed(sub, err)
	}
	conn, err := o.Connect()
	if err != nil {
		return nil, fmt.Errorf("connect to NATS at %s: %s", RedactList(n.opts.URLs), Redact(err.Error()))
	}
	l.conn = conn
	go n.send(l)
	return l, nil
}

// send writes l's queue to the socket until l is closed. Then it writes what is
// left in the queue.
func (n *NATS) send(l *link) {
	defer close(l.done)
	var frame []byte // reused, since the connection copies it
	for {
		select {
		case o := <-l.queue:
			frame = n.sendOne(l, frame, o)
		case <-l.quit:
			n.drain(l, frame)
			return
		}
	}
}

func (n *NATS) drain(l *link, frame []byte) {
	deadline := time.Now().Add(closeTimeout)
	for time.Now().Before(deadline) {
		select {
		case o := <-l.queue:
			frame = n.sendOne(l, frame, o)
		default:
			if err := l.flush(l.conn); err != nil {
				n.opts.Log.Warn("the last messages to NATS may be lost", zap.Error(err))
			}
			return
		}
	}
}

// sendOne encodes a message into frame. It returns the memory for the next
// message.
func (n *NATS) sendOne(l *link, frame []byte, o outgoing) []byte {
	l.socket.Load().awaitBacklog()
	next, err := Encode(frame[:0], o.message)
	o.message.Buffer.Release()
	if err == nil {
		frame, err = next, l.conn.Publish(o.subject, next)
	}
	if err != nil {
		n.lost.Add(1)
		if events, now := n.badSend.pass(); now {
			n.opts.Log.Warn("messages to NATS are lost", zap.Int("count", events), zap.String("subject", o.subject), zap.Error(err))
		}
		return frame
	}
	n.sentBytes.Add(uint64(len(frame)))
	return frame
}

// flush waits until the server has processed all that was written, including
// subscriptions, or until the connection is lost. Without a connection it returns
// immediately, since nothing would answer.
func (l *link) flush(conn *nats.Conn) error {
	if !conn.IsConnected() {
		return nil
	}
	s, answer := l.socket.Load(), make(chan error, 1)
	go func() { answer <- conn.FlushTimeout(flushTimeout) }() // closing conn ends it
	select {
	case err := <-answer:
		return err
	case <-s.ctx.Done():
		return ErrDisconnected
	}
}

// close stops the goroutine and then closes the connection.
func (l *link) close() {
	l.stop.Do(func() { close(l.quit) })
	for ended := false; !ended; {
		select {
		case <-l.done:
			ended = true
		case <-time.After(closeTimeout):
			l.socket.Load().abort()
		}
	}
	l.conn.Close()
	l.up.Store(false)
}

// natsSub is a subscription of the carrier. It has one NATS subscription on
// each connection.
type natsSub struct {
	mu   sync.Mutex // held while f runs, so that calls from the two connections do not overlap
	gone bool
	subs [2]*nats.Subscription
	once sync.Once
}

// dropped returns the number of messages that exceeded the client's queues.
func (s *natsSub) dropped() (total uint64) {
	for _, sub := range s.subs {
		if d, err := sub.Dropped(); err == nil {
			total += uint64(d)
		}
	}
	return total
}

// Subscribe subscribes on both connections and waits until the server has
// processed it. Other servers of a NATS cluster learn of the subscription a
// little later. Without a connection, it takes effect after the carrier
// connects.
func (n *NATS) Subscribe(subject string, f func(Message)) (func(), error) {
	if err := checkSubject(subject, true); err != nil {
		return nil, err
	}
	if n.opts.Keys != nil {
		subject += anySender
	}
	s, err := n.subscribe(subject, f)
	if err != nil {
		return nil, err
	}
	for _, l := range []*link{n.control, n.bulk} {
		_ = l.flush(l.conn) // a broken connection repeats its subscriptions when it reconnects
	}
	return func() { n.unsubscribe(s) }, nil
}

func (n *NATS) subscribe(subject string, f func(Message)) (*natsSub, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil, ErrClosed
	}
	s := new(natsSub)
	var err error
	s.subs[0], err = n.listen(n.control, subject, s, f, controlPendingMessages, controlPendingBytes)
	if err != nil {
		return nil, err
	}
	s.subs[1], err = n.listen(n.bulk, subject+bulkSuffix, s, f, bulkPendingMessages, bulkPendingBytes)
	if err != nil {
		_ = s.subs[0].Unsubscribe() // the connection is closed anyway
		return nil, err
	}
	n.subs[s] = struct{}{}
	return s, nil
}

func (n *NATS) listen(l *link, subject string, s *natsSub, f func(Message), messages, bytes int) (*nats.Subscription, error) {
	sub, err := l.conn.Subscribe(subject, func(raw *nats.Msg) {
		m, err := n.decode(l, raw)
		if err != nil {
			n.malformed.Add(1)
			if l == n.bulk {
				n.refusal.CompareAndSwap(nil, new(fmt.Errorf("%w: %w", ErrDamaged, err)))
			}
			if events, now := n.badFrame.pass(); now {
				n.opts.Log.Warn("dropped malformed messages", zap.Int("count", events), zap.String("subject", raw.Subject), zap.Error(err))
			}
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.gone {
			n.received.Add(1)
			n.receivedBytes.Add(uint64(len(raw.Data)))
			f(m)
		}
	})
	if err == nil {
		err = sub.SetPendingLimits(messages, bytes)
	}
	if err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	return sub, nil
}

// decode also checks the sender, if the cluster has keys.
func (n *NATS) decode(l *link, raw *nats.Msg) (Message, error) {
	m, err := Decode(raw.Data)
	if err != nil || n.opts.Keys == nil {
		return m, err
	}
	subject := raw.Subject
	if l == n.bulk {
		subject, _ = cutLast(subject)
	}
	if err := m.checkSender(subject); err != nil {
		m.Buffer.Release()
		return Message{}, err
	}
	return m, nil
}

func (n *NATS) unsubscribe(s *natsSub) {
	n.mu.Lock()
	delete(n.subs, s)
	n.mu.Unlock()
	n.retire(s)
}

// retire ends s and waits for a running call of its function.
func (n *NATS) retire(s *natsSub) {
	s.once.Do(func() {
		n.dropped.Add(s.dropped())
		for _, sub := range s.subs {
			_ = sub.Unsubscribe() // fails only on a closed connection, which has no subscriptions
		}
	})
	s.mu.Lock()
	s.gone = true
	s.mu.Unlock()
}
