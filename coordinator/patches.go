package coordinator

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/metrics"
	"convoy/cluster/shardpatch"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/lists"
	"convoy/internal/system/disk"
)

// A new version of a set travels as patches: from the client, to the other coordinators, and to one
// that fetches it later. Whenever a patch fails, the whole shard follows.

// mostBases limits the sets in which images are looked for.
const mostBases = 3

// basesFor returns the sets here that may have images of m, the likeliest first. The list of their
// images takes at most 1 % of the bytes that are missing, so sets of tiny images have none.
func (s *shardService) basesFor(ctx context.Context, m core.Manifest, missing int64) (bases []core.Manifest) {
	if m.IsBlob() || missing == 0 {
		return nil
	}
	type candidate struct {
		core.Manifest
		otherName int
		committed int64
	}
	var all []candidate
	own, readable := m.Digest(), s.readableSets(ctx)
	for sum, set := range s.replica.FSM().Sets() {
		if !set.Present || sum == own || !readable(sum.String()) {
			continue
		}
		base, err := s.store.Manifest(sum)
		if err != nil || base.IsBlob() || base.Photos.Side != m.Photos.Side || !m.HasPhotos() && base.ImageBytes() != m.ImageBytes() {
			continue
		}
		c := candidate{Manifest: base, committed: set.Committed}
		if base.Name != m.Name {
			c.otherName = 1
		}
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.otherName, b.otherName), cmp.Compare(b.committed, a.committed))
	})
	room := missing / 100
	for _, c := range all {
		listed := int64(c.Train+c.Val+c.Test) * shardpatch.ListedBytes
		if len(bases) < mostBases && listed <= room && len(s.store.Lacking(c.Manifest)) < len(c.Shards) {
			bases, room = append(bases, c.Manifest), room-listed
		}
	}
	return bases
}

// listImages passes the images of these sets to take, shard by shard. It leaves out what is missing here.
func (s *shardService) listImages(ctx context.Context, sets []core.Manifest, take func(*api.ShardImages) error) error {
	for _, m := range sets {
		for _, shard := range m.Shards {
			if err := ctx.Err(); err != nil {
				return status.FromContextError(err).Err()
			}
			if !s.store.Has(shard.Digest()) {
				continue
			}
			examples, err := s.index.All(ctx, shard)
			if err != nil {
				continue
			}
			if err := take(shardpatch.List(shard.Digest(), examples)); err != nil {
				return err
			}
		}
	}
	return nil
}

// known returns the images of these sets.
func (s *shardService) known(ctx context.Context, sets []core.Manifest) *shardpatch.Known {
	known := &shardpatch.Known{}
	_ = s.listImages(ctx, sets, func(list *api.ShardImages) error { // a part of them only makes patches longer
		known.Add(list)
		return nil
	})
	return known
}

func (s *shardService) KnownImages(req *api.KnownImagesRequest, stream grpc.ServerStreamingServer[api.ShardImages]) error {
	m, err := parseManifest(req.GetManifest())
	if err != nil {
		return err
	}
	ctx := stream.Context()
	return s.listImages(ctx, s.basesFor(ctx, m, min(req.GetMissingBytes(), m.Bytes())), stream.Send)
}

// assemble returns the shard that a patch describes.
func (s *shardService) assemble(patch *api.Patch) (*api.PutShardRequest, error) {
	sum, content, err := shardpatch.Apply(patch, s.store.Store, maxShard)
	if errors.Is(err, shardpatch.ErrInvalid) {
		return nil, status.Errorf(codes.InvalidArgument, "%v: send the whole shard", err)
	} else if err != nil {
		return nil, status.Errorf(codes.NotFound, "coordinator %s cannot assemble shard %.8s: %v: send the whole shard", s.cfg.ID, sum, err)
	}
	return &api.PutShardRequest{Sha256: sum[:], Data: content}, nil
}

func (s *shardService) PutPatch(ctx context.Context, patch *api.Patch) (*api.PutPatchResponse, error) {
	whole, err := s.assemble(patch)
	if err != nil {
		return nil, err
	}
	return &api.PutPatchResponse{}, s.putOnMajority(ctx, patch, whole)
}

func (s *shardService) StorePatch(ctx context.Context, patch *api.Patch) (*api.PutPatchResponse, error) {
	whole, err := s.assemble(patch)
	if err == nil {
		_, err = s.StoreShard(ctx, whole)
	}
	return &api.PutPatchResponse{}, err
}

// putOnMajority stores a shard on a majority of the coordinators. patch may be nil.
func (s *shardService) putOnMajority(ctx context.Context, patch *api.Patch, whole *api.PutShardRequest) error {
	return s.onMajority(ctx, storeLimit, "the shard is stored", "start the coordinators that are missing and send it again",
		func(ctx context.Context, c storeClient) error { return c.store(ctx, patch, whole) })
}

// store sends a shard's patch if that has bases, and the whole shard if it must.
func (c storeClient) store(ctx context.Context, patch *api.Patch, whole *api.PutShardRequest) error {
	if len(patch.GetBases()) > 0 {
		if _, err := c.StorePatch(ctx, patch); !shardpatch.Refused(status.Code(err)) {
			return err
		}
	}
	_, err := c.StoreShard(ctx, whole)
	return err
}

func (s *shardService) FetchPatches(req *api.FetchPatchesRequest, stream grpc.ServerStreamingServer[api.Patch]) error {
	if n := len(req.GetManifests()); n > mostBases {
		return status.Errorf(codes.InvalidArgument, "%d sets to draw on: want at most %d", n, mostBases)
	}
	var bases []core.Manifest
	for _, b := range req.GetManifests() {
		sum, err := sumOf(b)
		if err != nil {
			return err
		}
		if m, err := s.store.Manifest(sum); err == nil {
			bases = append(bases, m)
		}
	}
	known := s.known(stream.Context(), bases)
	for _, b := range req.GetShards() {
		sum, err := sumOf(b)
		if err != nil {
			return err
		}
		content, err := s.store.Get(sum)
		if err != nil { // the caller asks another coordinator
			continue
		}
		if err := stream.Send(known.Patch(sum, content)); err != nil {
			return err
		}
	}
	return nil
}

// fetchPatches gets as many of a set's missing shards as it can by patches, and returns the others.
func (s *shardService) fetchPatches(ctx context.Context, m core.Manifest) (lacking []core.Shard) {
	lacking = s.store.Lacking(m)
	bases := s.basesFor(ctx, m, core.Manifest{Shards: lacking}.Bytes())
	for _, other := range s.others() {
		if len(bases) == 0 || len(lacking) == 0 {
			break
		}
		c, err := s.shardsAt(other)
		if err == nil {
			err = s.fetchPatchesFrom(ctx, c, lacking, bases)
		}
		if err != nil {
			s.log.Debug("shards not fetched as patches", zap.String("from", other.ID), zap.Error(err))
		}
		lacking = s.store.Lacking(m)
	}
	return lacking
}

func (s *shardService) fetchPatchesFrom(ctx context.Context, c storeClient, shards []core.Shard, bases []core.Manifest) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(askLimit, cancel)
	defer silence.Stop()
	patches, err := c.FetchPatches(ctx, &api.FetchPatchesRequest{Shards: digestsOf(shards), Manifests: digestsOf(bases)})
	if err != nil {
		return err
	}
	for {
		patch, err := patches.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		sum, content, err := shardpatch.Apply(patch, s.store.Store, maxShard)
		if err == nil { // otherwise a base is missing here, which the next patch may not need
			if err := disk.Room(s.cfg.Dir, int64(len(content))); err != nil {
				return err
			}
			if err := s.keepShard(sum, content); err != nil {
				return err
			}
			s.cfg.Metrics.Repaired(metrics.Shard, 1)
		}
		silence.Reset(askLimit)
	}
}

func digestsOf[T interface{ Digest() digest.Sum }](all []T) [][]byte {
	return lists.Map(all, func(v T) []byte {
		sum := v.Digest()
		return sum[:]
	})
}
