package ps

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/metrics"
)

// messenger sends this replica's messages, and counts the received ones that are rejected.
type messenger struct {
	replica, cluster string
	carrier          bus.Transport
	mesh             *mesh.Mesh    // brings gradients directly from workers
	uid              func() string // identifies the cluster, "" while that is not known
	clock            func() time.Duration
	metrics          *metrics.Replica
	log              *zap.Logger

	peers     map[string][]mesh.Peer // by job; accessed only by the loop's goroutine
	foreignAt time.Duration          // when another cluster of this name was last heard, 0 for never; the loop's own
}

// subscribe listens to messages to this replica, and to the hellos of workers. Each job's
// shell listens to its gradients.
func (m *messenger) subscribe(receive func(bus.Message)) (unsubscribe func(), err error) {
	unsubscribe = func() {}
	for _, subject := range []string{bus.ReplicaInbox(m.cluster, m.replica), bus.AllHeartbeatSubjects(m.cluster)} {
		stop, err := m.carrier.Subscribe(subject, receive)
		if err != nil {
			return unsubscribe, fmt.Errorf("subscribe to %s: %w", subject, err)
		}
		before := unsubscribe
		unsubscribe = func() { before(); stop() }
	}
	return unsubscribe, nil
}

func (m *messenger) publish(subject string, msg bus.Message) error {
	msg.Cluster = m.uid()
	err := m.carrier.Publish(subject, msg)
	if err != nil {
		m.log.Debug("message lost", zap.String("subject", subject), zap.Error(err))
	}
	return err
}

func (m *messenger) sendDirect(step int, to []string, msg bus.Message) {
	msg.Cluster = m.uid()
	m.mesh.Send(step, to, msg)
}

// connect replaces the direct connections of one job.
func (m *messenger) connect(job string, peers []mesh.Peer) {
	m.peers[job] = peers
	if len(peers) == 0 {
		delete(m.peers, job)
	}
	m.mesh.Connect(m.uid(), slices.Concat(slices.Collect(maps.Values(m.peers))...))
}

// received counts the bytes from a job's direct connections. Those of other jobs must not make
// a stalled job look busy.
func (m *messenger) received(job string) uint64 { return m.mesh.ReceivedFrom(m.peers[job]) }

// refused counts a rejected message.
func (m *messenger) refused(r bus.Rejection) {
	m.metrics.RefusedMessage(r.Kind, string(r.Reason()))
	m.log.Debug("message refused", zap.String("kind", r.Kind), zap.String("from", r.From), zap.Error(r.Err))
}

// foreignFor is how long another cluster is shown after its last message.
const foreignFor = time.Minute

// heardForeign notes a message of another cluster that has the same name and NATS server.
// It runs in the loop.
func (m *messenger) heardForeign() {
	now := m.clock()
	if m.foreignAt == 0 || now-m.foreignAt > foreignFor {
		m.log.Warn("another cluster has the same name", zap.String("text", m.foreignProblem()))
		// The other cluster may have no other way to hear of this one.
		_ = m.publish(bus.HeartbeatSubject(m.cluster, m.replica), bus.Message{Envelope: &api.Envelope{
			From: m.replica, Body: &api.Envelope_Hello{Hello: &api.Hello{Leaving: true}},
		}})
	}
	m.foreignAt = max(now, 1)
}

// problem says what is wrong with the messages that arrive, "" for nothing. It runs in the
// loop.
func (m *messenger) problem() string {
	if m.foreignAt > 0 && m.clock()-m.foreignAt < foreignFor {
		return m.foreignProblem()
	}
	return ""
}

func (m *messenger) foreignProblem() string {
	return fmt.Sprintf("another cluster has the same name and NATS server: both are called %s; their messages are kept apart, but start one of them with another --cluster, its workers too", m.cluster)
}
