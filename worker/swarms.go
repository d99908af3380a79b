package worker

import (
	"cmp"
	"context"
	"net"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/swarm"
)

// newSwarmPeer returns this worker's endpoint for peer-to-peer downloads. The endpoint shares the port of the
// worker's direct connections.
func (w *Worker) newSwarmPeer() *swarm.LocalPeer {
	return &swarm.LocalPeer{
		Dial: func(ctx context.Context, from swarm.Source) (net.Conn, error) {
			return w.peerMesh.DialSideChannel(ctx, mesh.Peer{Name: bus.WorkerInboxSubject(w.cfg.ClusterName, from.WorkerID), Address: from.Address})
		},
		ReadPieceFallback: w.appendStatePiece,
		OnPieceSent:       func(bytes int) { w.cfg.Metrics.BytesUploadedToPeers.Add(float64(bytes)) },
		OnCorruptPiece: func(from swarm.Source) {
			w.cfg.Metrics.CorruptPiecesFromPeers.Inc()
			w.cfg.Log.Warn("another worker has sent a wrong piece, which is fetched again: test that machine's memory", zap.String("peer", from.WorkerID))
		},
	}
}

// shouldUseSwarm reports whether a download of the given size should use a
// peer-to-peer swarm. A swarm does not speed up small downloads, nor downloads
// on an in-process bus, where the bytes cross no network link.
func (w *Worker) shouldUseSwarm(bytes int64) bool {
	return bytes >= swarm.MinBytesForSwarmDownload && bus.SerializesMessages(w.cfg.Transport)
}

// newSwarmRequest returns a request to join the peer-to-peer download of a job's state. Callers change it to
// request features or a teacher instead.
func (w *Worker) newSwarmRequest(jobID string) *api.SwarmWanted {
	return &api.SwarmWanted{Job: jobID, Worker: w.cfg.ID, Address: cmp.Or(w.cfg.AdvertiseAddress, w.peerMesh.ListenAddress())}
}

// appendStatePiece serves a piece of this worker's training state to another worker. It appends the piece to
// buffer only if the worker holds exactly the snapshot that the named swarm distributes. The event loop
// copies the piece between two events, so the state needs neither a lock nor a second copy.
func (w *Worker) appendStatePiece(buffer []byte, swarmName string, piece int) []byte {
	read := make(chan []byte, 1)
	w.runInEventLoop(func() {
		m := w.machine
		snapshot := m.pendingSnapshot
		if snapshot == nil && m.trainState != nil {
			snapshot = m.trainState.SnapshotWithoutCopy()
		}
		if snapshot == nil || snapshot.SwarmName(m.outbox.JobID) != swarmName {
			read <- buffer
		} else {
			read <- snapshot.AppendPiece(buffer, piece)
		}
	})
	select {
	case longer := <-read:
		return longer
	case <-w.done:
		// The worker is stopping, but its event loop may still write to the
		// caller's buffer. So return a different buffer with nothing appended.
		return make([]byte, len(buffer))
	}
}
