package client

import (
	"context"
	"fmt"

	"convoy/api"
	"convoy/data"
	"convoy/digest"
	"convoy/job"
)

// PutStart uploads the state that a job starts from. The job file of a later Submission names
// it in schedule.start or model.loaded.
func (c *Client) PutStart(ctx context.Context, pieces *data.Set) error {
	manifest := pieces.Manifest.Canonical()
	err := c.upload(ctx, "uploading the weights", pieces, manifest)
	if err == nil {
		// The request of a submission only has a field for the data set's manifest.
		sum := pieces.Manifest.Digest()
		err = c.call(ctx, max(uploadTimeout, c.timeout), func(ctx context.Context, jobs services) error {
			_, err := jobs.PutShard(ctx, &api.PutShardRequest{Sha256: sum[:], Data: manifest})
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("upload the state to start from: %w", err)
	}
	return nil
}

// Start downloads the state that a job started from, in pieces.
func (s Sets) Start(ctx context.Context, from job.Start) (*data.Set, error) {
	sum, err := digest.Parse(from.Manifest)
	if err != nil {
		return nil, err
	}
	m, err := s.manifest(ctx, sum)
	if err != nil {
		return nil, fmt.Errorf("state %s to start from: %w", from.State, err)
	}
	source := &shardSource{sets: s, meter: newMeter(s.Progress, "downloading the weights", m.Bytes())}
	return data.FromShards(m, func(sha digest.Sum) ([]byte, error) { return source.Get(ctx, sha) })
}
