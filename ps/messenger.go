package ps

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/metrics"
)

// messenger sends this replica's messages, over the bus or over direct
// connections to workers, and stamps each with the cluster's UID. It also
// counts the incoming messages that the replica rejects. Only the event loop
// may access its mutable fields.
type messenger struct {
	replicaID, clusterName string
	transport              bus.Transport
	// workerMesh has the direct TCP connections over which workers send
	// gradients to this replica without passing through NATS.
	workerMesh *mesh.Mesh
	// clusterUID returns the cluster's unique ID, or "" while this replica does
	// not know it.
	clusterUID func() string
	clock      func() time.Duration
	metrics    *metrics.Replica
	log        *zap.Logger

	// directPeersByJob lists, by job ID, the workers to which this replica
	// keeps direct TCP connections. Only the event loop may access it.
	directPeersByJob map[string][]mesh.Peer
	// lastNameClashMessageAt is when the last message from another cluster with
	// the same name arrived, as time since the replica's start. 0 means never.
	// Only the event loop may access it.
	lastNameClashMessageAt time.Duration
}

// subscribe subscribes receive to the bus messages that are addressed to this
// replica, and to all worker heartbeats. Each jobDriver subscribes to its job's
// gradients separately. Call unsubscribe even if subscribe returns an error.
func (m *messenger) subscribe(receive func(bus.Message)) (unsubscribe func(), err error) {
	unsubscribe = func() {}
	for _, subject := range []string{bus.ReplicaInboxSubject(m.clusterName, m.replicaID), bus.WorkerHeartbeatWildcard(m.clusterName)} {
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

func (m *messenger) sendDirectToWorkers(step int, workers []string, msg bus.Message) {
	msg.Cluster = m.clusterUID()
	m.workerMesh.Send(step, workers, msg)
}

// setDirectPeers sets the workers to which this replica keeps direct TCP
// connections for one job. An empty list drops the job's connections.
func (m *messenger) setDirectPeers(jobID string, peers []mesh.Peer) {
	m.directPeersByJob[jobID] = peers
	if len(peers) == 0 {
		delete(m.directPeersByJob, jobID)
	}
	m.workerMesh.SetPeers(m.clusterUID(), slices.Concat(slices.Collect(maps.Values(m.directPeersByJob))...))
}

// directBytesReceived returns the number of bytes received over direct
// connections from one job's workers. It excludes other jobs' traffic, which
// would make a stalled job appear to progress.
func (m *messenger) directBytesReceived(jobID string) uint64 {
	return m.workerMesh.BytesReceivedFrom(m.directPeersByJob[jobID])
}

// countRejectedMessage counts a rejected incoming message in the replica's metrics,
// and logs it at debug level.
func (m *messenger) countRejectedMessage(r bus.Rejection) {
	m.metrics.CountRejectedMessage(r.MessageKind, string(r.Reason()))
	m.log.Debug("message refused", zap.String("kind", r.MessageKind), zap.String("from", r.SenderID), zap.Error(r.Err))
}

// clusterNameClashWarningTTL is how long the cluster status warns of another
// cluster with the same name, after the last message from that cluster.
const clusterNameClashWarningTTL = time.Minute

// recordClusterNameClash records that a message has arrived from another cluster
// with the same name and NATS server. For the first such message after a quiet
// period, it logs a warning and notifies the other cluster. It runs on the
// event loop.
func (m *messenger) recordClusterNameClash() {
	now := m.clock()
	if m.lastNameClashMessageAt == 0 || now-m.lastNameClashMessageAt > clusterNameClashWarningTTL {
		m.log.Warn("another cluster has the same name", zap.String("text", m.clusterNameClashWarning()))
		// Publish a dummy worker heartbeat with this cluster's UID, so that the
		// other cluster detects the name clash too. It may otherwise never
		// receive a message from this cluster.
		_ = m.publish(bus.WorkerHeartbeatSubject(m.clusterName, m.replicaID), bus.Message{Envelope: &api.Envelope{
			From: m.replicaID, Body: &api.Envelope_Hello{Hello: &api.Hello{Leaving: true}},
		}})
	}
	m.lastNameClashMessageAt = max(now, 1)
}

// describeRecentNameClash returns a warning if another cluster with the same
// name has sent a message within clusterNameClashWarningTTL, and "" otherwise. It
// runs on the event loop.
func (m *messenger) describeRecentNameClash() string {
	if m.lastNameClashMessageAt > 0 && m.clock()-m.lastNameClashMessageAt < clusterNameClashWarningTTL {
		return m.clusterNameClashWarning()
	}
	return ""
}

func (m *messenger) clusterNameClashWarning() string {
	return fmt.Sprintf("another cluster has the same name and NATS server: both are called %s; their messages are kept apart, but start one of them with another --cluster, its workers too", m.clusterName)
}
