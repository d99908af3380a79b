package coordinator

import (
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/place"
	"convoy/cluster/shardindex"
	"convoy/digest"
	"convoy/internal/lists"
)

// mostExamples limits a call of FetchExamples.
const mostExamples = 1 << 16

// exampleService streams single examples of this coordinator's shards to workers.
type exampleService struct {
	api.UnimplementedExamplesServer
	shards *shardService
}

func (s *exampleService) FetchExamples(ctx context.Context, req *api.FetchExamplesRequest) (*api.FetchExamplesResponse, error) {
	shards, count := make([]digest.Sum, len(req.GetShards())), 0
	for k, wanted := range req.GetShards() {
		var err error
		if shards[k], err = sumOf(wanted.GetSha256()); err != nil {
			return nil, err
		}
		if count += len(wanted.GetExamples()); count > mostExamples {
			return nil, status.Errorf(codes.InvalidArgument, "more than %d examples: ask for fewer at a time", mostExamples)
		}
	}
	ctx, cancel := inTime(ctx)
	defer cancel()
	parts := make([]*api.FetchExamplesResponse, len(shards))
	var bytes atomic.Int64
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(place.Requests)
	for k, shard := range shards {
		reads.Go(func() (err error) {
			parts[k], err = s.ofShard(ctx, req, shard, req.Shards[k].GetExamples(), &bytes)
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

// ofShard answers the part of a request that concerns one shard. bytes counts the images of all parts.
func (s *exampleService) ofShard(ctx context.Context, req *api.FetchExamplesRequest, shard digest.Sum, which []uint32, bytes *atomic.Int64) (*api.FetchExamplesResponse, error) {
	found, err := s.shards.index.Examples(ctx, shard, lists.Map(which, func(i uint32) int { return int(i) }))
	if errors.Is(err, shardindex.ErrNoExample) {
		return nil, invalid(err)
	} else if err != nil {
		return nil, s.shards.missing(err)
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
		if bytes.Add(int64(e.Size)) > maxShard {
			return nil, status.Errorf(codes.InvalidArgument, "examples of more than %d bytes: ask for fewer at a time", maxShard)
		}
		image, err := s.shards.store.Image(ctx, place.Example{Shard: shard, Number: int(which[k]), Offset: e.Offset, Size: e.Size, Sum: e.Sum})
		if err != nil {
			return nil, s.shards.missing(err)
		}
		reply.Images = append(reply.Images, image)
	}
	return reply, nil
}
