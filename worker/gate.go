package worker

import (
	"fmt"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
)

const (
	// heartbeatDeliveryTimeout is how long the coordinators may report that they receive no heartbeats from
	// this worker before it blames its NATS settings. It allows for a restart of either side.
	heartbeatDeliveryTimeout = 3 * time.Second
	// duplicateWorkerTimeout is how long another worker with the same ID counts as running after its last
	// heartbeat. It must exceed an idle worker's heartbeat interval, but it delays a restarted worker.
	duplicateWorkerTimeout = 2 * time.Second
)

// MessageGate filters a worker's messages, to keep the worker in its own cluster and to keep worker IDs unique. It
// blocks messages until a coordinator has told the cluster's unique ID over gRPC, and while an older process
// uses the same worker ID. Like Machine, it has no clock and does no I/O. The event loop owns it.
type MessageGate struct {
	ClusterName string
	WorkerID    string
	// Incarnation is the unique ID of this worker process. The IDs sort by
	// start time, so the older of two processes can be identified.
	Incarnation string
	Mutations   Mutations

	// clusterUID is the unique ID of the worker's cluster. It is "" until a
	// coordinator has reported it.
	clusterUID string
	// wrongClusterReason explains why the worker cannot use the coordinators
	// that it reaches: they belong to another cluster, or their release is too
	// old. It is "" if the worker can use them.
	wrongClusterReason string
	// heartbeatsLostSince is when the coordinators began to report that they
	// receive no heartbeats from this worker over NATS. It is 0 while they
	// receive the heartbeats.
	heartbeatsLostSince time.Duration
	// lastResponseAt is when a coordinator last responded to the worker's
	// status query.
	lastResponseAt time.Duration
	// duplicateWorkerSeenAt is when this worker last saw a heartbeat from an
	// older process with the same worker ID. 0 means never.
	duplicateWorkerSeenAt time.Duration
	// problemFromCoordinator is the problem that a coordinator named in its
	// last response to this worker's status query, or "".
	problemFromCoordinator string
}

// HandleStatusResponse records a coordinator's response to a status query: which cluster the coordinator belongs to, and
// whether it receives this worker's heartbeats over NATS.
func (g *MessageGate) HandleStatusResponse(now time.Duration, r *api.HeldResponse) {
	g.wrongClusterReason, g.problemFromCoordinator = "", r.GetProblem()
	// The coordinator's previous response is too old to show that the
	// worker's heartbeats were lost all the time since.
	if now-g.lastResponseAt > heartbeatDeliveryTimeout {
		g.heartbeatsLostSince = 0
	}
	g.lastResponseAt = now
	switch {
	case r.IsTooOld():
		g.wrongClusterReason = "a coordinator " + api.ReleaseTooOld
	case r.GetCluster() != g.ClusterName:
		g.wrongClusterReason = fmt.Sprintf("the coordinators%s belong to cluster %s: start it with --cluster %s", formatCoordinatorAddresses(r), r.GetCluster(), r.GetCluster())
	case r.GetUid() != "" && r.GetUid() != g.clusterUID:
		g.clusterUID = r.GetUid()
	}
	if g.clusterUID == "" || !r.GetNats() || r.GetHeard() {
		g.heartbeatsLostSince = 0
	} else if g.heartbeatsLostSince == 0 {
		g.heartbeatsLostSince = max(now, 1)
	}
}

// HandleStatusQueryFailure clears the problems that earlier status responses showed, because no coordinator
// responds. Other coordinators may be started at the same addresses.
func (g *MessageGate) HandleStatusQueryFailure() {
	g.wrongClusterReason, g.problemFromCoordinator, g.heartbeatsLostSince = "", "", 0
}

// formatCoordinatorAddresses returns " at " and the coordinators' addresses, or "" if the response has none.
func formatCoordinatorAddresses(r *api.HeldResponse) string {
	var list []string
	for _, m := range r.GetMembers() {
		if m.GetAddress() != "" {
			list = append(list, m.GetAddress())
		}
	}
	if len(list) == 0 {
		return ""
	}
	return " at " + strings.Join(list, ", ")
}

// BlockedReason explains why the worker cannot take part in the cluster. It returns "" if the worker can.
func (g *MessageGate) BlockedReason(now time.Duration) string {
	switch {
	case g.wrongClusterReason != "":
		return g.wrongClusterReason
	case g.hasOlderDuplicateWorker(now):
		return fmt.Sprintf("another worker called %s runs in this cluster: start this one with another --id", g.WorkerID)
	case g.heartbeatsLostSince > 0 && g.lastResponseAt-g.heartbeatsLostSince > heartbeatDeliveryTimeout:
		return "the coordinators hear nothing from it over NATS: start it with the --nats that they have"
	}
	return ""
}

// NeedsClusterID reports whether the worker has not yet learned its cluster's unique ID from a coordinator.
func (g *MessageGate) NeedsClusterID() bool { return g.clusterUID == "" }

func (g *MessageGate) hasOlderDuplicateWorker(now time.Duration) bool {
	return g.duplicateWorkerSeenAt > 0 && now-g.duplicateWorkerSeenAt < duplicateWorkerTimeout
}

func (g *MessageGate) allowsOutgoingMessages(now time.Duration) bool {
	return g.clusterUID != "" && g.wrongClusterReason == "" && !g.hasOlderDuplicateWorker(now)
}

// StampAndAllowOutgoing stamps an outgoing message with the cluster's unique ID, and reports whether it may be sent.
func (g *MessageGate) StampAndAllowOutgoing(now time.Duration, m bus.Message) bool {
	m.Cluster = g.clusterUID
	return g.allowsOutgoingMessages(now)
}

// CheckIncoming returns the reason to reject an incoming message, or nil. It accepts a worker heartbeat only if that
// has this worker's ID, and uses it to detect a duplicate worker. The process that started first keeps the ID.
func (g *MessageGate) CheckIncoming(now time.Duration, m bus.Message) error {
	if err := m.CheckClusterID(g.clusterUID); err != nil && !g.Mutations.AcceptForeignCluster {
		return err
	}
	if h := m.GetHello(); h != nil {
		if m.From != g.WorkerID {
			return bus.WrongSender
		}
		if h.GetIncarnation() < g.Incarnation && !h.GetLeaving() {
			g.duplicateWorkerSeenAt = max(now, 1)
		}
		return nil
	}
	if to := m.GetPlan().GetIncarnation(); g.hasOlderDuplicateWorker(now) || to != "" && to != g.Incarnation {
		return bus.WrongSender
	}
	return nil
}
