package bus

import (
	"sync"
	"sync/atomic"
)

// inProcessSubscriberQueueSize is the capacity of each subscriber's queue in the in-process transport.
// Further messages are dropped. Credit-based flow control allows 16 chunks in flight for each receiver, and
// each step adds one plan, one leader heartbeat and one ledger row. So a healthy process stays far below
// the limit.
const inProcessSubscriberQueueSize = 1 << 14

// InProcessTransport is the Transport for publishers and subscribers in the same process. All subscribers receive
// the same Message without a copy, so there is no size limit. The transport is safe for concurrent use:
// mu guards subscriptions and closed.
type InProcessTransport struct {
	mu            sync.RWMutex
	subscriptions map[*inProcessSubscription]struct{}
	closed        bool

	publishedMessages, receivedMessages, receiveQueueDrops atomic.Uint64
}

var _ Transport = (*InProcessTransport)(nil)

// inProcessSubscription is one subscription of the in-process transport. It has a message queue, and a
// delivery goroutine that passes the queued messages to the subscriber's callback.
type inProcessSubscription struct {
	subjectPattern string
	queue          chan Message
	quit           chan struct{} // closed to tell the delivery goroutine to stop
	done           chan struct{} // closed by the delivery goroutine when it has stopped
	stopOnce       sync.Once
}

// NewInProcessTransport returns an in-process transport without subscribers.
func NewInProcessTransport() *InProcessTransport {
	return &InProcessTransport{subscriptions: map[*inProcessSubscription]struct{}{}}
}

// Publish adds m to the queue of every subscriber of subject. If a subscriber's queue is full, that
// subscriber misses the message, and Stats.ReceiveQueueDrops counts the loss.
func (l *InProcessTransport) Publish(subject string, m Message) error {
	if err := checkSubject(subject, false); err != nil {
		return err
	}
	if err := m.validateExceptSize(); err != nil {
		return err
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return ErrClosed
	}
	l.publishedMessages.Add(1)
	for s := range l.subscriptions {
		if !matchesPattern(s.subjectPattern, subject) {
			continue
		}
		m.Buffer.Retain() // each subscriber gets its own reference to the buffer
		select {
		case s.queue <- m:
		default:
			m.Buffer.Release()
			l.receiveQueueDrops.Add(1)
		}
	}
	m.Buffer.Release()
	return nil
}

// Subscribe implements Transport. Each subscription has its own queue, and its own goroutine that calls f
// for each queued message.
func (l *InProcessTransport) Subscribe(subject string, f func(Message)) (func(), error) {
	if err := checkSubject(subject, true); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, ErrClosed
	}
	s := &inProcessSubscription{
		subjectPattern: subject,
		queue:          make(chan Message, inProcessSubscriberQueueSize),
		quit:           make(chan struct{}),
		done:           make(chan struct{}),
	}
	l.subscriptions[s] = struct{}{}
	go l.runDeliveryLoop(s, f)
	return func() { l.unsubscribe(s) }, nil
}

func (l *InProcessTransport) runDeliveryLoop(s *inProcessSubscription, f func(Message)) {
	defer close(s.done)
	for {
		select {
		case <-s.quit:
			return
		case m := <-s.queue:
			select {
			case <-s.quit: // check again, because select chooses at random when both channels are ready
				return
			default:
			}
			l.receivedMessages.Add(1)
			f(m)
		}
	}
}

func (l *InProcessTransport) unsubscribe(s *inProcessSubscription) {
	l.mu.Lock()
	delete(l.subscriptions, s)
	l.mu.Unlock()
	s.stopAndWait()
}

// stopAndWait stops the subscription's delivery goroutine, and waits until it has exited.
func (s *inProcessSubscription) stopAndWait() {
	s.stopOnce.Do(func() { close(s.quit) })
	<-s.done
}

// Connected reports whether the in-process transport is still open.
func (l *InProcessTransport) Connected() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return !l.closed
}

// Close ends all subscriptions. Messages that are still queued for subscribers are discarded.
func (l *InProcessTransport) Close() error {
	l.mu.Lock()
	subs := l.subscriptions
	l.subscriptions, l.closed = nil, true
	l.mu.Unlock()
	for s := range subs {
		s.stopAndWait()
	}
	return nil
}

// Stats returns the numbers of messages that the transport has published, delivered and dropped.
func (l *InProcessTransport) Stats() Stats {
	return Stats{PublishedMessages: l.publishedMessages.Load(), ReceivedMessages: l.receivedMessages.Load(), ReceiveQueueDrops: l.receiveQueueDrops.Load()}
}
