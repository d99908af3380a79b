package client

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/cluster/rpc"
	"convoy/internal/data/core"
	"convoy/internal/system/audience"
	"convoy/internal/system/platform"
	"convoy/job"
)

// Model writes a job's newest recorded checkpoint to path, and returns the status that it
// belongs to. It checks the SHA-256. It replaces only an empty file or an earlier checkpoint of the same
// recipe, and only if it succeeds. For any other file it returns an error that wraps [fs.ErrExist].
func (c *Client) Model(ctx context.Context, job, path string) (*api.JobStatus, error) {
	return c.model(ctx, job, path, false)
}

// BestModel is Model for the checkpoint of the best epoch so far.
func (c *Client) BestModel(ctx context.Context, job, path string) (*api.JobStatus, error) {
	return c.model(ctx, job, path, true)
}

func (c *Client) model(ctx context.Context, job, path string, best bool) (s *api.JobStatus, err error) {
	err = replace(path, func(f *os.File) (err error) {
		if s, err = c.WriteModel(ctx, job, best, f); err != nil {
			return err
		}
		if info, err := os.Stat(path); err != nil || info.Size() == 0 {
			return nil
		}
		step, _ := s.Checkpoint(best)
		if old, err := checkpoint.About(path); err != nil || !old.Precedes(s.GetRecipeHash(), step) || old.IsCalibrated() {
			return fmt.Errorf("%s: %w, and is not an earlier, uncalibrated checkpoint of job %s: name another file, or remove it", platform.Quote(path), fs.ErrExist, s.GetJob())
		}
		return nil
	})
	return s, err
}

// replace writes a file whole or not at all.
func replace(path string, fill func(*os.File) error) error {
	err := audience.Everyone.Replacing(path).Replace(path, fill)
	if errors.As(err, new(platform.CreateError)) {
		return fmt.Errorf("%w: choose a folder that exists and can be written", err)
	}
	return err
}

// WriteModel is Model or BestModel for an open file, whose content it replaces. After an error
// that content is undefined.
func (c *Client) WriteModel(ctx context.Context, job string, best bool, f *os.File) (*api.JobStatus, error) {
	ctx = waiting(ctx)
	// The coordinator that sends the file may not have stored the newest checkpoint yet.
	var mismatch error
	for range 3 {
		s, err := c.Status(ctx, job)
		if err != nil {
			return nil, err
		}
		step, sum := s.Checkpoint(best)
		switch {
		case sum == "" && best:
			return nil, &Error{codes.NotFound, fmt.Sprintf("job %s has no best checkpoint: it has no validation split to choose one, has not ended an epoch, or keeps none (checkpoint.best); ask for its newest checkpoint", job)}
		case sum == "":
			return nil, &Error{codes.NotFound, s.NoCheckpoint()}
		}
		got, statusOfFile, err := c.receive(ctx, &api.JobRequest{Job: s.GetJob(), Best: best}, f)
		if stepOfFile, sumOfFile := statusOfFile.Checkpoint(best); stepOfFile > step { // the job has gone on meanwhile
			s, sum = statusOfFile, sumOfFile
		}
		if err != nil || got == sum {
			return s, err
		}
		mismatch = fmt.Errorf("the model of job %s arrived with SHA-256 %s, its status says %s: try again, and check the coordinator's disk if it stays", s.GetJob(), got, sum)
	}
	return nil, mismatch
}

// receive writes the model to f. It returns its SHA-256 in hex, and the status that came with it, or nil.
func (c *Client) receive(ctx context.Context, req *api.JobRequest, f *os.File) (string, *api.JobStatus, error) {
	h := sha256.New()
	s, err := c.download(ctx, "downloading the model", f, patience{c.timeout, c.timeout}, func(ctx context.Context, r replica) (pieceStream, error) {
		h.Reset()
		return r.Model(ctx, req)
	}, h)
	return hex.EncodeToString(h.Sum(nil)), s, err
}

type pieceStream = grpc.ServerStreamingClient[api.Piece]

// download replaces the content of f with a stream's, which it also writes to copies. If the
// connection breaks, it opens the stream again and starts over. It returns the stream's api.Piece.Status, or nil.
func (c *Client) download(ctx context.Context, what string, f *os.File, p patience,
	open func(context.Context, replica) (pieceStream, error), copies ...io.Writer,
) (s *api.JobStatus, err error) {
	m, out := newMeter(c.progress, what, 0), io.MultiWriter(append(copies, f)...)
	restart := func(ctx context.Context, r replica) (pieceStream, error) {
		m.Done, s = 0, nil
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return nil, err
		}
		if err := f.Truncate(0); err != nil {
			return nil, err
		}
		return open(ctx, r)
	}
	write := func(piece *api.Piece) error {
		s = cmp.Or(s, piece.GetStatus())
		return m.write(out, piece)
	}
	if err = follow(ctx, c, stream[api.Piece]{restart, write, nil, p}); err == nil {
		m.finish()
	}
	return s, err
}

// write writes a piece of a file and counts it.
func (m *meter) write(out io.Writer, p *api.Piece) error {
	n, err := out.Write(p.GetData())
	m.Total = p.GetFileBytes()
	m.add(n)
	return err
}

// checkpointTimeout is how long one replica may take to send a checkpoint.
const checkpointTimeout = 10 * time.Minute

// Checkpoint writes a job's checkpoint of a step to path, from any coordinator that has it.
// Unlike Model it has no SHA-256 to compare with, but reading the file checks it. It replaces
// any file at path, but only if it succeeds.
func (c *Client) Checkpoint(ctx context.Context, job string, step int, path string) error {
	s, err := c.Status(ctx, job)
	if err != nil {
		return err
	}
	_, err = Ask(ctx, c.Connections, checkpointTimeout, func(ctx context.Context, conn grpc.ClientConnInterface) (struct{}, error) {
		return struct{}{}, c.fetchCheckpoint(ctx, api.NewReplicasClient(conn), &api.FetchCheckpointRequest{Job: s.GetJob(), Step: uint64(step)}, path)
	})
	return err
}

func (c *Client) fetchCheckpoint(ctx context.Context, from api.ReplicasClient, req *api.FetchCheckpointRequest, path string) error {
	pieces, err := from.FetchCheckpoint(ctx, req)
	if err != nil {
		return sentence(err)
	}
	return replace(path, func(f *os.File) error {
		m := newMeter(c.progress, fmt.Sprintf("downloading the checkpoint of step %d", req.Step), 0)
		if err := rpc.ForEachMessage(pieces, func(p *api.Piece) error { return m.write(f, p) }); err != nil {
			return sentence(err)
		}
		m.finish()
		return nil
	})
}

// Manifest downloads the manifest of a job's data set.
func (c *Client) Manifest(ctx context.Context, d job.Data) (core.Manifest, error) {
	return c.Sets().Manifest(ctx, d)
}

// Shard downloads one of the shards that a manifest lists.
func (c *Client) Shard(ctx context.Context, sha digest.Sum) ([]byte, error) {
	source := shardSource{sets: c.Sets()}
	return source.Get(ctx, sha)
}

// Backup replaces the content of f with a backup of the cluster. It starts again if the leader
// changes. With TLS it needs an admin's key.
func (c *Client) Backup(ctx context.Context, f *os.File) error {
	_, err := c.download(ctx, "downloading the backup", f, patience{first: c.timeout}, func(ctx context.Context, r replica) (pieceStream, error) {
		return r.Backup(ctx, &api.BackupRequest{})
	})
	return err
}
