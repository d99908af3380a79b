package coordinator

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/shardindex"
	"convoy/internal/lists"
)

// mostExamples limits a call of FetchExamples.
const mostExamples = 1 << 16

// exampleService streams single examples of this coordinator's shards to workers.
type exampleService struct {
	api.UnimplementedExamplesServer
	shards *shardService
}

func (s *exampleService) FetchExamples(_ context.Context, req *api.FetchExamplesRequest) (*api.FetchExamplesResponse, error) {
	reply, index, bytes := &api.FetchExamplesResponse{}, s.shards.index, 0
	for _, wanted := range req.GetShards() {
		shard, err := sumOf(wanted.GetSha256())
		if err != nil {
			return nil, err
		}
		if len(reply.Labels)+len(wanted.GetExamples()) > mostExamples {
			return nil, status.Errorf(codes.InvalidArgument, "more than %d examples: ask for fewer at a time", mostExamples)
		}
		found, err := index.Examples(shard, lists.Map(wanted.GetExamples(), func(i uint32) int { return int(i) }))
		if errors.Is(err, shardindex.ErrNoExample) {
			return nil, invalid(err)
		} else if err != nil {
			return nil, s.shards.missing(err)
		}
		for _, e := range found {
			reply.Labels = append(reply.Labels, uint32(e.Label))
			if req.GetDigests() {
				reply.Digests = append(reply.Digests, e.Sum[:])
			}
			if !req.GetImages() {
				continue
			}
			if bytes += e.Size; bytes > maxShard {
				return nil, status.Errorf(codes.InvalidArgument, "examples of more than %d bytes: ask for fewer at a time", maxShard)
			}
			image, err := index.Image(shard, e)
			if err != nil {
				return nil, s.shards.missing(err)
			}
			reply.Images = append(reply.Images, image)
		}
	}
	return reply, nil
}
