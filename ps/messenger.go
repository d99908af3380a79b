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
	replicaID, clusterName string
	transport              bus.Transport
	workerMesh             *mesh.Mesh    // brings gradients directly from workers
	clusterUID             func() string // identifies the cluster, "" while that is not known
	clock                  func() time.Duration
	metrics                *metrics.Replica
	log                    *zap.Logger

	directPeersByJob     map[string][]mesh.Peer // by job; accessed only by the loop's goroutine
	lastForeignMessageAt time.Duration          // when another cluster of this name was last heard, 0 for never; the loop's own
}

// subscribe listens to messages to this replica, and to the hellos of workers. Each job's
// shell listens to its gradients.
func (m *messenger) subscribe(receive func(bus.Message)) (unsubscribe func(), err error) {
	unsubscribe = func() {}
	for _, subject := range []string{bus.ReplicaInbox(m.clusterName, m.replicaID), bus.AllHeartbeatSubjects(m.clusterName)} {
		stop, err := m.transport.Subscribe(subject, receive)
		if err != nil {
			return unsubscribe, fmt.Errorf("subscribe to %s: %w", subject, err)
		}
		before := unsubscribe
		unsubscribe = func() { before(); stop() }
	}
	return unsubscribe, nil
}

func (m *messenger) publish(subject string, msg bus.Message) error {
	msg.Cluster = m.clusterUID()
	err := m.transport.Publish(subject, msg)
	if err != nil {
		m.log.Debug("message lost", zap.String("subject", subject), zap.Error(err))
	}
	return err
}

func (m *messenger) sendDirect(step int, to []string, msg bus.Message) {
	msg.Cluster = m.clusterUID()
	m.workerMesh.Send(step, to, msg)
}

// setDirectPeers replaces the direct connections of one job.
func (m *messenger) setDirectPeers(jobID string, peers []mesh.Peer) {
	m.directPeersByJob[jobID] = peers
	if len(peers) == 0 {
		delete(m.directPeersByJob, jobID)
	}
	m.workerMesh.Connect(m.clusterUID(), slices.Concat(slices.Collect(maps.Values(m.directPeersByJob))...))
}

// directBytesReceived counts the bytes from a job's direct connections. Those of other jobs must not make
// a stalled job look busy.
func (m *messenger) directBytesReceived(jobID string) uint64 {
	return m.workerMesh.ReceivedFrom(m.directPeersByJob[jobID])
}

// countRejection counts a rejected message.
func (m *messenger) countRejection(r bus.Rejection) {
	m.metrics.RefusedMessage(r.Kind, string(r.Reason()))
	m.log.Debug("message refused", zap.String("kind", r.Kind), zap.String("from", r.From), zap.Error(r.Err))
}

// foreignClusterWarningTTL is how long another cluster is shown after its last message.
const foreignClusterWarningTTL = time.Minute

// handleForeignCluster notes a message of another cluster that has the same name and NATS server.
// It runs in the loop.
func (m *messenger) handleForeignCluster() {
	now := m.clock()
	if m.lastForeignMessageAt == 0 || now-m.lastForeignMessageAt > foreignClusterWarningTTL {
		m.log.Warn("another cluster has the same name", zap.String("text", m.nameClashMessage()))
		// The other cluster may have no other way to hear of this one.
		_ = m.publish(bus.HeartbeatSubject(m.clusterName, m.replicaID), bus.Message{Envelope: &api.Envelope{
			From: m.replicaID, Body: &api.Envelope_Hello{Hello: &api.Hello{Leaving: true}},
		}})
	}
	m.lastForeignMessageAt = max(now, 1)
}

// describeRecentNameClash says what is wrong with the messages that arrive, "" for nothing. It runs in the
// loop.
func (m *messenger) describeRecentNameClash() string {
	if m.lastForeignMessageAt > 0 && m.clock()-m.lastForeignMessageAt < foreignClusterWarningTTL {
		return m.nameClashMessage()
	}
	return ""
}

func (m *messenger) nameClashMessage() string {
	return fmt.Sprintf("another cluster has the same name and NATS server: both are called %s; their messages are kept apart, but start one of them with another --cluster, its workers too", m.clusterName)
}
