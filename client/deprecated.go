package client

import (
	"context"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/job"
)

// Ended reports whether a job in this phase never takes another step.
//
// Deprecated: use [api.Phase.Ended].
func Ended(p api.Phase) bool { return p.Ended() }

// PutStart uploads the state that a job starts from.
//
// Deprecated: use [Client.PutBlob].
func (c *Client) PutStart(ctx context.Context, start *core.Set) error {
	return c.PutBlob(ctx, start.AsBlob())
}

// Start downloads the state that a job started from.
//
// Deprecated: use [Sets.Blob].
func (s Sets) Start(ctx context.Context, from job.Start) (*core.Set, error) {
	blob, err := s.Blob(ctx, from)
	if err != nil {
		return nil, err
	}
	source := &shardSource{sets: s}
	return core.FromShards(blob.Manifest(), func(sha digest.Sum) ([]byte, error) { return source.Get(ctx, sha) })
}
