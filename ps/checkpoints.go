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
	"convoy/digest"
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/rpc"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// checkpointStore manages the checkpoint files on this replica's disk. It
// writes them, verifies them against the SHA-256 digests in the Raft log,
// serves them to other replicas, and fetches missing or corrupt ones from other
// replicas. It is safe for concurrent use.
type checkpointStore struct {
	dataDir       string
	control       *control.FSM
	members       *memberList
	jobLog        *jobEventLog
	folderCleaner *jobFolderCleaner
	// onDamagedFile is called with the job's ID when a checkpoint file fails
	// its digest check, so that anti-entropy fetches the file again.
	onDamagedFile func(jobID string)
	// waitsForDiskSpace is true if a checkpoint write waits for free space on a
	// full disk, instead of failing.
	waitsForDiskSpace bool
	metrics           *metrics.Replica
	log               *zap.Logger

	// fetchMu serializes checkpoint downloads, because concurrent downloads
	// would use the same temporary file name. It also guards lastDiskFullErr
	// and lastDiskFullAt.
	fetchMu sync.Mutex
	// lastDiskFullErr is the error of the most recent checkpoint download that
	// ran out of disk space. Downloads return it without trying until
	// diskFullDownloadBackoff has passed.
	lastDiskFullErr error
	lastDiskFullAt  time.Time
	// bytesBeingWritten is the total size of the checkpoints that are being
	// written. The check for free disk space includes it, so that concurrent
	// writes do not count on the same space.
	bytesBeingWritten atomic.Int64
}

// diskFullDownloadBackoff is how long a replica starts no checkpoint download after one
// has run out of disk space, so that retries do not keep filling the disk.
const diskFullDownloadBackoff = 5 * time.Second

// NewestCheckpoint returns the path and record of a job's newest checkpoint that the
// Raft log has recorded. ok is true only if the file is on this replica's disk
// and matches the recorded SHA-256.
func (c *checkpointStore) NewestCheckpoint(jobID string) (path string, record *api.CheckpointRecord, ok bool) {
	return c.findVerifiedCheckpoint(jobID, c.control.Job(jobID).GetCheckpoint())
}

// BestCheckpoint returns the path and record of the checkpoint that the Raft
// log has recorded for a job's best epoch. ok is true only if the file is on
// this replica's disk and matches the recorded SHA-256.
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
	return rundir.CheckpointAt(rundir.Job(c.dataDir, jobID), int(step))
}

// write saves a job's training state as a checkpoint file and returns the
// file's SHA-256. If waitsForDiskSpace is set, write first waits until the disk
// has enough free space. A failed write stops the replica, and a full disk
// would stop all replicas alike, so no user could then delete jobs to free
// space.
func (c *checkpointStore) write(ctx context.Context, jobID string, s *optim.State, meta checkpoint.Meta) (sha digest.Sum, err error) {
	size := s.Bytes()
	for logged := false; ; logged = true {
		full := disk.Room(c.dataDir, c.bytesBeingWritten.Add(size))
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
	err = c.folderCleaner.writeUnlessJobDeleted(jobID, func() (err error) {
		sha, err = checkpoint.Write(c.path(jobID, uint64(meta.Step)), s, meta)
		return err
	})
	return sha, err
}

// RepairCheckpoint fetches a checkpoint from another replica if the local file
// is missing or corrupt. It does nothing if the checkpoint is neither the job's
// newest nor its best recorded one.
func (c *checkpointStore) RepairCheckpoint(ctx context.Context, record *api.CheckpointRecord) error {
	if j := c.control.Job(record.Job); j.GetCheckpoint().GetStep() != record.Step && j.GetBestCheckpoint().GetStep() != record.Step {
		return nil
	}
	return c.fetchIfMissing(ctx, record.Job, record)
}

// fetchIfMissing downloads a job's recorded checkpoint from another replica,
// unless an intact copy is on this replica's disk.
func (c *checkpointStore) fetchIfMissing(ctx context.Context, jobID string, record *api.CheckpointRecord) error {
	if record == nil {
		return nil // the Raft log has recorded no such checkpoint
	}
	return c.folderCleaner.writeUnlessJobDeleted(jobID, func() error { return c.downloadAndInstall(ctx, jobID, record) })
}

func (c *checkpointStore) downloadAndInstall(ctx context.Context, jobID string, record *api.CheckpointRecord) error {
	step := record.Step
	sum, ok := digest.FromBytes(record.Sha256)
	if !ok {
		return fmt.Errorf("the log has a SHA-256 of %d bytes for the checkpoint at step %d", len(record.Sha256), step)
	}
	if err := os.MkdirAll(rundir.Checkpoints(rundir.Job(c.dataDir, jobID)), 0o755); err != nil {
		return err
	}
	c.fetchMu.Lock()
	defer c.fetchMu.Unlock()
	path := c.path(jobID, step)
	if checkpoint.Verify(path, sum) == nil {
		return nil
	}
	if time.Since(c.lastDiskFullAt) < diskFullDownloadBackoff {
		return c.lastDiskFullErr
	}
	errs := []error{fmt.Errorf("no other reachable replica has the checkpoint at step %d", step)}
	for _, m := range c.members.others() {
		err := checkpoint.Install(path, sum, func(to io.Writer) error {
			return c.fetchFrom(ctx, m, &api.FetchCheckpointRequest{Job: jobID, Step: step}, to)
		})
		if err == nil {
			c.metrics.CountRefetchedObjects(metrics.LabelCheckpoint, 1)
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
	return rpc.ForEachMessage(stream, func(piece *api.Piece) error {
		if err := disk.Room(c.dataDir, int64(len(piece.Data))); err != nil {
			c.lastDiskFullErr, c.lastDiskFullAt = err, time.Now()
			return err
		}
		_, err := to.Write(piece.Data)
		return err
	})
}

// sendFile streams a checkpoint file from this replica's disk to another
// process. It verifies only the job's newest recorded checkpoint before
// sending. The receiver checks each file against the SHA-256 in the Raft log.
func (c *checkpointStore) sendFile(req *api.FetchCheckpointRequest, out grpc.ServerStreamingServer[api.Piece]) error {
	if !jobIDPattern.MatchString(req.Job) || req.Step > 1<<40 {
		return status.Errorf(codes.InvalidArgument, "%q at step %d is not a checkpoint of a job", req.Job, req.Step)
	}
	if _, record, ok := c.NewestCheckpoint(req.Job); record.GetStep() == req.Step && !ok {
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
