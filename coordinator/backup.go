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
	"convoy/cluster/backup"
	"convoy/cluster/rpc"
	"convoy/internal/formats/rundir"
	"convoy/keys"
	"convoy/ps/raftnode"
)

const (
	backupAttempts = 20
	attemptPause   = 100 * time.Millisecond
	rowsInPart     = 1024
)

// operationsService answers an operator's calls about this coordinator.
type operationsService struct {
	api.UnimplementedOperationsServer
	*node
	shards *shardService
	links  *links
}

// Backup copies the files that a state of the log names, and then that state. It locks nothing.
// If a file has gone meanwhile, it takes the newer state and copies what that adds.
func (s *operationsService) Backup(_ *api.BackupRequest, ss grpc.ServerStreamingServer[api.Piece]) error {
	ctx, out := ss.Context(), bufio.NewWriterSize(rpc.Pieces{To: ss}, rpc.PieceBytes)
	format := backup.FormatFor(s.shards.store.Store, s.shards.committedSets(), s.replica.FSM().Tokens())
	head := backup.Head{Format: format, Cluster: s.cfg.Cluster, Release: s.cfg.Release, Begun: time.Now().UTC(), OnePort: s.cfg.OnePort}
	c := copier{s, backup.NewWriter(out, head)}
	if err := out.Flush(); err != nil { // the client waits only briefly for the first piece
		return err
	}
	for attempt := 1; ; attempt++ {
		state, at := s.replica.FSM().State(), time.Now()
		dropIssuer(state.Tokens)
		missing := c.copyFiles(ctx, state)
		switch {
		case c.to.Err() != nil:
			return c.to.Err()
		case missing == nil:
			c.copyLogs(ctx, state.Jobs, at)
			return cmp.Or(c.to.Finish(state), out.Flush())
		case attempt == backupAttempts:
			return status.Errorf(codes.FailedPrecondition, "the backup lacks %v: start the coordinators that are down and try again, or delete it if it is lost", missing)
		}
		if err := s.pause(ctx, attemptPause); err != nil {
			return err
		}
	}
}

// dropIssuer replaces the authority's private keys with its pin. tokens may be nil.
func dropIssuer(tokens *api.TokenState) {
	if tokens == nil {
		return
	}
	if issuer, err := keys.ImportIssuer(tokens.Issuer); err == nil { // a restored cluster may still lack it
		pin := issuer.Pin()
		tokens.Pin = pin[:]
	}
	tokens.Issuer = nil
}

// copier fills a backup.
type copier struct {
	*operationsService
	to *backup.Writer
}

// copyFiles copies all that it can, and returns the first thing that is missing.
func (c copier) copyFiles(ctx context.Context, state *api.Control) (missing error) {
	missing = c.copyCheckpoints(ctx, slices.DeleteFunc(slices.Clone(state.Jobs), func(j *api.JobRecord) bool { return !j.Active })...)
	for _, j := range state.Jobs {
		if err := cmp.Or(ctx.Err(), c.to.Err()); err != nil {
			return err
		}
		missing = cmp.Or(missing, c.copyCheckpoints(ctx, j), c.copyRows(j))
	}
	for _, sum := range backup.Sets(state) {
		err := c.to.Set(c.shards.store.Store, state, sum)
		if err != nil && c.replica.FSM().Sets()[sum].Present {
			err = cmp.Or(c.shards.completeSet(ctx, sum), c.to.Set(c.shards.store.Store, state, sum))
		}
		if err != nil {
			missing = cmp.Or(missing, fmt.Errorf("data set %.8s (%w)", sum, err))
		}
	}
	return missing
}

// copyCheckpoints opens all files before it copies one, because running jobs soon remove them.
func (c copier) copyCheckpoints(ctx context.Context, jobs ...*api.JobRecord) (missing error) {
	files := map[*api.CheckpointRecord]*os.File{}
	for _, j := range jobs {
		for _, record := range backup.Checkpoints(j) {
			if !c.to.HasCheckpoint(record.Job, record.Step) {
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

// openCheckpoint returns nil if the file cannot be opened.
func (c copier) openCheckpoint(record *api.CheckpointRecord) *os.File {
	f, _ := os.Open(rundir.CheckpointAt(rundir.Job(c.cfg.Dir, record.Job), int(record.Step)))
	return f
}

// copyCheckpoint closes f, and reports whether it was the recorded file.
func (c copier) copyCheckpoint(record *api.CheckpointRecord, f *os.File) bool {
	if f == nil {
		return false
	}
	defer func() { _ = f.Close() }() // only read
	sum := sha256.New()
	size, err := io.Copy(sum, f)
	if err != nil || !bytes.Equal(sum.Sum(nil), record.Sha256) {
		return false
	}
	c.to.Checkpoint(record.Job, record.Step, size, io.NewSectionReader(f, 0, size))
	return true
}

func (c copier) copyRows(j *api.JobRecord) error {
	id := j.Submit.Job
	if c.to.NextRow(id) == j.Committed {
		return nil
	}
	var part []*api.LedgerRow
	why := errors.New("it ends early")
	for row, err := range c.replica.Rows(id, c.to.NextRow(id)) {
		if err != nil {
			why = err
			break
		}
		if n := len(part); n >= rowsInPart && !bytes.Equal(row.RecordChain, part[n-1].RecordChain) {
			c.to.Rows(j, part)
			part = nil
		}
		part = append(part, row)
		if row.Step+1 == j.Committed {
			c.to.Rows(j, part)
			return nil
		}
	}
	return fmt.Errorf("the ledger of job %s (%w)", id, why)
}

// copyLogs copies the lines that all coordinators wrote up to a time. It stops asking one that hangs.
func (c copier) copyLogs(ctx context.Context, jobs []*api.JobRecord, until time.Time) {
	members := slices.Clone(c.members())
	for _, j := range jobs {
		var lines []*api.LogLine
		members = slices.DeleteFunc(members, func(m raftnode.Member) bool {
			one, cancel := context.WithTimeout(ctx, askLimit)
			defer cancel()
			lines = append(lines, c.logOf(one, m, j.Submit.Job)...)
			return one.Err() != nil
		})
		lines = slices.DeleteFunc(lines, func(l *api.LogLine) bool { return !j.Phase.Ended() && l.UnixNanos > until.UnixNano() })
		c.to.Events(j.Submit.Job, merged(lines))
	}
}
