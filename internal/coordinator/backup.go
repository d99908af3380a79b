package coordinator

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/backup"
	"convoy/internal/cluster/rpc"
	"convoy/internal/formats/rundir"
	"convoy/keys"
	"convoy/ps/raftnode"
)

const (
	// maxBackupAttempts limits how often a backup starts again from a newer FSM state because a file
	// was missing. Running jobs delete old checkpoints, so one attempt is not enough. The limit ends a
	// backup whose file is lost for good.
	maxBackupAttempts = 20
	// backupRetryDelay is the wait between two attempts of a backup. It gives the FSM time to record
	// the checkpoint that replaces a deleted file.
	backupRetryDelay = 100 * time.Millisecond
	// backupLedgerRowBatchSize is how many ledger rows a backup collects in memory before it writes
	// them. A part can be longer, because it ends only where the rows' RecordChain hash changes.
	backupLedgerRowBatchSize = 1024
)

// operationsService implements the gRPC service api.OperationsServer: backups, and the host report for
// `coordinator doctor`.
type operationsService struct {
	api.UnimplementedOperationsServer
	*serviceBase
	shards    *shardService
	endpoints *netEndpoints
}

// Backup streams a backup of the cluster. It takes a snapshot of the FSM, copies the files that the
// snapshot refers to, and writes the snapshot last. Backup takes no locks. If a file has been deleted
// in the meantime, Backup takes a newer snapshot and copies the additional files.
func (s *operationsService) Backup(_ *api.BackupRequest, ss grpc.ServerStreamingServer[api.Piece]) error {
	ctx, out := ss.Context(), bufio.NewWriterSize(rpc.FileStreamWriter{Stream: ss}, rpc.MaxFilePieceBytes)
	head := backup.Head{FormatVersion: backup.LatestFormatVersion, ClusterName: s.cfg.Cluster, ReleaseVersion: s.cfg.Release, StartedAt: time.Now().UTC(), ProtocolsShareOnePort: s.cfg.OnePort}
	c := backupCopier{s, backup.NewWriter(out, head)}
	// Send the header immediately, because the client's timeout for the first message is short.
	if err := out.Flush(); err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		state, at := s.replica.FSM().State(), time.Now()
		stripCAPrivateKeys(state.Tokens)
		missing := c.copyFiles(ctx, state)
		switch {
		case c.writer.Err() != nil:
			return c.writer.Err()
		case missing == nil:
			c.copyEventLogs(ctx, state.Jobs, at)
			return cmp.Or(c.writer.Finish(state), out.Flush())
		case attempt == maxBackupAttempts:
			return status.Errorf(codes.FailedPrecondition, "the backup lacks %v: start the coordinators that are down and try again, or delete it if it is lost", missing)
		}
		if err := s.sleep(ctx, backupRetryDelay); err != nil {
			return err
		}
	}
}

// stripCAPrivateKeys removes the certificate authority's private keys from the token state, so that a
// backup holds no secrets of the authority. Only its pin (fingerprint) remains. tokens may be nil.
func stripCAPrivateKeys(tokens *api.TokenState) {
	if tokens == nil {
		return
	}
	// The import fails in a restored cluster that has not got its certificate authority back yet.
	if issuer, err := keys.ImportIssuer(tokens.Issuer); err == nil {
		pin := issuer.Pin()
		tokens.Pin = pin[:]
	}
	tokens.Issuer = nil
}

// backupCopier copies checkpoints, ledgers, datasets and event logs into one backup.
type backupCopier struct {
	*operationsService
	writer *backup.Writer
}

// copyFiles copies the checkpoints, ledgers and datasets that the FSM snapshot refers to. It continues
// after a missing file, and returns an error that names the first one.
func (c backupCopier) copyFiles(ctx context.Context, state *api.Control) (missing error) {
	missing = c.copyCheckpoints(ctx, slices.DeleteFunc(slices.Clone(state.Jobs), func(j *api.JobRecord) bool { return !j.Active })...)
	for _, j := range state.Jobs {
		if err := cmp.Or(ctx.Err(), c.writer.Err()); err != nil {
			return err
		}
		missing = cmp.Or(missing, c.copyCheckpoints(ctx, j), c.copyLedger(j))
	}
	for _, sum := range backup.DatasetManifestsToBackUp(state) {
		err := c.writer.AddDataset(c.shards.store.Store, state, sum)
		if err != nil && c.replica.FSM().Datasets()[sum].StoredOnQuorum {
			err = cmp.Or(c.shards.fetchMissingManifestAndShards(ctx, sum), c.writer.AddDataset(c.shards.store.Store, state, sum))
		}
		if err != nil {
			missing = cmp.Or(missing, fmt.Errorf("data set %.8s (%w)", sum, err))
		}
	}
	return missing
}

// copyCheckpoints copies the jobs' checkpoint files that the backup does not have yet. It opens all
// files before it copies any, because a running job soon deletes its old checkpoints.
func (c backupCopier) copyCheckpoints(ctx context.Context, jobs ...*api.JobRecord) (missing error) {
	files := map[*api.CheckpointRecord]*os.File{}
	for _, j := range jobs {
		for _, record := range backup.NewestAndBestCheckpoints(j) {
			if !c.writer.HasCheckpoint(record.Job, record.Step) {
				files[record] = c.openCheckpoint(record)
			}
		}
	}
	for record, f := range files {
		if c.copyCheckpoint(record, f) {
			continue
		}
		if err := c.replica.RepairCheckpoint(ctx, record); !c.copyCheckpoint(record, c.openCheckpoint(record)) {
			missing = fmt.Errorf("a checkpoint of job %s (%w)", record.Job, cmp.Or(err, os.ErrNotExist))
		}
	}
	return missing
}

// openCheckpoint opens the local file of a recorded checkpoint. It returns nil if that fails.
func (c backupCopier) openCheckpoint(record *api.CheckpointRecord) *os.File {
	f, _ := os.Open(rundir.CheckpointAt(rundir.Job(c.cfg.Dir, record.Job), int(record.Step)))
	return f
}

// copyCheckpoint adds the checkpoint file f to the backup if its SHA-256 matches the record, and
// reports whether it did. It closes f, which may be nil.
func (c backupCopier) copyCheckpoint(record *api.CheckpointRecord, f *os.File) bool {
	if f == nil {
		return false
	}
	defer func() { _ = f.Close() }() // a read-only file loses nothing if Close fails
	sum := sha256.New()
	size, err := io.Copy(sum, f)
	if err != nil || !bytes.Equal(sum.Sum(nil), record.Sha256) {
		return false
	}
	c.writer.AddCheckpoint(record.Job, record.Step, size, io.NewSectionReader(f, 0, size))
	return true
}

func (c backupCopier) copyLedger(j *api.JobRecord) error {
	id := j.Submit.Job
	if c.writer.NextLedgerStep(id) == j.Committed {
		return nil
	}
	var part []*api.LedgerRow
	cause := errors.New("it ends early")
	for row, err := range c.replica.LedgerRows(id, c.writer.NextLedgerStep(id)) {
		if err != nil {
			cause = err
			break
		}
		if n := len(part); n >= backupLedgerRowBatchSize && !bytes.Equal(row.RecordChain, part[n-1].RecordChain) {
			c.writer.AddLedgerRows(j, part)
			part = nil
		}
		part = append(part, row)
		if row.Step+1 == j.Committed {
			c.writer.AddLedgerRows(j, part)
			return nil
		}
	}
	return fmt.Errorf("the ledger of job %s (%w)", id, cause)
}

// copyEventLogs copies the jobs' event logs from all coordinators into the backup. For a job that has
// not ended, it leaves out the lines written after until. A coordinator that times out is not asked for
// the remaining jobs.
func (c backupCopier) copyEventLogs(ctx context.Context, jobs []*api.JobRecord, until time.Time) {
	members := slices.Clone(c.members())
	for _, j := range jobs {
		var lines []*api.LogLine
		members = slices.DeleteFunc(members, func(m raftnode.Member) bool {
			callCtx, cancel := context.WithTimeout(ctx, peerCallTimeout)
			defer cancel()
			lines = append(lines, c.fetchJobLogFromMember(callCtx, m, j.Submit.Job)...)
			return callCtx.Err() != nil
		})
		lines = slices.DeleteFunc(lines, func(l *api.LogLine) bool { return !j.Phase.Ended() && l.UnixNanos > until.UnixNano() })
		c.writer.AddEventLog(j.Submit.Job, sortAndDedupLogLines(lines))
	}
}
