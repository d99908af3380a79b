package ps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/cluster/metrics"
	"convoy/cluster/rpc"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// checkpointStore compares the checkpoints on this replica's disk with the digests that the
// log has, and fetches those that are missing or damaged from other replicas.
type checkpointStore struct {
	dir               string
	control           *control.FSM
	members           *memberList
	jobLog            *jobEventLog
	folderCleaner     *folderCleaner
	onDamagedFile     func(jobID string) // told of a file that has to be repaired
	waitsForDiskSpace bool               // a write waits for room on the disk, instead of failing
	metrics           *metrics.Replica
	log               *zap.Logger

	fetchMu           sync.Mutex // held during a fetch: the copy's temporary name is the same for all
	lastDiskFullErr   error      // why the last fetch found no room; fetching guards it
	lastDiskFullAt    time.Time
	bytesBeingWritten atomic.Int64 // bytes of the files that are being written
}

// diskFullBackoff is how long no fetch begins after one has filled the disk.
const diskFullBackoff = 5 * time.Second

// Checkpoint returns the newest recorded checkpoint of a job. ok is false unless its file
// is here, byte for byte as it was recorded.
func (c *checkpointStore) Checkpoint(jobID string) (path string, record *api.CheckpointRecord, ok bool) {
	return c.findVerifiedCheckpoint(jobID, c.control.Job(jobID).GetCheckpoint())
}

// BestCheckpoint is Checkpoint for the best recorded checkpoint.
func (c *checkpointStore) BestCheckpoint(jobID string) (path string, record *api.CheckpointRecord, ok bool) {
	return c.findVerifiedCheckpoint(jobID, c.control.Job(jobID).GetBestCheckpoint())
}

func (c *checkpointStore) findVerifiedCheckpoint(jobID string, record *api.CheckpointRecord) (path string, _ *api.CheckpointRecord, ok bool) {
	want, recorded := digest.FromBytes(record.GetSha256())
	if !recorded {
		return "", nil, false
	}
	path = c.path(jobID, record.Step)
	err := checkpoint.Verify(path, want)
	if errors.Is(err, checkpoint.ErrDamaged) {
		c.log.Warn("a checkpoint is not what was recorded", zap.String("job", jobID), zap.Error(err))
		c.onDamagedFile(jobID)
	}
	return path, record, err == nil
}

func (c *checkpointStore) path(jobID string, step uint64) string {
	return rundir.CheckpointAt(rundir.Job(c.dir, jobID), int(step))
}

// write writes a job's checkpoint once the disk has room for it. A failed write would stop
// all coordinators alike, and then no user could delete anything.
func (c *checkpointStore) write(ctx context.Context, jobID string, s *optim.State, meta checkpoint.Meta) (sha digest.Sum, err error) {
	size := s.Bytes()
	for logged := false; ; logged = true {
		full := disk.Room(c.dir, c.bytesBeingWritten.Add(size))
		if full == nil || !c.waitsForDiskSpace {
			break
		}
		c.bytesBeingWritten.Add(-size)
		if !logged {
			c.jobLog.logCheckpointDelay(jobID, meta.Step, full)
		}
		if !sleep.For(ctx, repairRetryInterval) {
			return sha, ctx.Err()
		}
	}
	defer c.bytesBeingWritten.Add(-size)
	err = c.folderCleaner.writeUnlessDeleted(jobID, func() (err error) {
		sha, err = checkpoint.Write(c.path(jobID, uint64(meta.Step)), s, meta)
		return err
	})
	return sha, err
}

// RepairCheckpoint fetches a checkpoint that is missing or damaged here, unless a newer record
// has replaced it.
func (c *checkpointStore) RepairCheckpoint(ctx context.Context, record *api.CheckpointRecord) error {
	if j := c.control.Job(record.Job); j.GetCheckpoint().GetStep() != record.Step && j.GetBestCheckpoint().GetStep() != record.Step {
		return nil
	}
	return c.fetchIfMissing(ctx, record.Job, record)
}

// fetchIfMissing gets a recorded checkpoint of a job from another replica, unless it is here.
func (c *checkpointStore) fetchIfMissing(ctx context.Context, jobID string, record *api.CheckpointRecord) error {
	if record == nil {
		return nil // none has been recorded
	}
	return c.folderCleaner.writeUnlessDeleted(jobID, func() error { return c.downloadAndInstall(ctx, jobID, record) })
}

func (c *checkpointStore) downloadAndInstall(ctx context.Context, jobID string, record *api.CheckpointRecord) error {
	step := record.Step
	sum, ok := digest.FromBytes(record.Sha256)
	if !ok {
		return fmt.Errorf("the log has a SHA-256 of %d bytes for the checkpoint at step %d", len(record.Sha256), step)
	}
	if err := os.MkdirAll(rundir.Checkpoints(rundir.Job(c.dir, jobID)), 0o755); err != nil {
		return err
	}
	c.fetchMu.Lock()
	defer c.fetchMu.Unlock()
	path := c.path(jobID, step)
	if checkpoint.Verify(path, sum) == nil {
		return nil
	}
	if time.Since(c.lastDiskFullAt) < diskFullBackoff {
		return c.lastDiskFullErr
	}
	errs := []error{fmt.Errorf("no other reachable replica has the checkpoint at step %d", step)}
	for _, m := range c.members.others() {
		err := checkpoint.Install(path, sum, func(to io.Writer) error {
			return c.fetchFrom(ctx, m, &api.FetchCheckpointRequest{Job: jobID, Step: step}, to)
		})
		if err == nil {
			c.metrics.Repaired(metrics.Checkpoint, 1)
			c.jobLog.write(jobID, logs.Event("checkpoint fetched", zap.Uint64("step", step), zap.String("peer", m.ID)),
				fmt.Sprintf("the checkpoint at step %d was missing or damaged here: it is fetched from %s", step, m.ID))
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.ID, err))
	}
	return errors.Join(errs...)
}

func (c *checkpointStore) fetchFrom(ctx context.Context, m raftnode.Member, req *api.FetchCheckpointRequest, to io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := c.members.client(m.Address)
	if err != nil {
		return err
	}
	stream, err := client.FetchCheckpoint(ctx, req)
	if err != nil {
		return err
	}
	return rpc.Each(stream, func(piece *api.Piece) error {
		if err := disk.Room(c.dir, int64(len(piece.Data))); err != nil {
			c.lastDiskFullErr, c.lastDiskFullAt = err, time.Now()
			return err
		}
		_, err := to.Write(piece.Data)
		return err
	})
}

// sendFile sends a checkpoint's file as it is here. The receiver knows its SHA-256.
func (c *checkpointStore) sendFile(req *api.FetchCheckpointRequest, out grpc.ServerStreamingServer[api.Piece]) error {
	if !jobIDPattern.MatchString(req.Job) || req.Step > 1<<40 {
		return status.Errorf(codes.InvalidArgument, "%q at step %d is not a checkpoint of a job", req.Job, req.Step)
	}
	if _, record, ok := c.Checkpoint(req.Job); record.GetStep() == req.Step && !ok {
		return status.Errorf(codes.NotFound, "replica %s does not have the checkpoint of job %s at step %d as it was recorded: ask another one", c.members.selfID, req.Job, req.Step)
	}
	f, err := os.Open(c.path(req.Job, req.Step))
	if err != nil {
		return status.Errorf(codes.NotFound, "replica %s does not have the checkpoint of job %s at step %d: ask another one", c.members.selfID, req.Job, req.Step)
	}
	err = cmp.Or(rpc.SendFile(out, f, io.Discard), f.Close())
	if errors.As(err, new(*fs.PathError)) {
		return status.Errorf(codes.Internal, "replica %s: read a checkpoint of job %s: %v", c.members.selfID, req.Job, err)
	}
	return err
}
