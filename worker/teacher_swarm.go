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
	"convoy/cluster/swarm"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/system/sleep"
	"convoy/worker/internal/stream"
)

// lendTeacher is how long a worker keeps a teacher's file for others. Its estimate has room for the file.
const lendTeacher = 10 * time.Second

// blobShards is the swarm.Content of a blob, whose pieces are its shards.
type blobShards struct {
	shards []core.Shard
	data   [][]byte
	meter  *stream.Meter
}

func (*blobShards) Begin(*api.SwarmHead) error { return nil }

func (b *blobShards) Put(piece int, data []byte) error {
	if piece >= len(b.shards) || digest.Of(data) != b.shards[piece].Digest() {
		return errors.New("it is not in the manifest")
	}
	b.data[piece] = slices.Clone(data)
	b.meter.Downloaded(len(data))
	return nil
}

func (b *blobShards) Append(buffer []byte, piece int) []byte { return append(buffer, b.data[piece]...) }

// swarmTeacher returns a blob like that of the job's teacher, with its shards in memory. If the swarm
// fails, it returns the given one, which downloads them from the coordinators.
func (w *Worker) swarmTeacher(ctx, life context.Context, job string, direct *core.Blob, meter *stream.Meter) (*core.Blob, error) {
	m, wanted := direct.Manifest(), w.wanted(job)
	wanted.Teacher = true
	into := &blobShards{m.Shards, make([][]byte, len(m.Shards)), meter}
	loan, err := client.Ask(ctx, w.cfg.Replicas, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*swarm.Loan, error) {
		return w.peer.Fetch(ctx, conn, wanted, into)
	})
	if err != nil {
		w.cfg.Log.Info("the teacher is not passed on, so a coordinator sends it", zap.String("job", job), zap.Error(err))
		return direct, nil
	}
	w.task(func(context.Context) {
		sleep.For(life, lendTeacher)
		loan.End()
	})
	return core.OpenBlob(m, func(sha digest.Sum) ([]byte, error) {
		return into.data[slices.IndexFunc(m.Shards, func(s core.Shard) bool { return s.Digest() == sha })], nil
	})
}
