package worker

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/cluster/swarm"
	"convoy/internal/data/core"
	"convoy/internal/system/sleep"
	"convoy/worker/internal/stream"
)

// teacherSeedDuration is how long a worker keeps the downloaded teacher model in memory to serve it to other
// workers, which join the job at about the same time. The worker's memory budget includes that copy.
const teacherSeedDuration = 10 * time.Second

// blobPieceStore receives a blob (a model that is stored in shards, like a
// dataset) from a peer-to-peer swarm. It implements swarm.PieceStore, with one
// shard as each piece.
type blobPieceStore struct {
	shards      []core.Shard
	dataByShard [][]byte
	meter       *stream.DataLoadMeter
}

func (*blobPieceStore) Prepare(*api.SwarmHead) error { return nil }

func (b *blobPieceStore) PutPiece(piece int, data []byte) error {
	if piece >= len(b.shards) || digest.Of(data) != b.shards[piece].Digest() {
		return errors.New("it is not in the manifest")
	}
	b.dataByShard[piece] = slices.Clone(data)
	b.meter.AddDownloadedBytes(len(data))
	return nil
}

func (b *blobPieceStore) AppendPiece(buffer []byte, piece int) []byte {
	return append(buffer, b.dataByShard[piece]...)
}

// fetchTeacherFromSwarm downloads the teacher model from other workers, and
// returns it with all shards in memory. If the peer-to-peer download fails, it
// returns fallback, which downloads the shards from the coordinators.
func (w *Worker) fetchTeacherFromSwarm(ctx, lifetime context.Context, jobID string, fallback *core.Blob, meter *stream.DataLoadMeter) (*core.Blob, error) {
	m, wanted := fallback.Manifest(), w.newSwarmRequest(jobID)
	wanted.Teacher = true
	into := &blobPieceStore{m.Shards, make([][]byte, len(m.Shards)), meter}
	seed, err := client.Ask(ctx, w.cfg.CoordinatorConns, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*swarm.PieceServer, error) {
		return w.swarmPeer.Fetch(ctx, conn, wanted, into)
	})
	if err != nil {
		w.cfg.Log.Info("the teacher is not passed on, so a coordinator sends it", zap.String("job", jobID), zap.Error(err))
		return fallback, nil
	}
	w.startTask(func(context.Context) {
		sleep.For(lifetime, teacherSeedDuration)
		seed.Stop()
	})
	return core.OpenBlob(m, func(sha digest.Sum) ([]byte, error) {
		return into.dataByShard[slices.IndexFunc(m.Shards, func(s core.Shard) bool { return s.Digest() == sha })], nil
	})
}
