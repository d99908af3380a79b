package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/shardpatch"
	"convoy/internal/data/core"
)

// ManifestLimit returns the time limit of a call with a manifest, given that of other calls.
// Replicas read the manifest several times and look for each shard, and ImageNet has tens
// of thousands.
func ManifestLimit(limit time.Duration, manifest []byte) time.Duration {
	return limit + time.Duration(len(manifest)>>20)*5*time.Second
}

// PutBlob uploads the weights or the state that a job starts from. The job file of a later
// Submission names the blob in model.loaded or schedule.start.
func (c *Client) PutBlob(ctx context.Context, blob *core.Blob) error {
	manifest, err := c.upload(ctx, blob.Manifest(), blob.Shard)
	if err != nil {
		return err
	}
	// The request of a submission only has a field for the data set's manifest.
	if err := c.putShard(ctx, digest.Of(manifest), manifest); err != nil {
		return fmt.Errorf("upload the weights: %w", err)
	}
	return nil
}

// upload sends the shards of a data set or a blob that the cluster lacks, without the images that
// it has in other sets. It returns the canonical manifest.
func (c *Client) upload(ctx context.Context, m core.Manifest, read func(core.Shard) ([]byte, error)) ([]byte, error) {
	manifest := m.Canonical()
	response, err := call(ctx, c, ManifestLimit(c.timeout, manifest), replica.MissingShards, &api.MissingShardsRequest{Manifest: manifest})
	if err != nil || len(response.GetSha256()) == 0 && !response.GetPlaced() {
		return manifest, err
	}
	missing := map[string]bool{}
	for _, sum := range response.GetSha256() {
		missing[fmt.Sprintf("%x", sum)] = true
	}
	m.Shards = slices.DeleteFunc(slices.Clone(m.Shards), func(s core.Shard) bool { return !missing[s.SHA256] })
	known := c.knownImages(ctx, manifest, m)
	meter := newMeter(c.progress, "uploading "+m.Title(), m.Bytes())
	for _, shard := range m.Shards {
		content, err := read(shard)
		if err == nil {
			err = c.putPatched(ctx, known.BuildPatch(shard.Digest(), content), content)
		}
		if err != nil {
			return nil, fmt.Errorf("upload shard %.8s of %s: %w", shard.SHA256, m.Title(), err)
		}
		meter.add(shard.Bytes)
	}
	if response.GetPlaced() { // its jobs need not depend on that place any more
		_, err = c.placeSet(ctx, manifest, "")
	}
	return manifest, err
}

// knownImages asks which images the cluster has in other sets. missing lists the shards to upload.
func (c *Client) knownImages(ctx context.Context, manifest []byte, missing core.Manifest) *shardpatch.ReceiverImageIndex {
	known := &shardpatch.ReceiverImageIndex{}
	limit := ManifestLimit(c.timeout, manifest)
	// After an error, more bytes are sent. The upload reports a lost cluster.
	_, _ = stream[api.ShardImages]{
		open: func(ctx context.Context, r replica) (grpc.ServerStreamingClient[api.ShardImages], error) {
			return r.KnownImages(ctx, &api.KnownImagesRequest{Manifest: manifest, MissingBytes: missing.Bytes()})
		},
		take:     func(list *api.ShardImages) error { known.AddShardImages(list); return nil },
		patience: patience{limit, limit},
	}.read(ctx, c.attempts(limit))
	return known
}

// putPatched sends a shard's patch if that has bases, and its content if it must.
func (c *Client) putPatched(ctx context.Context, patch *api.Patch, content []byte) error {
	if len(patch.Bases) > 0 {
		_, err := call(ctx, c, max(uploadTimeout, c.timeout), replica.PutPatch, patch)
		if e, answered := errors.AsType[*Error](err); !answered || !shardpatch.ShouldSendFullShard(e.Code) {
			return err
		}
	}
	return c.putShard(ctx, digest.Sum(patch.Sha256), content)
}

func (c *Client) putShard(ctx context.Context, sum digest.Sum, content []byte) error {
	_, err := call(ctx, c, max(uploadTimeout, c.timeout), replica.PutShard, &api.PutShardRequest{Sha256: sum[:], Data: content})
	return err
}

// reuploading repeats an upload and its submission once if the cluster lacks a part. A deletion
// may have removed shards that the cluster still had when the upload began.
func reuploading[T any](submit func() (T, error)) (T, error) {
	result, err := submit()
	if hasCode(err, codes.FailedPrecondition) {
		return submit()
	}
	return result, err
}
