package worker

import (
	"context"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/cluster/swarm"
	"convoy/internal/numeric/floats"
)

// downloadWait is how long a turn waits for a download once the pass is done.
const downloadWait = 250 * time.Millisecond

// A download gets the features of one session of a pass from its swarm, while the worker computes its
// own. Afterwards other workers read them from the feature cache, until stop.
type download struct {
	session uint64
	cancel  context.CancelFunc
	ended   chan struct{} // closed once loan or err is set
	loan    *swarm.Loan
	err     error

	shelves shelves
	pieces  map[int][]labelled // the loan's lock guards it
}

type labelled struct{ example, label uint32 }

// follow begins the download that a reply offers, and leaves one of another session. After a failed one,
// the leader's replies bring the features.
func (w *Worker) follow(a *assignment, e *extraction, reply *api.ShareFeaturesResponse) {
	if e.download != nil && e.download.session != reply.Session {
		e.download.stop()
		e.download, e.request.Swarm = nil, true
	}
	switch d := e.download; {
	case d == nil && reply.Swarm:
		e.download = w.beginDownload(a, e.shelves, reply.Session)
		a.downloads = append(a.downloads, e.download)
	case d != nil && e.request.Swarm && d.endsWithin(0) && d.err != nil:
		w.cfg.Log.Info("features are not passed on, so the leader sends them", zap.String("job", a.job.ID), zap.Error(d.err))
		e.request.Swarm = false
	}
}

func (w *Worker) beginDownload(a *assignment, into shelves, session uint64) *download {
	ctx, cancel := context.WithCancel(a.ctx)
	d := &download{session: session, cancel: cancel, ended: make(chan struct{}), shelves: into, pieces: map[int][]labelled{}}
	wanted := w.wanted(a.job.ID)
	wanted.Features = session
	w.task(func(context.Context) {
		defer close(d.ended)
		d.loan, d.err = client.Ask(ctx, w.cfg.Replicas, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*swarm.Loan, error) {
			return w.peer.Fetch(ctx, conn, wanted, d) // only the leader knows the session
		})
	})
	return d
}

// endsWithin reports whether the download has ended, or does so in time.
func (d *download) endsWithin(limit time.Duration) bool {
	select {
	case <-d.ended:
		return true
	default:
	}
	select {
	case <-d.ended:
		return true
	case <-time.After(limit):
		return false
	}
}

// stop returns once the download does not use the feature cache any more.
func (d *download) stop() {
	d.cancel()
	<-d.ended
	d.loan.End()
}

// stopDownloads must precede whatever drops features. The caller holds poolLock.
func (a *assignment) stopDownloads() {
	for _, d := range a.downloads {
		d.stop()
	}
	a.downloads = nil
}

func (d *download) Begin(*api.SwarmHead) error { return nil }

func (d *download) Put(piece int, data []byte) error {
	var got api.FeaturePiece
	if err := proto.Unmarshal(data, &got); err != nil {
		return err
	}
	var examples []labelled
	for _, f := range got.Features {
		examples = append(examples, labelled{f.Example, f.Label})
	}
	d.pieces[piece] = examples
	return d.shelves.put(got.Features)
}

func (d *download) Append(buffer []byte, piece int) []byte {
	var all api.FeaturePiece
	for _, e := range d.pieces[piece] {
		s, first := d.shelves.locate(e.example)
		values := s.Get(int(e.example) - first)
		if values == nil {
			return buffer
		}
		all.Features = append(all.Features, &api.Feature{Example: e.example, Label: e.label, Values: floats.Bytes(values)})
	}
	longer, _ := proto.MarshalOptions{}.MarshalAppend(buffer, &all) // it has no strings, so it cannot fail
	return longer
}
