package coordinator

import (
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/place"
	"convoy/internal/cluster/shardstore"
	"convoy/internal/lists"
)

// maxExamplesPerRequest limits the examples in one FetchExamples call. It bounds the size of a response
// that has only labels and digests; images have a separate limit in bytes.
const maxExamplesPerRequest = 1 << 16

// datasetExampleService implements the gRPC service api.ExamplesServer. It lets workers fetch individual
// training examples instead of complete shards.
type datasetExampleService struct {
	api.UnimplementedExamplesServer
	shards *shardService
}

func (s *datasetExampleService) FetchExamples(ctx context.Context, req *api.FetchExamplesRequest) (*api.FetchExamplesResponse, error) {
	shards, count := make([]digest.Sum, len(req.GetShards())), 0
	for k, wanted := range req.GetShards() {
		var err error
		if shards[k], err = parseDigest(wanted.GetSha256()); err != nil {
			return nil, err
		}
		if count += len(wanted.GetExamples()); count > maxExamplesPerRequest {
			return nil, status.Errorf(codes.InvalidArgument, "more than %d examples: ask for fewer at a time", maxExamplesPerRequest)
		}
	}
	ctx, cancel := withEarlierDeadline(ctx)
	defer cancel()
	parts := make([]*api.FetchExamplesResponse, len(shards))
	var bytes atomic.Int64
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(place.MaxParallelReads)
	for k, shard := range shards {
		reads.Go(func() (err error) {
			parts[k], err = s.readShardExamples(ctx, req, shard, req.Shards[k].GetExamples(), &bytes)
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	reply := &api.FetchExamplesResponse{}
	for _, p := range parts {
		reply.Labels, reply.Digests, reply.Images = append(reply.Labels, p.Labels...), append(reply.Digests, p.Digests...), append(reply.Images, p.Images...)
		reply.Offsets, reply.Sizes = append(reply.Offsets, p.Offsets...), append(reply.Sizes, p.Sizes...)
	}
	return reply, nil
}

// readShardExamples reads the requested examples of one shard. imageBytes is a counter that all shards of
// the request share, and that limits the total size of the images.
func (s *datasetExampleService) readShardExamples(ctx context.Context, req *api.FetchExamplesRequest, shard digest.Sum, indices []uint32, imageBytes *atomic.Int64) (*api.FetchExamplesResponse, error) {
	found, err := s.shards.index.LookupExamples(ctx, shard, lists.Map(indices, func(i uint32) int { return int(i) }))
	if errors.Is(err, shardstore.ErrExampleOutOfRange) {
		return nil, invalidArgument(err)
	} else if err != nil {
		return nil, s.shards.handleShardReadError(err)
	}
	reply := &api.FetchExamplesResponse{}
	for k, e := range found {
		reply.Labels = append(reply.Labels, uint32(e.Label))
		if req.GetDigests() {
			reply.Digests = append(reply.Digests, e.Sum[:])
		}
		if req.GetSpans() {
			reply.Offsets, reply.Sizes = append(reply.Offsets, uint32(e.Offset)), append(reply.Sizes, uint32(e.Size))
		}
		if !req.GetImages() {
			continue
		}
		if imageBytes.Add(int64(e.Size)) > maxShardBytes {
			return nil, status.Errorf(codes.InvalidArgument, "examples of more than %d bytes: ask for fewer at a time", maxShardBytes)
		}
		image, err := s.shards.store.ReadImage(ctx, place.ImageRef{ShardDigest: shard, IndexInShard: int(indices[k]), Offset: e.Offset, Size: e.Size, ImageDigest: e.Sum})
		if err != nil {
			return nil, s.shards.handleShardReadError(err)
		}
		reply.Images = append(reply.Images, image)
	}
	return reply, nil
}
