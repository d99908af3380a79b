package worker

import (
	"cmp"
	"context"
	"net"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/swarm"
)

// newPeer returns this worker's side of the swarms, which use its port for peers.
func (w *Worker) newPeer() *swarm.Peer {
	return &swarm.Peer{
		Dial: func(ctx context.Context, from swarm.Source) (net.Conn, error) {
			return w.mesh.Call(ctx, mesh.Peer{Name: bus.WorkerInbox(w.cfg.Cluster, from.Worker), Address: from.Address})
		},
		Other: w.readState,
		Sent:  func(bytes int) { w.cfg.Metrics.PassedOn.Add(float64(bytes)) },
		Wrong: func(from swarm.Source) {
			w.cfg.Metrics.WrongPieces.Inc()
			w.cfg.Log.Warn("another worker has sent a wrong piece, which is fetched again: test that machine's memory", zap.String("peer", from.Worker))
		},
	}
}

// swarms reports whether this worker fetches so many bytes through a swarm. On a bus within one
// process they cross no link.
func (w *Worker) swarms(bytes int64) bool {
	return bytes >= swarm.MinBytes && bus.Copies(w.cfg.Transport)
}

// wanted asks for the swarm of a job's state.
func (w *Worker) wanted(job string) *api.SwarmWanted {
	return &api.SwarmWanted{Job: job, Worker: w.cfg.ID, Address: cmp.Or(w.cfg.Advertise, w.mesh.Address())}
}

// readState appends a piece of the machine's state to a buffer, if that is the state of the named swarm. The
// loop copies the piece between two events, so the state needs no lock and no second copy.
func (w *Worker) readState(buffer []byte, name string, piece int) []byte {
	read := make(chan []byte, 1)
	w.call(func() {
		m := w.machine
		held := m.fetched
		if held == nil && m.keeper != nil {
			held = m.keeper.View()
		}
		if held == nil || held.Name(m.out.Job) != name {
			read <- buffer
		} else {
			read <- held.Append(buffer, piece)
		}
	})
	select {
	case longer := <-read:
		return longer
	case <-w.done:
		return make([]byte, len(buffer)) // the loop may still write to buffer
	}
}
