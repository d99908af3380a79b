package worker

import (
	"context"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/swarm"
	"convoy/internal/numeric/floats"
)

// featureDownloadWait is how long one ExtractFeatures action waits for the download after all features have
// been computed. It is short, because the worker cannot apply gradients during the action.
const featureDownloadWait = 250 * time.Millisecond

// A featureDownload fetches the features that other workers have computed from
// a peer-to-peer swarm, while this worker computes its own share. It implements
// swarm.PieceStore. Afterwards it serves the features to other workers from the
// feature cache, until stop is called.
type featureDownload struct {
	// extractionSessionID is the leader's ID of the feature extraction pass.
	// The ID changes if the pass restarts.
	extractionSessionID uint64
	cancel              context.CancelFunc
	// done is closed when the feature download has ended, after pieceServer or err has
	// been set.
	done        chan struct{}
	pieceServer *swarm.PieceServer
	err         error

	tables featureTables
	// examplesByPiece records which examples each downloaded piece contained,
	// so that the worker can rebuild the piece for other workers. The lock of
	// the swarm.PieceServer guards it.
	examplesByPiece map[int][]exampleIndexAndLabel
}

// An exampleIndexAndLabel identifies one example of a feature extraction pass, with
// its label.
type exampleIndexAndLabel struct{ exampleIndex, label uint32 }

// startOrStopFeatureDownload starts the peer-to-peer download that the leader's response offers, and stops a
// download from an earlier session. If a download has failed, it asks the leader to send the features in
// its responses instead.
func (w *Worker) startOrStopFeatureDownload(lj *loadedJob, e *featureExtraction, reply *api.ShareFeaturesResponse) {
	if e.download != nil && e.download.extractionSessionID != reply.Session {
		e.download.stop()
		e.download, e.request.Swarm = nil, true
	}
	switch d := e.download; {
	case d == nil && reply.Swarm:
		e.download = w.startFeatureDownload(lj, e.tables, reply.Session)
		lj.featureDownloads = append(lj.featureDownloads, e.download)
	case d != nil && e.request.Swarm && d.hasFailed():
		w.cfg.Log.Info("features are not passed on, so the leader sends them", zap.String("job", lj.job.ID), zap.Error(d.err))
		e.request.Swarm = false
	}
}

func (w *Worker) startFeatureDownload(lj *loadedJob, tables featureTables, session uint64) *featureDownload {
	ctx, cancel := context.WithCancel(lj.ctx)
	d := &featureDownload{extractionSessionID: session, cancel: cancel, done: make(chan struct{}), tables: tables, examplesByPiece: map[int][]exampleIndexAndLabel{}}
	wanted := w.newSwarmRequest(lj.job.ID)
	wanted.Features = session
	w.startTask(func(context.Context) {
		defer close(d.done)
		d.pieceServer, d.err = client.Ask(ctx, w.cfg.CoordinatorConns, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*swarm.PieceServer, error) {
			// The worker tries each coordinator in turn. Only the leader knows the
			// feature extraction, so the other coordinators fail the call.
			return w.swarmPeer.Fetch(ctx, conn, wanted, d)
		})
	})
	return d
}

// hasFailed reports, without blocking, whether the feature download has ended with an error.
func (d *featureDownload) hasFailed() bool { return d.waitUntilDone(0) && d.err != nil }

// waitUntilDone waits up to limit for the feature download to end, and reports whether it has ended.
func (d *featureDownload) waitUntilDone(limit time.Duration) bool {
	select {
	case <-d.done:
		return true
	default:
	}
	select {
	case <-d.done:
		return true
	case <-time.After(limit):
		return false
	}
}

// stop cancels the download, and blocks until neither it nor other workers access the feature cache.
func (d *featureDownload) stop() {
	d.cancel()
	<-d.done
	d.pieceServer.Stop()
}

// stopFeatureDownloads stops all feature downloads of the job. Call it before cached features are dropped.
// The caller must hold computePoolLock.
func (lj *loadedJob) stopFeatureDownloads() {
	for _, d := range lj.featureDownloads {
		d.stop()
	}
	lj.featureDownloads = nil
}

func (d *featureDownload) Prepare(*api.SwarmHead) error { return nil }

func (d *featureDownload) PutPiece(piece int, data []byte) error {
	var got api.FeaturePiece
	if err := proto.Unmarshal(data, &got); err != nil {
		return err
	}
	var examples []exampleIndexAndLabel
	for _, f := range got.Features {
		examples = append(examples, exampleIndexAndLabel{f.Example, f.Label})
	}
	d.examplesByPiece[piece] = examples
	return d.tables.storeFeatures(got.Features)
}

func (d *featureDownload) AppendPiece(buffer []byte, piece int) []byte {
	var all api.FeaturePiece
	for _, e := range d.examplesByPiece[piece] {
		s, first := d.tables.findTable(e.exampleIndex)
		values := s.Get(int(e.exampleIndex) - first)
		if values == nil {
			return buffer
		}
		all.Features = append(all.Features, &api.Feature{Example: e.exampleIndex, Label: e.label, Values: floats.Bytes(values)})
	}
	// Marshalling cannot fail, because the protobuf message has no string
	// fields that could hold invalid UTF-8.
	longer, _ := proto.MarshalOptions{}.MarshalAppend(buffer, &all)
	return longer
}
