package ps

import (
	"context"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/rpc"
	"convoy/ps/control"
	"convoy/ps/protocol"
)

// proposeClusterUID proposes a random unique ID for the cluster to the Raft
// log, unless the cluster already has one. Every bus message carries that ID,
// because another cluster may use the same name and NATS server.
func (r *Replica) proposeClusterUID(ctx context.Context) {
	if r.control.ClusterUID() != "" {
		return
	}
	entry := &api.Entry{Body: &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: rpc.NewClusterID(), Version: control.MaxLogVersion}}}
	if err := r.leadership.Propose(ctx, entry); err != nil && ctx.Err() == nil {
		r.cfg.Log.Debug("the next leader names the cluster", zap.Error(err))
	}
}

// handleClusterUIDMismatch diagnoses a message that was rejected because it lacks
// this cluster's UID. It warns of another cluster with the same name, or
// records that the sending worker runs the first release, which sends no UID.
func (r *Replica) handleClusterUIDMismatch(m bus.Message) {
	switch uid := r.ClusterUID(); {
	// This replica has not applied the log entry with the cluster's UID
	// yet, so it cannot judge the message.
	case r.control.ClusterUID() == "":
	// The message is from this cluster. Either this replica is still
	// replaying its Raft log, or the sender has not yet learned the new UID
	// after a disaster recovery.
	case rpc.IsSameOrLaterGeneration(uid, m.Cluster):
	case m.Cluster != "":
		r.messenger.recordClusterNameClash()
	case m.GetHello() != nil:
		r.registry.recordProblem(m.From, m.GetHello().GetIncarnation(), protocol.WorkerTooOld)
	}
}
